#include "client/api/batch.h"

namespace skua::api {

namespace {

constexpr std::size_t kWorkers = 128;
// Large ranges are read in steps, and only a few at a time. That limits the memory of a call.
constexpr u64 kLargeRange = 512u << 10, kLargeStep = 4u << 20, kLargeAtOnce = 16;
// A smaller portion is not worth waking the program's thread.
constexpr u64 kLeastPortion = 1u << 20, kMostWaiting = 16u << 20;

// What one worker does for all that need it.
struct Once {
    bool begun = false;
    Event done;
    Result<> result = Ok{};
};

// The file of one range. A handle is in use only between take() and letGo(), so closing it never waits for the program's thread.
class Source {
public:
    explicit Source(vfs::File& own) : own_(&own) {}
    explicit Source(skua_file number) : number_(number) {}

    Result<vfs::File*> take(Request& request) {
        if (own_) return own_;
        TRY(Use use, request.session->useForReading(request, number_));
        return &use_.emplace(std::move(use))->file;
    }
    void letGo() { use_.reset(); }
    std::string pathOfHandle() const { return use_ ? (*use_)->path : ""; }

private:
    vfs::File* own_ = nullptr;
    skua_file number_ = 0;
    std::optional<Use> use_;
};

} // namespace

// Each takes one range after the other.
class Batch::Workers {
public:
    explicit Workers(Batch& batch) : batch_(batch), vfs_(batch.session->vfs) {
        for (const Range& range : batch.ranges)
            if (range.file == 0) files_[range.path].ranges++;
    }

    Task<> run() {
        TaskGroup workers;
        for (std::size_t n = 0; n < kWorkers && next_ < batch_.ranges.size(); n++) workers.spawn(work());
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
        while (next_ < batch_.ranges.size() && !batch_.gone()) {
            const std::size_t index = next_++;
            Range& range = batch_.ranges[index];
            if (timedOut_) range.result = -ETIMEDOUT;
            else if (range.file == 0) co_await readByPath(index);
            else co_await readByHandle(index);
        }
        co_return Ok{};
    }

    Ok note(std::size_t index, const std::string& path, const Result<>& done) {
        if (done) return {};
        batch_.subject = path;
        auto [errnum, message] = batch_.describe(done.error());
        batch_.ranges[index].result = -errnum;
        timedOut_ = timedOut_ || errnum == ETIMEDOUT;
        if (index > firstFailed_) return {};
        firstFailed_ = index;
        batch_.firstMessage = std::move(message);
        return {};
    }

    Task<> readByHandle(std::size_t index) {
        Source source(batch_.ranges[index].file);
        const auto done = co_await read(source, index);
        co_return done ? Ok{} : note(index, source.pathOfHandle(), done);
    }

    Task<> readByPath(std::size_t index) {
        const std::string& path = batch_.ranges[index].path;
        Opened& opened = files_.at(path);
        if (!std::exchange(opened.begun, true)) {
            vfs::File& file = opened.file.emplace(vfs_);
            opened.result = co_await open(file, path);
            opened.done.set();
        }
        auto ready = opened.done.wait();
        (void)co_await ready;
        Result<> done = opened.result;
        Source source(*opened.file);
        if (done) done = co_await read(source, index);
        note(index, path, done);
        if (--opened.ranges > 0) co_return Ok{};
        co_await close(opened);
        files_.erase(path);
        co_return Ok{};
    }

    Task<> close(Opened& opened) {
        if (opened.file && opened.file->state() == vfs::File::State::kOpen) (void)co_await opened.file->close(batch_);
        co_return Ok{};
    }

