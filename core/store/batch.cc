#include "core/store/batch.h"

#include <xxhash.h>
#include <algorithm>
#include "core/base/check.h"
#include "core/wire/codec.h"

namespace skua::store {

namespace {
constexpr std::size_t kRoom = 2048; // bytes: of what most operations write
u32 hashOf(std::string_view key) { return static_cast<u32>(XXH3_64bits(key.data(), key.size())); }
} // namespace

Batch::Batch(std::initializer_list<std::pair<std::string_view, std::optional<std::string_view>>> rows) {
    for (const auto& [key, value] : rows) value ? put(key, *value) : erase(key);
}

u32 Batch::reserve(std::size_t size) {
    const std::size_t at = bytes_.size();
    CHECK(at + size < kNone); // whoever gathers so much writes in parts
    if (bytes_.capacity() < kRoom) bytes_.reserve(kRoom);
    wire::extend(bytes_, size);
    return static_cast<u32>(at);
}

void Batch::link(u32 at) {
    if (rows_.size() > kFew && 2 * rows_.size() > index_.size()) {
        index_.assign(std::max<std::size_t>(64, 2 * index_.size()), {});
        for (u32 i = 0; i < at; i++) link(i);
    }
    if (index_.empty()) return;
    const std::size_t mask = index_.size() - 1;
    std::size_t slot = rows_[at].hash & mask;
    while (index_[slot].at != kNone) slot = (slot + 1) & mask;
    index_[slot] = {rows_[at].hash, at};
}

u32 Batch::positionOf(std::string_view key) const {
    if (rows_.empty()) return kNone;
    const u32 hash = hashOf(key);
    if (index_.empty()) {
        for (u32 i = 0; i < rows_.size(); i++)
            if (rows_[i].hash == hash && keyOf(rows_[i]) == key) return i;
        return kNone;
    }
    const std::size_t mask = index_.size() - 1;
    for (std::size_t slot = hash & mask; index_[slot].at != kNone; slot = (slot + 1) & mask)
        if (index_[slot].hash == hash && keyOf(rows_[index_[slot].at]) == key) return index_[slot].at;
    return kNone;
}

RowView Batch::operator[](u32 at) const {
    const Row& r = rows_[at];
    RowView row{keyOf(r), std::nullopt, r.fresh};
    if (r.there) row.value.emplace(bytes_.data() + r.value_at, r.value_size);
    return row;
}

u32 Batch::add(std::string_view key) {
    if (rows_.capacity() == 0) rows_.reserve(kFew);
    Row r;
    r.hash = hashOf(key);
    r.key_at = reserve(key.size());
    r.key_size = static_cast<u32>(key.size());
    key.copy(bytes_.data() + r.key_at, key.size());
    rows_.push_back(r);
    const u32 at = static_cast<u32>(rows_.size() - 1);
    link(at);
    return at;
}

u8* Batch::resize(u32 at, std::size_t size) {
    Row& r = rows_[at];
    if (size > r.room) {
        r.value_at = reserve(size);
        r.room = static_cast<u32>(size);
    }
    r.value_size = static_cast<u32>(size);
    r.there = true;
    return reinterpret_cast<u8*>(bytes_.data()) + r.value_at;
}

void Batch::set(u32 at, std::optional<std::string_view> value) {
    if (value) value->copy(reinterpret_cast<char*>(resize(at, value->size())), value->size());
    else rows_[at].there = false;
}

u8* Batch::put(std::string_view key, std::size_t size, bool fresh) {
    u32 at = positionOf(key);
    if (at == kNone) {
        at = add(key);
        rows_[at].fresh = fresh;
    }
    return resize(at, size);
}

void Batch::put(std::string_view key, std::string_view value) {
    value.copy(reinterpret_cast<char*>(put(key, value.size())), value.size());
}

void Batch::erase(std::string_view key) {
    const u32 at = positionOf(key);
    if (at == kNone) add(key);
    else rows_[at].there = false;
}

void Batch::append(std::string_view key, std::optional<std::string_view> value) { set(add(key), value); }

std::optional<RowView> Batch::find(std::string_view key) const {
    const u32 at = positionOf(key);
    if (at == kNone) return std::nullopt;
    return (*this)[at];
}

std::vector<RowView> Batch::all() const {
    std::vector<RowView> rows;
    rows.reserve(rows_.size());
    for (const RowView& row : *this) rows.push_back(row);
    return rows;
}

std::vector<RowView> Batch::within(std::string_view from, std::string_view to) const {
    std::vector<RowView> rows;
    for (const RowView& row : *this)
        if (row.key >= from && (to.empty() || row.key < to)) rows.push_back(row);
    std::sort(rows.begin(), rows.end(), [](const RowView& a, const RowView& b) { return a.key < b.key; });
    return rows;
}

void Batch::clear() {
    bytes_.clear();
    rows_.clear();
    index_.clear();
}

} // namespace skua::store
