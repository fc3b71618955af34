// skua_read_many(): workers on the engine's thread take one range after the other, so that many requests are under way.
#include "client/api/connection.h"

namespace skua::api {

namespace {

constexpr std::size_t kWorkers = 128;
// Large ranges are read in steps, and only a few at a time. So a call holds at most 128 MiB besides the program's buffers.
constexpr u64 kLargeRange = 512u << 10, kLargeStep = 4u << 20, kLargeAtOnce = 16;

struct Range {
    skua_range asked; // without its path
    std::string path;
    std::unique_ptr<void, decltype(&std::free)> allocated{nullptr, std::free};
};
struct Ranges {
    std::vector<Range> all;
    std::size_t firstFailed = SIZE_MAX;
    std::string message; // of that one
};

// What one worker does for all that need it.
struct Once {
    bool begun = false;
    Event done;
    Result<> result = Ok{};
};

class Batch {
public:
    Batch(Request& request, Ranges& ranges) : request_(request), vfs_(request.session->vfs), ranges_(ranges) {
        for (const Range& range : ranges.all)
            if (range.asked.file == 0) files_[range.path].ranges++;
    }

    Task<> run() {
        TaskGroup workers;
        for (std::size_t n = 0; n < kWorkers && next_ < ranges_.all.size(); n++) workers.spawn(work());
        co_await workers.all();
        for (auto& [_, opened] : files_) co_await close(opened); // if some ranges were left out
        co_return Ok{};
    }

private:
    struct Directory : Once {
        std::optional<vfs::Paths::Found> found;
    };
    struct Opened : Once {
        std::optional<vfs::File> file;
        std::size_t ranges = 0; // that are still to be read
    };

    Task<> work() {
        while (next_ < ranges_.all.size() && !request_.gone()) {
            const std::size_t index = next_++;
            Range& range = ranges_.all[index];
            if (timedOut_) range.asked.result = -ETIMEDOUT;
            else if (range.asked.file == 0) co_await readByPath(index);
            else co_await readByHandle(index);
        }
        co_return Ok{};
    }

    Ok note(std::size_t index, const std::string& path, const Result<>& done) {
        if (done) return {};
        request_.subject = path;
        auto [errnum, message] = request_.describe(done.error());
        ranges_.all[index].asked.result = -errnum;
        ranges_.all[index].allocated.reset();
        timedOut_ = timedOut_ || errnum == ETIMEDOUT;
        if (index > ranges_.firstFailed) return {};
        ranges_.firstFailed = index;
        ranges_.message = std::move(message);
        return {};
    }

    Task<> readByHandle(std::size_t index) {
        const auto handle = request_.session->useForReading(request_, ranges_.all[index].asked.file);
        if (!handle) co_return note(index, "", handle.error());
        const auto done = co_await read((*handle)->file, ranges_.all[index]);
        co_return note(index, (*handle)->path, done);
    }

    Task<> readByPath(std::size_t index) {
        Range& range = ranges_.all[index];
        Opened& opened = files_.at(range.path);
        if (!std::exchange(opened.begun, true)) {
            vfs::File& file = opened.file.emplace(vfs_);
            opened.result = co_await open(file, range.path);
            opened.done.set();
        }
        auto ready = opened.done.wait();
        (void)co_await ready;
        Result<> done = opened.result;
        if (done) done = co_await read(*opened.file, range);
        note(index, range.path, done);
        if (--opened.ranges > 0) co_return Ok{};
        co_await close(opened);
        files_.erase(range.path);
        co_return Ok{};
    }

    Task<> close(Opened& opened) {
        if (opened.file && opened.file->state() == vfs::File::State::kOpen) (void)co_await opened.file->close(request_);
        co_return Ok{};
    }

