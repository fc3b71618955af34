// Arbitrary bytes to the decoder of a disk's journal. Each 512 of them are a sector, which gets a right checksum unless the
// first byte of that is odd, so that what is behind the checksums is reached too.
#include <xxhash.h>
#include <cstring>
#include "blocks/store/index/journal_format.h"

using namespace skua;
using namespace skua::blocks;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    std::string file(reinterpret_cast<const char*>(data), size);
    file.resize((size + kJournalSector - 1) / kJournalSector * kJournalSector);
    for (std::size_t at = 0; at < file.size(); at += kJournalSector) {
        if (file[at] & 1) continue;
        file[at + 5] = file[at + 7] = 0; // short records
        const auto checksum = static_cast<u32>(XXH3_64bits(&file[at + sizeof(u32)], kJournalSector - sizeof(u32)));
        std::memcpy(&file[at], &checksum, sizeof checksum);
    }
    const JournalContents contents = decodeJournal(file, 1);
    std::size_t bytes = 0;
    for (const JournalContents::Image& image : contents.images) {
        CHECK(image.bytes.size() == image.where.bytes);
        bytes += image.bytes.size();
    }
    CHECK(bytes <= file.size());
    return 0;
}
