#include "client/api/kept_memory.h"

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
    if (!keeps(size) || !lists_[size / kStep].first) return std::malloc(size);
    List& list = lists_[size / kStep];
    list.bytes -= size;
    bytes_ -= size;
    __builtin_prefetch(list.first->next);
    return std::exchange(list.first, list.first->next);
}

void KeptMemory::release(void* memory, std::size_t size) {
    if (!memory || !keeps(size) || lists_[size / kStep].bytes >= kMostInList || bytes_ >= kMost) return std::free(memory);
    List& list = lists_[size / kStep];
    list.first = new (memory) Link{list.first};
    list.bytes += size;
    bytes_ += size;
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

void operator delete(void* memory) noexcept { std::free(memory); }

void operator delete(void* memory, std::size_t size) noexcept {
    if (auto* const kept = skua::api::keptByThisThread) kept->release(memory, size);
    else std::free(memory);
}
#endif