    // The batch resolves each directory only once.
    Task<Result<>> open(vfs::File& file, std::string path) {
        vfs::Paths paths(vfs_, request_);
        const std::size_t slash = path.rfind('/');
        if (slash == path.npos) co_return co_await paths.open(file, path, O_RDONLY, 0);
        const std::string parent = path.substr(0, slash + 1);
        Directory& directory = directories_[parent];
        if (!std::exchange(directory.begun, true)) {
            auto found = co_await paths.find(parent, client::Follow::kLast);
            if (found) directory.found.emplace(std::move(*found));
            else directory.result = found.error();
            directory.done.set();
        }
        auto ready = directory.done.wait();
        (void)co_await ready;
        CO_TRY_OK(directory.result);
        co_return co_await paths.openForReading(file, directory.found->node, path);
    }

    Task<Result<>> read(vfs::File& file, Range& range) {
        skua_range& asked = range.asked;
        CO_TRY_OK(co_await vfs_.attributes.refresh(file.node()));
        const u64 end = static_cast<u64>(vfs_.attributes.statOf(*file.node()).st_size);
        const u64 back = u64{0} - static_cast<u64>(asked.offset);
        const u64 from = asked.offset < 0 ? end - std::min(end, back) : std::min(end, static_cast<u64>(asked.offset));
        const u64 size = std::min<u64>(asked.size, end - from);
        if (!asked.buffer) range.allocated.reset(std::malloc(std::max<u64>(size, 1)));
        auto* const into = static_cast<char*>(asked.buffer ? asked.buffer : range.allocated.get());
        if (!into) co_return Error(Code::TooLarge, "the range does not fit into memory");
        if (size <= kLargeRange) co_return co_await copy(file, from, size, into, asked.result);
        auto turn = large_.acquire();
        co_await turn;
        const auto done = co_await copy(file, from, size, into, asked.result);
        large_.release();
        co_return done;
    }

    Task<Result<>> copy(vfs::File& file, u64 from, u64 size, char* into, i64& result) {
        u64 done = 0;
        for (u64 end = 0; done == end && done < size && !request_.gone();) {
            end = std::min(size, done + kLargeStep);
            CO_TRY(const auto pieces, co_await file.pread(request_, from + done, end - done));
            request_.whileWanted([&] {
                for (const Buffer& piece : pieces) done += piece.view().copy(into + done, end - done);
            });
        }
        result = static_cast<i64>(done);
        co_return Ok{};
    }

    Request& request_;
    vfs::Vfs& vfs_;
    Ranges& ranges_;
    std::size_t next_ = 0;
    bool timedOut_ = false; // Otherwise each further range could wait as long again.
    std::unordered_map<std::string, Directory> directories_;
    std::unordered_map<std::string, Opened> files_;
    Semaphore large_{kLargeAtOnce};
};

Task<Result<Ranges>> readRanges(Request& request, Ranges ranges) {
    Batch batch(request, ranges);
    co_await batch.run();
    co_return std::move(ranges);
}

int readAll(skua_fs* fs, std::span<skua_range> asked, Ranges& read) {
    if (std::ranges::any_of(asked, [](const skua_range& one) { return one.file == 0 && !one.path; }))
        return fail(EINVAL, "a range has neither a file nor a path");
    Ranges wanted;
    try {
        wanted.all.reserve(asked.size());
        for (const skua_range& one : asked) wanted.all.push_back({one, one.file == 0 ? one.path : ""});
    } catch (const std::bad_alloc&) { return fail(ENOMEM, "out of memory"); }
    return performInto(read, fs, readRanges, std::move(wanted));
}

} // namespace

} // namespace skua::api

using namespace skua::api;

int skua_read_many(skua_fs* fs, skua_range* ranges, size_t count) {
    if (!ranges && count > 0) return missingArgument();
    Ranges read;
    const int failed = readAll(fs, {ranges, count}, read);
    for (std::size_t n = 0; n < count; n++) {
        ranges[n].result = failed ? failed : read.all[n].asked.result;
        if (!failed && read.all[n].allocated) ranges[n].buffer = read.all[n].allocated.release();
    }
    if (failed || read.firstFailed == SIZE_MAX) return failed;
    return fail(static_cast<int>(-ranges[read.firstFailed].result), read.message);
}
