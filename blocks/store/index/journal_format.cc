#include "blocks/store/index/journal_format.h"

#include <fmt/format.h>
#include <xxhash.h>
#include <map>

namespace skua::blocks {
namespace {

struct Stamp {
    u32 checksum = 0;
    u16 index = 0, sectors = 0;
    u64 number = 0;
};
static_assert(sizeof(Stamp) == 16);
constexpr std::size_t kSectorBody = kJournalSector - sizeof(Stamp), kSectorsPerPage = kPage / kJournalSector;

u32 sectorChecksum(const void* sector) {
    return static_cast<u32>(XXH3_64bits(static_cast<const u8*>(sector) + sizeof(u32), kJournalSector - sizeof(u32)));
}

// A sector that was never written has a stamp of zeros. A damaged one has none.
using Stamps = std::vector<std::optional<Stamp>>;

Stamps stampsOf(std::string_view file) {
    Stamps stamps(file.size() / kJournalSector);
    for (std::size_t i = 0; i < stamps.size(); i++) {
        const std::string_view sector = file.substr(i * kJournalSector, kJournalSector);
        Stamp stamp;
        std::memcpy(&stamp, sector.data(), sizeof stamp);
        const bool written = stamp.index < stamp.sectors && stamp.index <= i && stamp.checksum == sectorChecksum(sector.data());
        if (written || sector.find_first_not_of('\0') == sector.npos) stamps[i] = stamp;
    }
    return stamps;
}

struct RecordSectors {
    std::size_t begin = 0, sectors = 0;
    std::size_t found = 0; // sectors that are as they were written
};

// The file's end or an older sector proves that the write of this record has not ended.
bool isTorn(const Stamps& stamps, u64 number, RecordSectors extent) {
    for (std::size_t i = extent.begin; i < extent.begin + extent.sectors; i++)
        if (i >= stamps.size() || (stamps[i] && stamps[i]->number < number)) return true;
    return false;
}

struct Record {
    JournalHead head;
    Buffer images;
};

std::optional<Record> recordAt(std::string_view file, RecordSectors extent) {
    if (extent.found != extent.sectors) return std::nullopt;
    const Buffer body = Buffer::allocate(extent.sectors * kSectorBody);
    for (std::size_t i = 0; i < extent.sectors; i++)
        std::memcpy(body.data() + i * kSectorBody, &file[(extent.begin + i) * kJournalSector + sizeof(Stamp)], kSectorBody);
    u32 length = 0;
    std::memcpy(&length, body.data(), sizeof length);
    Record record;
    if (length > body.size() - sizeof length || !wire::decode(body.view().substr(sizeof length, length), record.head))
        return std::nullopt;
    const std::size_t begin = sizeof length + length;
    u64 bytes = 0;
    for (const SlotImage& image : record.head.images) bytes += image.bytes;
    if (bytes > body.size() - begin) return std::nullopt;
    record.images = body.slice(begin, bytes);
    return record;
}

} // namespace

Buffer encodeRecord(u64 number, const JournalHead& head, const std::vector<Buffer>& bytes) {
    const std::string encoded = wire::encode(head);
    const u32 length = static_cast<u32>(encoded.size());
    std::vector<std::string_view> parts{{reinterpret_cast<const char*>(&length), sizeof length}, encoded};
    for (const Buffer& part : bytes) parts.push_back(part.view());
    std::size_t size = 0;
    for (const std::string_view part : parts) size += part.size();
    const std::size_t sectors = ((size - 1) / (kSectorBody * kSectorsPerPage) + 1) * kSectorsPerPage;
    CHECK(sectors <= UINT16_MAX);

    Buffer record = Buffer::allocate(sectors * kJournalSector);
    auto part = parts.begin();
    for (std::size_t i = 0; i < sectors; i++) {
        char* const sector = reinterpret_cast<char*>(record.data()) + i * kJournalSector;
        std::size_t filled = sizeof(Stamp);
        while (filled < kJournalSector && part != parts.end()) {
            const std::size_t some = part->copy(sector + filled, kJournalSector - filled);
            filled += some;
            part->remove_prefix(some);
            if (part->empty()) ++part;
        }
        std::memset(sector + filled, 0, kJournalSector - filled);
        const Stamp stamp{0, static_cast<u16>(i), static_cast<u16>(sectors), number};
        std::memcpy(sector, &stamp, sizeof stamp);
        const u32 checksum = sectorChecksum(sector);
        std::memcpy(sector, &checksum, sizeof checksum);
    }
    return record;
}

JournalContents decodeJournal(std::string_view file, u64 first) {
    const Stamps stamps = stampsOf(file);
    std::map<u64, RecordSectors> extents; // by number
    for (std::size_t i = 0; i < stamps.size(); i++) {
        if (!stamps[i] || stamps[i]->sectors == 0 || stamps[i]->number < first) continue;
        const RecordSectors named{i - stamps[i]->index, stamps[i]->sectors};
        RecordSectors& extent = extents.try_emplace(stamps[i]->number, named).first->second;
        extent.found += extent.begin == named.begin && extent.sectors == named.sectors;
    }

    JournalContents out;
    out.next = first;
    std::map<std::string, JournalContents::Image> images; // by the key of the block's row
    const auto lose = [&](std::string what) {
        if (out.damage.empty()) out.damage = std::move(what);
    };
    std::map<std::pair<u32, u32>, std::string> owners; // the key of the last row with this segment and slot
    std::map<std::string, std::pair<u32, u32>> places; // the segment and slot of the last row with this key
    const auto damagedAt = [](std::size_t sector) {
        return fmt::format("is damaged in the record at byte {}", sector * kJournalSector);
    };
    std::size_t end = 0;
    bool torn = false;
    for (const auto& [number, extent] : extents) {
        if (number != out.next) {
            lose(fmt::format("lacks record {}, or the index is an older copy", out.next));
            images.clear();
        }
        out.next = number + 1;
        end = extent.begin + extent.sectors;
        auto record = recordAt(file, extent);
        if (!record) {
            torn = number == extents.rbegin()->first && isTorn(stamps, number, extent);
            if (!torn) lose(damagedAt(extent.begin));
            continue;
        }
        for (IndexChange& change : record->head.changes) {
            if (!change.value && !change.small) images.erase(change.key);
            // The erasure of the slot's previous block may have been in a damaged record.
            if (BlockRow row;
                change.value && !change.small && change.key.starts_with(kBlockTable) && wire::decodeRow(*change.value, row)) {
                const std::pair place(row.segment, row.slot);
                const std::string before = std::exchange(owners[place], change.key);
                places[change.key] = place;
                if (before != change.key && places[before] == place) images.erase(before); // else it was written anew elsewhere
            }
            out.changes.push_back(std::move(change));
        }
        std::size_t at = 0;
        for (const SlotImage& image : record->head.images) {
            images[blockKey(kBlockTable, image.id)] = {image, record->images.slice(at, image.bytes)};
            at += image.bytes;
        }
    }
    // One more record may have been here, with no sector of its first page left.
    if (!torn && !isTorn(stamps, out.next, {end, kSectorsPerPage})) lose(damagedAt(end));
    for (auto& [key, image] : images) out.images.push_back(std::move(image));
    return out;
}

} // namespace skua::blocks
