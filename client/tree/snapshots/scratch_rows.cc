#include "client/tree/snapshots/scratch_rows.h"

namespace skua::client {

namespace {
constexpr char kScratchTable = 'x';
constexpr std::size_t kScratchRowsAtOnce = 256;
} // namespace

Error stateFolderFailed() { return {Code::Io, "the mirror's --state folder cannot be read or written"}; }

ScratchBytes::ScratchBytes(store::Kv& kv, u8 slot) : kv_(kv), prefix_{kScratchTable, static_cast<char>(slot)} { clear(); }

// Erasing a range slows down the reads of the whole database, so an empty slot is left alone.
void ScratchBytes::clear() {
    if (Values(kv_, prefix_).next()) failed_ = !kv_.replace(prefix_, wire::afterPrefix(prefix_), {}) || failed_;
}

void ScratchBytes::write(const std::string& key, const std::string& value) {
    store::Batch row;
    row.put(prefix_ + key, value);
    failed_ = !kv_.write(row) || failed_;
}

Result<> ScratchBytes::intact() const {
    if (failed_ || kv_.failed()) return stateFolderFailed();
    return Ok{};
}

ScratchBytes::Values::Values(const store::Kv& kv, std::string prefix)
    : kv_(kv), from_(std::move(prefix)), to_(wire::afterPrefix(from_)) {}

std::optional<std::string> ScratchBytes::Values::next() {
    if (page_.empty() && !ended_) {
        std::string last;
        kv_.scan(from_, to_, [&](std::string_view key, std::string_view value) {
            last = key;
            page_.emplace_back(value);
            return page_.size() < kScratchRowsAtOnce;
        });
        from_ = last + '\0';
        ended_ = page_.size() < kScratchRowsAtOnce;
    }
    if (page_.empty()) return std::nullopt;
    std::string value = std::move(page_.front());
    page_.pop_front();
    return value;
}

} // namespace skua::client
