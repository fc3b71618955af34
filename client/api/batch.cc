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

// A file that the batch has opened by its path.
struct Opened : Once {
    std::optional<vfs::File> file;
    u64 rewrites = 0;             // of its content, when it was opened
    std::size_t ranges = 0;       // that are still to be read
    std::size_t first = SIZE_MAX; // the index of its first range
};

// The file of one range. The range of a handle follows a rewrite of its file, and that of a path does not.
// A handle is in use only between acquire() and release(), so closing it never waits for the program's thread.
class Source {
public:
    Source(Request& request, Opened& own, const std::string& path) : request_(request), own_(&own), path_(path) {}
    Source(Request& request, skua_file number) : request_(request), number_(number) {}

    Result<> acquire() {
        if (own_) return own_->result;
        TRY(Use use, request_.session->useForReading(request_, number_));
        use_.emplace(std::move(use));
        return Ok{};
    }
    void release() { use_.reset(); }
    bool follows() const { return !own_; }
    vfs::File& file() { return own_ ? *own_->file : (*use_)->file; }
    std::string path() const { return use_ ? (*use_)->path : path_; }

    Task<Result<std::vector<Buffer>>> read(u64 offset, u64 size) {
        return own_ ? file().read(request_, offset, size, O_RDONLY, false) : file().pread(request_, offset, size);
    }
    // The file can change under the batch: another call may write or refresh it, or a read may open it again.
    Result<> checkUnchanged(bool ended_early) {
        if (!own_ || (!ended_early && file().node()->content->rewrites() == own_->rewrites)) return Ok{};
        return request_.refuse(ESTALE, "the file was rewritten while it was being read; read it again");
    }

private:
    Request& request_;
    Opened* own_ = nullptr;
    std::string path_;
    skua_file number_ = 0;
    std::optional<Use> use_;
};

} // namespace

// Each takes one range after the other.
class Batch::Workers {
public:
    explicit Workers(Batch& batch) : batch_(batch), vfs_(batch.session->vfs) {
        // The ranges of a path follow one another, so that only a few files are open at a time.
        for (std::size_t index = 0; index < batch.ranges.size(); index++) {
            order_.emplace_back(index, index);
            if (batch.ranges[index].file != 0) continue;
            Opened& opened = files_[batch.ranges[index].path];
            opened.ranges++;
            order_.back().first = opened.first = std::min(opened.first, index);
        }
        if (!files_.empty()) std::ranges::sort(order_);
    }

    Task<> run() {
        TaskGroup workers;
        for (std::size_t n = 0; n < kWorkers && next_ < batch_.ranges.size(); n++) workers.spawn(work());
        co_await workers.all();
        for (auto& [_, opened] : files_) co_await close(opened); // if some ranges were left out
    }

private:
    struct Directory : Once {
        std::optional<vfs::Paths::Found> found;
    };

    Task<> work() {
        while (next_ < batch_.ranges.size() && !batch_.gone()) {
            const std::size_t index = order_[next_++].second;
            Range& range = batch_.ranges[index];
            if (timedOut_) range.result = -ETIMEDOUT;
            else if (range.file == 0) co_await readByPath(index);
            else co_await read(index, nullptr);
        }
    }

    // True: `done` is an error, and is now the result of the range. Call it before the next wait: all workers share the errno
    // value that refuse() has left in the batch.
    template <class T>
    bool fails(std::size_t index, const Source& source, const Result<T>& done) {
        if (done) return false;
        batch_.subject = source.path();
        auto [errnum, message] = batch_.describe(done.error());
        batch_.ranges[index].result = -errnum;
        timedOut_ = timedOut_ || errnum == ETIMEDOUT;
        if (index > firstFailed_) return true;
        firstFailed_ = index;
        batch_.firstMessage = std::move(message);
        return true;
    }

    Task<> readByPath(std::size_t index) {
        const std::string& path = batch_.ranges[index].path;
        Opened& opened = files_.at(path);
        if (!std::exchange(opened.begun, true)) {
            vfs::File& file = opened.file.emplace(vfs_);
            opened.result = co_await open(file, path);
            if (opened.result) opened.rewrites = file.node()->content->rewrites();
            opened.done.set();
        }
        auto ready = opened.done.wait();
        (void)co_await ready;
        co_await read(index, &opened);
        if (--opened.ranges > 0) co_return;
        co_await close(opened);
        files_.erase(path);
    }

    Task<> close(Opened& opened) {
        if (opened.file && opened.file->state() == vfs::File::State::kOpen) (void)co_await opened.file->close(batch_);
    }

    // The batch resolves each directory only once.
    Task<Result<>> open(vfs::File& file, std::string path) {
        vfs::Paths& paths = *batch_.paths;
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

    // `opened` is null for the range of a handle.
    Task<> read(std::size_t index, Opened* opened) {
        const Range& range = batch_.ranges[index];
        Source source = opened ? Source(batch_, *opened, range.path) : Source(batch_, range.file);
        Result<> ready = source.acquire();
        if (ready && source.follows()) ready = co_await vfs_.attributes.refresh(source.file().node());
        if (fails(index, source, ready)) co_return;
        const u64 end = static_cast<u64>(vfs_.attributes.statOf(*source.file().node()).st_size);
        source.release();
        const u64 back = u64{0} - static_cast<u64>(range.offset);
        const u64 from = range.offset < 0 ? end - std::min(end, back) : std::min(end, static_cast<u64>(range.offset));
        const u64 size = std::min(range.size, end - from);
        const bool large = size > kLargeRange;
        if (large) co_await large_.acquire();
        co_await readSteps(source, index, from, size);
        if (large) large_.release();
    }

    Task<> readSteps(Source& source, std::size_t index, u64 from, u64 size) {
        u64 done = 0;
        for (bool more = true; more && !batch_.gone() && !batch_.ranges[index].unwanted;) {
            if (fails(index, source, source.acquire())) co_return;
            const u64 wanted = std::min(size - done, kLargeStep);
            Result<std::vector<Buffer>> pieces = std::vector<Buffer>();
            if (wanted > 0) pieces = co_await source.read(from + done, wanted);
            if (fails(index, source, pieces)) co_return;
            u64 got = 0;
            for (const Buffer& piece : *pieces) got += piece.size();
            if (fails(index, source, source.checkUnchanged(got < wanted))) co_return;
            Step step{index, size, done, forAnyThread(source.file(), std::move(*pieces))};
            source.release();
            co_await batch_.put(std::move(step), got);
            done += got;
            more = got == wanted && done < size;
        }
        batch_.ranges[index].result = static_cast<i64>(done);
    }

    Batch& batch_;
    vfs::Vfs& vfs_;
    std::vector<std::pair<std::size_t, std::size_t>> order_; // the first range of the same path, and the range itself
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
}

Task<> Batch::put(Step step, u64 bytes) {
    while (waitingBytes_ + bytes > kMostWaiting && !abandoned_) {
        auto taken = emptied_.wait();
        (void)co_await taken;
    }
    if (abandoned_) co_return;
    // A piece occupies at least a page, however short it is.
    waitingBytes_ += std::max<u64>(bytes, kPage);
    waiting_.steps.push_back(std::move(step));
    if (waitingBytes_ >= kLeastPortion) filled_.pulse();
}

Task<Result<Portion>> Batch::takePortion(Request& request, std::shared_ptr<Batch> batch, std::vector<std::size_t> unwanted) {
    if (batch->pid() != request.pid()) co_return request.refuse(EBADF, "the call was begun by the parent process");
    if (!batch->session) {
        request.session->adopt(*batch);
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
