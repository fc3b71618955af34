// KeptMemory: while one lives, its thread keeps up to 8 MiB of the small objects that it deletes, for its next ones.
//
// The library must use the program's malloc(). That of glibc is slow with the thousands of coroutine frames that a batch of reads
// has at once. The program's own `new` and `delete` are not affected, because the library exports neither.
#pragma once

#include <array>
#include <cstddef>

namespace skua::api {

class KeptMemory {
public:
    KeptMemory();
    KeptMemory(const KeptMemory&) = delete;
    ~KeptMemory();

    // All memory comes from malloc(), so any thread may free() it.
    void* allocate(std::size_t size);
    // `size` is the one that it was allocated with.
    void release(void* memory, std::size_t size);

private:
    static constexpr std::size_t kStep = 8, kLists = 512, kMostInList = 512u << 10, kMost = 8u << 20;
    static bool keeps(std::size_t size) { return size != 0 && size % kStep == 0 && size / kStep < kLists; }
    struct Link {
        Link* next;
    };
    struct List {
        Link* first = nullptr;
        std::size_t bytes = 0;
    };
    std::array<List, kLists> lists_{}; // The pieces of list n have n steps.
    std::size_t bytes_ = 0;
};

} // namespace skua::api
