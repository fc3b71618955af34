#include "shard/check/object_rows.h"

#include <fmt/format.h>
#include "shard/content/contents.h"
#include "shard/names/entries.h"
#include "shard/names/order.h"

namespace skua::shard::invariants {

namespace {

std::optional<UploadRow> unfinished(const store::Reader& rows, ContentId content) {
    auto row = Uploads::get(rows, {content});
    if (row && row->state == UploadState::kFinished) row.reset();
    return row;
}

} // namespace

void checkOrdered(const store::Reader& rows, Order of_directory, const EntryKey& key, const Entry& entry, Problems& out) {
    if (of_directory != Order::kComplete || entry.target.none()) return;
    if (!Ordered::has(rows, {key.dir, order::keyOf(key.name, entry.target)}))
        out.push_back(fmt::format("the index of directory {} lacks the name of inode {}", key.dir.value, entry.target.value));
}

void checkRow(const store::Reader& rows, const OrderedKey& key, const OrderedRow& row, Problems& out) {
    const std::string name = key.key.substr(0, key.key.find('/'));
    const auto entry = entries::visible(rows, key.dir, name);
    if (!entry || entry->target != row.target || key.key != order::keyOf(name, row.target))
        out.push_back(fmt::format("the index of directory {} has inode {} under a name that does not refer to it", key.dir.value,
                                  row.target.value));
}

void checkRow(const store::Reader& rows, const ContentKey& key, const UploadRow& row, Problems& out) {
    if (!Expiries::has(rows, {row.filed.scale, row.filed.time, ExpiryKind::kUpload, key.content.value, 0, {}}))
        out.push_back(fmt::format("upload {} would never expire", key.content.value));
    if (row.state == UploadState::kFinished) return;
    if (!ListedUploads::has(rows, {row.top, row.name}) || !DirUploads::has(rows, {row.dir, key.content}))
        out.push_back(fmt::format("upload {} is not listed for its bucket or its directory", key.content.value));
    if (ContentVolumes::get(rows, key).value_or(VolumeKey{}).volume != row.volume)
        out.push_back(fmt::format("upload {} is in another volume than its content", key.content.value));
}

void checkRow(const store::Reader& rows, const ListedUploadKey& key, const ListedUploadRow& /*row*/, Problems& out) {
    const auto upload = unfinished(rows, key.name.content);
    if (!upload || upload->name != key.name || upload->top != key.top)
        out.push_back(fmt::format("a bucket lists upload {}, which it does not have", key.name.content.value));
}

void checkRow(const store::Reader& rows, const DirUploadKey& key, const Nothing& /*row*/, Problems& out) {
    const auto upload = unfinished(rows, key.content);
    if (!upload || upload->dir != key.dir)
        out.push_back(fmt::format("directory {} lists upload {}, which it does not have", key.dir.value, key.content.value));
}

void checkRow(const store::Reader& rows, const PartKey& key, const Part& part, Problems& out) {
    const auto upload = unfinished(rows, key.content);
    if (!upload) {
        out.push_back(fmt::format("upload {} has a part, but is finished or gone", key.content.value));
    } else if (key.number >= upload->next_part && part.size > 0) {
        const u64 first = offsetOfPart(key.number), end = first + part.size;
        const auto last = contents::spanAt(rows, key.content, end - 1);
        if (!SpanRows::has(rows, {key.content, first}) || !last || last->end() != end)
            out.push_back(fmt::format("part {} of upload {} has other spans than its row says", key.number, key.content.value));
    }
}

} // namespace skua::shard::invariants
