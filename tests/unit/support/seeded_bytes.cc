#include "tests/unit/support/seeded_bytes.h"

#include <cstring>
#include "core/base/random.h"

namespace skua::test {

std::string seededBytes(u64 size, u64 seed) {
    std::string bytes(size, '\0');
    Random random(seed);
    for (u64 at = 0; at + sizeof(u64) <= size; at += sizeof(u64)) {
        const u64 word = random.next();
        std::memcpy(bytes.data() + at, &word, sizeof word);
    }
    return bytes;
}

} // namespace skua::test
