#include "blocks/store/invariants.h"

#include <map>
#include <set>
#include "blocks/store/slots.h"

namespace skua::blocks {

std::vector<std::string> problems(Index& index, u64 segment_bytes, const std::vector<JournalContents::Image>& images) {
    std::vector<std::string> out;
    Slots slots(segment_bytes);
    std::set<BlockId> blocks;
    std::map<BlockId, SlotImage> unmatched;
    for (const auto& image : images) unmatched[image.where.id] = image.where;
    Index::Loader loader;
    loader.segment = [&](u32 segment, const SegmentRow& row) -> Result<> {
        const auto size_class = classWith(row.slot_data);
        if (!size_class || segment == 0) out.push_back("segment " + std::to_string(segment) + " has an unknown class");
        else slots.addSegment(segment, *size_class, 0);
        return Ok{};
    };
    loader.block = [&](const BlockId& id, const BlockRow& row) -> Result<> {
        blocks.insert(id);
        if (!possibleLength(row.length)) out.push_back(nameOf(id) + " has an impossible length");
        else if (row.segment == 0 && row.length > kSmallBlock) out.push_back(nameOf(id) + " is too long for a small block");
        if (row.segment == 0) return Ok{};
        if (!slots.take({row.segment, row.slot}, storedBytes(row.length)))
            out.push_back(nameOf(id) + " lies in no slot, or in another block's");
        else if (classData(slots.classOfSegment(row.segment)) < row.length)
            out.push_back(nameOf(id) + " is longer than its slot");
        else if (const auto it = unmatched.find(id); it != unmatched.end() && it->second.segment == row.segment &&
                                                     it->second.offset == slots.offsetOf({row.segment, row.slot}) &&
                                                     it->second.bytes == storedBytes(row.length))
            unmatched.erase(it);
        return Ok{};
    };
    loader.unsettled = [&](const BlockId& id, u8) {
        if (!blocks.contains(id)) out.push_back(nameOf(id) + " is unsettled and not there");
    };
    const auto loaded = index.load(loader);
    if (!loaded) out.push_back(loaded.error().message());
    for (const auto& [id, image] : unmatched)
        out.push_back(nameOf(id) + " has an image in the journal that does not fit its row");
    return out;
}

} // namespace skua::blocks
