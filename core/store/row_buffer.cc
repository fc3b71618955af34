#include "core/store/row_buffer.h"

#include <algorithm>

namespace skua::store {

u32 RowBuffer::Generation::add(std::string_view key, std::optional<std::string_view> value, Mark mark) {
    const u32 at = rows.add(key);
    rows.set(at, value);
    marks.push_back(mark);
    return at;
}

std::optional<std::string_view> RowBuffer::find(std::string_view key, std::string& room) const {
    if (const u32 at = now_.rows.positionOf(key); at != Batch::kNone) {
        if (now_.marks[at] != Mark::kForgotten) return now_.rows[at].value;
    } else {
        turnOver();
        if (const u32 old = before_.rows.positionOf(key); old != Batch::kNone && before_.marks[old] == Mark::kKnown)
            return now_.rows[now_.add(key, before_.rows[old].value, Mark::kKnown)].value;
    }
    const auto value = below_.find(key, room);
    if (below_.failed()) {
        below_.forgive();
        fail();
        return std::nullopt;
    }
    if ((!value || value->size() <= kLargestRemembered) && now_.rows.positionOf(key) == Batch::kNone)
        now_.add(key, value, Mark::kKnown);
    return value;
}

// What is gathered goes on to the next generation.
void RowBuffer::turnOver() const {
    const bool many = now_.rows.size() >= kMostRemembered + gathered_.size();
    if (!many && now_.rows.bytes() < kMostBytes + 2 * gatheredBytes_) return;
    std::swap(now_, before_);
    now_.rows.clear();
    now_.marks.clear();
    for (u32& at : gathered_) {
        const RowView row = before_.rows[at];
        at = now_.add(row.key, row.value, before_.marks[at]);
    }
}

void RowBuffer::walk(std::string_view from, std::string_view to, const Visit& visit) const {
    if (gathered_.size() > kFewForWalks && walks_ == 0) (void)settle();
    Batch mine; // a copy: the visitor may read, and so move what is remembered
    for (const u32 at : gathered_) {
        const RowView row = now_.rows[at];
        if (row.key >= from && (to.empty() || row.key < to)) mine.append(row.key, row.value);
    }
    walks_++;
    walkOver(below_, mine, from, to, visit);
    walks_--;
    if (!below_.failed()) return;
    below_.forgive();
    fail();
}

bool RowBuffer::write(std::span<const RowView> rows) {
    refusedForRoom_ = below_.full();
    if (refusedForRoom_) return false;
    if ((gathered_.size() >= kMostGathered || gatheredBytes_ >= kMostGatheredBytes) && !settle()) return false;
    turnOver();
    for (const RowView& row : rows) {
        gatheredBytes_ += row.key.size() + (row.value ? row.value->size() : 0);
        u32 at = now_.rows.positionOf(row.key);
        if (at == Batch::kNone) {
            const u32 old = before_.rows.positionOf(row.key);
            const bool absent =
                row.fresh || (old != Batch::kNone && before_.marks[old] == Mark::kKnown && !before_.rows[old].value);
            at = now_.add(row.key, row.value, absent ? Mark::kNew : Mark::kGathered);
            gathered_.push_back(at);
            continue;
        }
        Mark& mark = now_.marks[at];
        if (!isGathered(mark)) {
            mark = mark == Mark::kKnown && !now_.rows[at].value ? Mark::kNew : Mark::kGathered;
            gathered_.push_back(at);
        }
        now_.rows.set(at, row.value);
    }
    return true;
}

bool RowBuffer::replace(std::string_view from, std::string_view to, const Batch& batch) {
    if (!settle()) return false;
    if (!below_.replace(from, to, batch)) return refusedForRoom_ = below_.refusedForRoom(), false;
    now_ = before_ = {};
    return true;
}

bool RowBuffer::endCachedOnly() {
    const bool missed = below_.endCachedOnly();
    if (missed) forgive();
    return missed;
}

bool RowBuffer::settle() const {
    if (gathered_.empty()) return true;
    // Sorted, RocksDB finds the place of each near that of the last one.
    std::vector<RowView> rows;
    rows.reserve(gathered_.size());
    for (const u32 at : gathered_)
        if (const RowView row = now_.rows[at]; row.value || now_.marks[at] != Mark::kNew) rows.push_back(row);
    std::sort(rows.begin(), rows.end(), [](const RowView& a, const RowView& b) { return a.key < b.key; });
    if (!below_.write(rows)) return refusedForRoom_ = below_.refusedForRoom(), false;
    for (const u32 at : gathered_) {
        const auto value = now_.rows[at].value;
        const bool large = value && value->size() > kLargestRemembered;
        now_.marks[at] = large ? Mark::kForgotten : Mark::kKnown;
    }
    gathered_.clear();
    gatheredBytes_ = 0;
    return true;
}

// What is below, and over it what has not gone down.
class GatheredSnapshot final : public Transaction {
public:
    explicit GatheredSnapshot(std::unique_ptr<Reader> below) : Transaction(*below), below_(std::move(below)) {}

private:
    std::unique_ptr<Reader> below_;
};

std::unique_ptr<Reader> RowBuffer::snapshot() const {
    if (walks_ == 0 && settle()) return below_.snapshot();
    auto all = std::make_unique<GatheredSnapshot>(below_.snapshot());
    for (const u32 at : gathered_) all->writes().append(now_.rows[at].key, now_.rows[at].value);
    return all;
}

} // namespace skua::store
