// Debian 12's static C++ runtime calls two functions that came after glibc 2.34. With these in their place, the programs also
// start on RHEL 9 and Ubuntu 22.04. tests/cluster/programs_test.py notices if a third one comes.
#include <dlfcn.h>
#include <link.h>
#include <sys/random.h>
#include <cstdint>
#include <cstdlib>
#include <span>

namespace {

struct Search {
    ElfW(Addr) address;
    dl_find_object* found;
};

int lookInto(dl_phdr_info* object, std::size_t, void* context) {
    const Search& search = *static_cast<Search*>(context);
    dl_find_object found{};
    for (const ElfW(Phdr) & segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
        const ElfW(Addr) start = object->dlpi_addr + segment.p_vaddr;
        if (segment.p_type == PT_GNU_EH_FRAME) found.dlfo_eh_frame = reinterpret_cast<void*>(start);
        if (segment.p_type != PT_LOAD || search.address - start >= segment.p_memsz) continue;
        found.dlfo_map_start = reinterpret_cast<void*>(start);
        found.dlfo_map_end = reinterpret_cast<void*>(start + segment.p_memsz);
    }
    if (found.dlfo_map_start) *search.found = found;
    return found.dlfo_map_start != nullptr;
}

} // namespace

// The unwinder asks this where the frame tables of a piece of code are.
extern "C" __attribute__((visibility("hidden"))) int _dl_find_object(void* address, dl_find_object* result) noexcept {
    Search search{reinterpret_cast<ElfW(Addr)>(address), result};
    return dl_iterate_phdr(lookInto, &search) == 1 ? 0 : -1;
}

// std::random_device may use this.
extern "C" __attribute__((visibility("hidden"))) std::uint32_t arc4random() noexcept {
    std::uint32_t value = 0;
    if (getrandom(&value, sizeof value, 0) != sizeof value) std::abort();
    return value;
}
