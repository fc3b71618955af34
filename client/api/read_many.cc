// skua_read_many(): the part on the program's thread, which copies what a Batch reads.
#include "client/api/batch.h"
#include "client/api/connection.h"

namespace skua::api {

namespace {

struct Allocator {
    void (*allocate)(void*, skua_range*) = nullptr;
    void* context = nullptr;
};

// False: the range has got no memory.
bool copyStep(const Step& step, skua_range& range, Allocator allocator) {
    if (!range.buffer && step.at == 0) {
        range.result = static_cast<i64>(step.total);
        allocator.allocate(allocator.context, &range);
    }
    if (!range.buffer) return false;
    u64 at = step.at;
    for (const Buffer& piece : step.pieces) at += piece.view().copy(static_cast<char*>(range.buffer) + at, step.total - at);
    return true;
}

// Returns 0, or the error that has ended the whole call.
int copyAll(skua_fs& fs, const std::shared_ptr<Batch>& batch, std::span<skua_range> ranges, Allocator allocator) {
    std::vector<std::size_t> unwanted;
    LongCall call;
    for (bool last = false; !last;) {
        Portion portion;
        if (const int failed = call.interrupted()) return failed;
        if (const int failed = performInto(portion, &fs, Batch::takePortion, batch, std::exchange(unwanted, {}))) return failed;
        for (const Step& step : portion.steps)
            if (!copyStep(step, ranges[step.index], allocator)) unwanted.push_back(step.index);
        last = portion.last;
    }
    return 0;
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

int readAll(skua_fs* fs, std::span<skua_range> ranges, Allocator allocator) noexcept {
    if (!fs || !allocator.allocate) return failAll(ranges, missingArgument());
    if (std::ranges::any_of(ranges, [](const skua_range& one) { return one.file == 0 && !one.path; }))
        return failAll(ranges, fail(EINVAL, "a range has neither a file nor a path"));
    const Uncancelled uncancelled;
    std::shared_ptr<Batch> batch;
    int failed = 0;
    try {
        std::vector<Batch::Range> wanted;
        wanted.reserve(ranges.size());
        for (const skua_range& one : ranges) wanted.push_back({one.file, one.file == 0 ? one.path : "", one.offset, one.size});
        batch = std::make_shared<Batch>(engineOf(*fs)->caller(), std::move(wanted));
        failed = copyAll(*fs, batch, ranges, allocator);
    } catch (const std::bad_alloc&) { failed = fail(ENOMEM, "out of memory"); }
    if (!failed) return report(*batch, ranges);
    if (batch) performLater(*fs, Batch::abandon, batch);
    return failAll(ranges, failed);
}

// `context` is the list of the ranges that have got memory.
void allocateForFree(void* context, skua_range* range) {
    static_cast<std::vector<skua_range*>*>(context)->push_back(range);
    range->buffer = std::malloc(std::max<std::size_t>(static_cast<std::size_t>(range->result), 1));
}

} // namespace

} // namespace skua::api

using namespace skua::api;

int skua_read_many_into(skua_fs* fs, skua_range* ranges, size_t count, void (*allocate)(void*, skua_range*), void* context) {
    if (!ranges && count > 0) return missingArgument();
    return readAll(fs, {ranges, count}, {allocate, context});
}

int skua_read_many(skua_fs* fs, skua_range* ranges, size_t count) {
    std::vector<skua_range*> allocated;
    const int outcome = skua_read_many_into(fs, ranges, count, allocateForFree, &allocated);
    for (skua_range* range : allocated)
        if (range->result < 0) std::free(std::exchange(range->buffer, nullptr));
    return outcome;
}
