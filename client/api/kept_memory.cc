#include "client/api/kept_memory.h"

#include <malloc.h>
#include <algorithm>
#include <cstdlib>
#include <new>
#include <utility>

namespace skua::api {

namespace {
thread_local KeptMemory* keptByThisThread = nullptr;
} // namespace

KeptMemory::KeptMemory() { keptByThisThread = this; }

KeptMemory::~KeptMemory() {
    keptByThisThread = nullptr;
    for (List& list : lists_)
        while (list.first) std::free(std::exchange(list.first, list.first->next));
}

void* KeptMemory::allocate(std::size_t size) {
    const std::size_t steps = (size - 1) / kStep + 1;
    if (steps >= kLists) return std::malloc(size);
    List& list = lists_[steps];
    if (!list.first) return std::malloc(steps * kStep);
    list.bytes -= steps * kStep;
    bytes_ -= steps * kStep;
    return std::exchange(list.first, list.first->next);
}

void KeptMemory::release(void* memory) {
    const std::size_t steps = malloc_usable_size(memory) / kStep;
    if (steps == 0 || steps >= kLists || lists_[steps].bytes >= kMostInList || bytes_ >= kMost) return std::free(memory);
    lists_[steps].first = new (memory) Link{lists_[steps].first};
    lists_[steps].bytes += steps * kStep;
    bytes_ += steps * kStep;
}

} // namespace skua::api

#ifndef SKUA_SANITIZED // Sanitizers must see every object end.
void* operator new(std::size_t size) {
    auto* const kept = skua::api::keptByThisThread;
    size = std::max<std::size_t>(size, 1);
    void* const memory = kept ? kept->allocate(size) : std::malloc(size);
    if (!memory) throw std::bad_alloc();
    return memory;
}

void operator delete(void* memory) noexcept {
    if (auto* const kept = skua::api::keptByThisThread) kept->release(memory);
    else std::free(memory);
}

void operator delete(void* memory, std::size_t) noexcept { operator delete(memory); }
#endif