    // The batch resolves each directory only once.
    Task<Result<>> open(vfs::File& file, std::string path) {
        vfs::Paths paths(vfs_, batch_);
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

    Task<Result<>> read(Source& source, std::size_t index) {
        const Range& range = batch_.ranges[index];
        CO_TRY(const vfs::File* const file, source.take(batch_));
        CO_TRY_OK(co_await vfs_.attributes.refresh(file->node()));
        const u64 end = static_cast<u64>(vfs_.attributes.statOf(*file->node()).st_size);
        source.letGo();
        const u64 back = u64{0} - static_cast<u64>(range.offset);
        const u64 from = range.offset < 0 ? end - std::min(end, back) : std::min(end, static_cast<u64>(range.offset));
        const u64 size = std::min(range.size, end - from);
        if (size <= kLargeRange) co_return co_await readSteps(source, index, from, size);
        auto turn = large_.acquire();
        co_await turn;
        const auto done = co_await readSteps(source, index, from, size);
        large_.release();
        co_return done;
    }

    Task<Result<>> readSteps(Source& source, std::size_t index, u64 from, u64 size) {
        u64 done = 0;
        for (bool more = true; more && !batch_.gone() && !batch_.ranges[index].unwanted;) {
            const u64 wanted = std::min(size - done, kLargeStep);
            Step step{index, size, done, {}};
            CO_TRY(vfs::File* const file, source.take(batch_));
            if (wanted > 0) { CO_TRY(step.pieces, co_await file->pread(batch_, from + done, wanted)); }
            source.letGo();
            u64 got = 0;
            for (const Buffer& piece : step.pieces) got += piece.size();
            co_await batch_.put(std::move(step), got);
            done += got;
            more = got == wanted && done < size;
        }
        batch_.ranges[index].result = static_cast<i64>(done);
        co_return Ok{};
    }

    Batch& batch_;
    vfs::Vfs& vfs_;
    std::size_t next_ = 0, firstFailed_ = SIZE_MAX;
    bool timedOut_ = false; // Otherwise each further range could wait as long again.
    std::unordered_map<std::string, Directory> directories_;
    std::unordered_map<std::string, Opened> files_;
    Semaphore large_{kLargeAtOnce};
};

Task<Result<>> Batch::work() {
    Workers workers(*this);
    co_await workers.run();
    co_return Ok{};
}

Task<> Batch::run(std::shared_ptr<Batch> batch) {
    (void)co_await batch->work();
    batch->waiting_.last = true;
    batch->filled_.pulse();
    co_return Ok{};
}

Task<> Batch::put(Step step, u64 bytes) {
    while (waitingBytes_ + bytes > kMostWaiting && !abandoned_) {
        auto taken = emptied_.wait();
        (void)co_await taken;
    }
    if (abandoned_) co_return Ok{};
    // A piece occupies at least a page, however short it is.
    waitingBytes_ += std::max<u64>(bytes, kPage);
    waiting_.steps.push_back(std::move(step));
    if (waitingBytes_ >= kLeastPortion) filled_.pulse();
    co_return Ok{};
}

Task<Result<Portion>> Batch::takePortion(Request& request, std::shared_ptr<Batch> batch, std::vector<std::size_t> unwanted) {
    if (batch->pid() != request.pid()) co_return request.refuse(EBADF, "the call was begun by the parent process");
    if (!batch->session) {
        batch->session = request.session;
        batch->session->vfs.start(run(batch));
    }
    for (const std::size_t index : unwanted) batch->ranges[index].unwanted = true;
    while (batch->waitingBytes_ < kLeastPortion && !batch->waiting_.last) {
        auto filled = batch->filled_.wait();
        (void)co_await filled;
    }
    Portion portion{std::exchange(batch->waiting_.steps, {}), batch->waiting_.last};
    batch->waitingBytes_ = 0;
    batch->emptied_.pulse();
    co_return std::move(portion);
}

Task<Result<>> Batch::abandon(Request& request, std::shared_ptr<Batch> batch) {
    if (batch->pid() != request.pid()) co_return Ok{};
    batch->abandoned_ = true;
    batch->waiting_.steps.clear();
    batch->emptied_.pulse();
    co_return Ok{};
}

} // namespace skua::api
