// skua_read_many() and its variants: the part on the program's thread, which copies what a Batch reads.
#include "client/api/batch.h"
#include "client/api/connection.h"

struct skua_batch {
    skua_fs* fs = nullptr;
    std::span<skua_range> ranges;
    std::shared_ptr<skua::api::Batch> batch;
    skua::api::Portion portion = {};     // taken, and not copied yet
    std::vector<std::size_t> needy = {}; // its ranges that have no memory
    skua::api::LongCall call = {};
    std::optional<int> outcome = {};
};

namespace skua::api {

namespace {

// Returns the ranges that have got no memory.
std::vector<std::size_t> copySteps(const std::vector<Step>& steps, std::span<skua_range> ranges) {
    std::vector<std::size_t> unwanted;
    for (const Step& step : steps) {
        char* const buffer = static_cast<char*>(ranges[step.index].buffer);
        u64 at = step.at;
        if (!buffer) unwanted.push_back(step.index);
        else
            for (const Buffer& piece : step.pieces) at += piece.view().copy(buffer + at, step.total - at);
    }
    return unwanted;
}

// Copies portions until ranges need memory, and returns their number. Otherwise it returns 0, or the error that has ended the
// whole batch.
i64 copyPortions(skua_batch& b) {
    for (b.needy.clear(); b.needy.empty();) {
        auto unwanted = copySteps(std::exchange(b.portion.steps, {}), b.ranges);
        if (b.portion.last) return 0;
        if (const int failed = b.call.interrupted()) return failed;
        if (const int failed = performInto(b.portion, b.fs, Batch::takePortion, b.batch, std::move(unwanted))) return failed;
        for (const Step& step : b.portion.steps) {
            if (step.at != 0 || b.ranges[step.index].buffer) continue;
            b.ranges[step.index].result = static_cast<i64>(step.total);
            b.needy.push_back(step.index);
        }
    }
    return std::ssize(b.needy);
}

int failAll(std::span<skua_range> ranges, int error) {
    for (skua_range& range : ranges) range.result = error;
    return error;
}

// Sets the results, and returns the first error among them.
int report(const Batch& batch, std::span<skua_range> ranges) {
    int first = 0;
    for (std::size_t n = 0; n < ranges.size(); n++) {
        const Batch::Range& read = batch.ranges[n];
        ranges[n].result = read.result < 0 || ranges[n].buffer ? read.result : -ENOMEM;
        if (first != 0 || ranges[n].result >= 0) continue;
        const std::string subject = read.file == 0 ? read.path + ": " : "";
        first = fail(static_cast<int>(-ranges[n].result),
                     read.result < 0 ? batch.firstMessage : subject + "the range does not fit into memory; read it in parts");
    }
    return first;
}

i64 advance(skua_batch& b) noexcept {
    i64 got = 0;
    try {
        got = copyPortions(b);
    } catch (const std::bad_alloc&) { got = fail(ENOMEM, "out of memory"); }
    if (got > 0) return got;
    if (got < 0) performLater(*b.fs, Batch::abandon, b.batch);
    b.outcome = got < 0 ? failAll(b.ranges, static_cast<int>(got)) : report(*b.batch, b.ranges);
    return *b.outcome;
}

int readAll(skua_fs* fs, skua_range* ranges, size_t count, void (*allocate)(void*, skua_range*), void* context) noexcept {
    const Uncancelled uncancelled;
    skua_batch* batch = nullptr;
    if (const int failed = skua_batch_begin(allocate ? fs : nullptr, ranges, count, &batch)) return failed;
    i64 got = 0;
    while ((got = advance(*batch)) > 0)
        for (const std::size_t index : batch->needy) allocate(context, ranges + index);
    skua_batch_end(batch);
    return static_cast<int>(got);
}

// `context` is the list of the ranges that have got memory.
void allocateForFree(void* context, skua_range* range) {
    static_cast<std::vector<skua_range*>*>(context)->push_back(range);
    range->buffer = std::malloc(std::max<std::size_t>(static_cast<std::size_t>(range->result), 1));
}

} // namespace

} // namespace skua::api

using namespace skua::api;

int skua_batch_begin(skua_fs* fs, skua_range* ranges, size_t count, skua_batch** batch) {
    if (batch) *batch = nullptr;
    if (!ranges && count > 0) return missingArgument();
    const std::span all(ranges, count);
    if (!fs || !batch) return failAll(all, missingArgument());
    if (std::ranges::any_of(all, [](const skua_range& one) { return one.file == 0 && !one.path; }))
        return failAll(all, fail(EINVAL, "a range has neither a file nor a path"));
    const Uncancelled uncancelled;
    try {
        std::vector<Batch::Range> wanted;
        wanted.reserve(count);
        for (const skua_range& one : all) wanted.push_back({one.file, one.file == 0 ? one.path : "", one.offset, one.size});
        *batch = new skua_batch{fs, all, std::make_shared<Batch>(engineOf(*fs)->caller(), std::move(wanted))};
        return 0;
    } catch (const std::bad_alloc&) { return failAll(all, fail(ENOMEM, "out of memory")); }
}

int64_t skua_batch_continue(skua_batch* batch, const size_t** indexes) {
    if (!batch || !indexes) return missingArgument();
    if (batch->outcome) return *batch->outcome == 0 ? 0 : fail(-*batch->outcome, "the batch has failed before");
    const Uncancelled uncancelled;
    const int64_t got = advance(*batch);
    *indexes = batch->needy.data();
    return got;
}

void skua_batch_end(skua_batch* batch) {
    const Uncancelled uncancelled;
    if (batch && !batch->outcome) performLater(*batch->fs, Batch::abandon, batch->batch);
    delete batch;
}

int skua_read_many_into(skua_fs* fs, skua_range* ranges, size_t count, void (*allocate)(void*, skua_range*), void* context) {
    return readAll(fs, ranges, count, allocate, context);
}

int skua_read_many(skua_fs* fs, skua_range* ranges, size_t count) {
    std::vector<skua_range*> allocated;
    const int outcome = skua_read_many_into(fs, ranges, count, allocateForFree, &allocated);
    for (skua_range* range : allocated)
        if (range->result < 0) std::free(std::exchange(range->buffer, nullptr));
    return outcome;
}
