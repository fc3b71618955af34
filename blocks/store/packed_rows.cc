#include "blocks/store/packed_rows.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include "core/base/check.h"

namespace skua::blocks {

namespace {

enum Column : u8 { kCounter, kShard, kReservation, kNumber, kSegment, kSlot, kPages, kBad, kSum };

// A value has up to 64 bits and begins at any bit of a byte, so it is read through a wider window. The window of the last value
// reaches into the padding.
using Window = unsigned __int128;
constexpr std::size_t kPadding = sizeof(Window);
constexpr unsigned kShardBits = 16;
static_assert(std::endian::native == std::endian::little);

u64 greatestOf(unsigned bits) { return bits == 0 ? 0 : ~u64{0} >> (64 - bits); }

std::size_t bytesOf(std::size_t bits) { return (bits + 7) / 8; }

} // namespace

PackedRows::Values PackedRows::valuesOf(const ListedBlock& block) {
    const auto& [id, row] = block;
    CHECK(row.length % kPage == 0);
    return {id.content.value >> kShardBits,
            id.content.value & greatestOf(kShardBits),
            id.reservation.value,
            id.n,
            row.segment,
            row.slot,
            row.length / kPage,
            row.bad ? 1u : 0u,
            row.sum};
}

PackedRows::PackedRows(std::span<const ListedBlock> blocks) {
    CHECK(!blocks.empty());
    Values least = valuesOf(blocks.front()), greatest = least;
    for (const ListedBlock& block : blocks.first(std::min(blocks.size(), kMostRows))) {
        const Values values = valuesOf(block);
        std::array<u16, kColumns + 1> first_bit{};
        for (std::size_t c = 0; c < kColumns; c++) {
            least[c] = std::min(least[c], values[c]);
            greatest[c] = std::max(greatest[c], values[c]);
            first_bit[c + 1] = static_cast<u16>(first_bit[c] + std::bit_width(greatest[c] - least[c]));
        }
        if ((size_ + 1u) * bytesOf(first_bit.back()) + kPadding > kMostBytes) break;
        least_ = least;
        firstBit_ = first_bit;
        size_++;
    }
    rowBytes_ = static_cast<u16>(bytesOf(firstBit_.back()));
    bytes_.resize(std::size_t{size_} * rowBytes_ + kPadding);
    for (std::size_t i = 0; i < size_; i++) write(i, valuesOf(blocks[i]));
}

u64 PackedRows::valueAt(std::size_t index, std::size_t column) const {
    const unsigned bit = firstBit_[column];
    Window window = 0;
    std::memcpy(&window, &bytes_[index * rowBytes_ + bit / 8], sizeof window);
    return least_[column] + (static_cast<u64>(window >> bit % 8) & greatestOf(firstBit_[column + 1] - bit));
}

void PackedRows::write(std::size_t index, const Values& values) {
    std::array<u64, kColumns + 2> words{};
    for (std::size_t c = 0; c < kColumns; c++) {
        const Window shifted = Window{values[c] - least_[c]} << firstBit_[c] % 64;
        words[firstBit_[c] / 64] |= static_cast<u64>(shifted);
        words[firstBit_[c] / 64 + 1] |= static_cast<u64>(shifted >> 64);
    }
    std::memcpy(&bytes_[index * rowBytes_], words.data(), rowBytes_);
}

BlockId PackedRows::idAt(std::size_t index) const {
    return {ContentId{valueAt(index, kCounter) << kShardBits | valueAt(index, kShard)},
            ReservationId{valueAt(index, kReservation)}, static_cast<u32>(valueAt(index, kNumber))};
}

BlockRow PackedRows::rowAt(std::size_t index) const {
    return {static_cast<u32>(valueAt(index, kSegment)), static_cast<u32>(valueAt(index, kSlot)),
            static_cast<u32>(valueAt(index, kPages) * kPage), valueAt(index, kSum), valueAt(index, kBad) != 0};
}

std::size_t PackedRows::lowerBound(const BlockId& id) const {
    std::size_t low = 0, high = size_;
    while (low < high) {
        const std::size_t middle = (low + high) / 2;
        if (idAt(middle) < id) low = middle + 1;
        else high = middle;
    }
    return low;
}

std::optional<BlockRow> PackedRows::find(const BlockId& id) const {
    const std::size_t index = lowerBound(id);
    if (index == size_ || idAt(index) != id) return std::nullopt;
    return rowAt(index);
}

void PackedRows::appendTo(std::vector<ListedBlock>& blocks) const {
    for (std::size_t i = 0; i < size_; i++) blocks.push_back({idAt(i), rowAt(i)});
}

// Removes rows at `index`, or makes room for them. The bytes move to a new vector, because the old one would keep spare capacity.
void PackedRows::splice(std::size_t index, std::size_t removed, std::size_t added) {
    const std::size_t behind = size_ - index - removed;
    std::vector<u8> bytes((index + added + behind) * rowBytes_ + kPadding);
    std::memcpy(bytes.data(), bytes_.data(), index * rowBytes_);
    std::memcpy(&bytes[(index + added) * rowBytes_], &bytes_[(index + removed) * rowBytes_], behind * rowBytes_);
    bytes_ = std::move(bytes);
    size_ = static_cast<u16>(index + added + behind);
}

bool PackedRows::insert(const ListedBlock& block) {
    if (size_ == kMostRows || bytes_.size() + rowBytes_ > kMostBytes) return false;
    const Values values = valuesOf(block);
    for (std::size_t c = 0; c < kColumns; c++)
        if (values[c] < least_[c] || values[c] - least_[c] > greatestOf(firstBit_[c + 1] - firstBit_[c])) return false;
    const std::size_t index = lowerBound(block.id);
    splice(index, 0, 1);
    write(index, values);
    return true;
}

void PackedRows::erase(const BlockId& id) {
    const std::size_t index = lowerBound(id);
    if (index < size_ && idAt(index) == id) splice(index, 1, 0);
}

} // namespace skua::blocks
