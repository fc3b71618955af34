#include "client/admin/check/sorted_records.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace skua::admin {

namespace {

std::string temporaryFolder() {
    const char* named = std::getenv("TMPDIR");
    return named && *named ? named : "/var/tmp";
}

// Not every file system has O_TMPFILE.
std::FILE* namelessFile() {
    std::string path = temporaryFolder() + "/skua-fsck-XXXXXX";
    const int fd = ::mkostemp(path.data(), O_CLOEXEC);
    if (fd < 0) return nullptr;
    ::unlink(path.c_str());
    std::FILE* file = ::fdopen(fd, "w+");
    if (!file) ::close(fd);
    return file;
}

constexpr auto kNextRecord = [](const auto& run) -> const Record& { return run.records.back(); };

} // namespace

void SortedRecords::fail(const char* what) {
    if (!outcome_) return;
    outcome_ = Error(Code::Io, fmt::format("a temporary file in {} cannot be {} ({}); set TMPDIR to a folder with about 100 free "
                                           "bytes for each file of the cluster",
                                           temporaryFolder(), what, std::strerror(errno)));
}

void SortedRecords::add(const Record& record) {
    if (records_.size() >= most_) spill();
    records_.push_back(record);
}

void SortedRecords::spill() {
    std::ranges::sort(records_);
    if (!file_) file_.reset(namelessFile());
    const u64 at = runs_.empty() ? 0 : runs_.back().end;
    const bool written = outcome_ && file_ && std::fflush(file_.get()) == 0 &&
                         std::fwrite(records_.data(), sizeof(Record), records_.size(), file_.get()) == records_.size();
    if (written) runs_.push_back({at, at + records_.size(), {}});
    else fail("written");
    records_.clear();
}

void SortedRecords::beginMerge() {
    perRun_ = most_;
    if (runs_.empty()) {
        std::ranges::sort(records_, std::ranges::greater());
        runs_.push_back({0, 0, std::move(records_)});
    } else {
        spill();
        if (std::fflush(file_.get()) != 0) fail("written");
        perRun_ = std::max<std::size_t>(most_ / runs_.size(), 1);
    }
    records_ = std::vector<Record>();
    for (Run& run : runs_) (void)refill(run);
    std::erase_if(runs_, [](const Run& run) { return run.records.empty(); });
    std::ranges::make_heap(runs_, std::ranges::greater(), kNextRecord);
}

// False: the run is used up.
bool SortedRecords::refill(Run& run) {
    if (!run.records.empty()) return true;
    if (run.at == run.end || !outcome_) return false;
    run.records.resize(std::min<u64>(perRun_, run.end - run.at));
    const std::size_t bytes = run.records.size() * sizeof(Record);
    const auto offset = static_cast<off_t>(run.at * sizeof(Record));
    if (::pread(::fileno(file_.get()), run.records.data(), bytes, offset) != static_cast<ssize_t>(bytes)) {
        fail("read");
        run.records.clear();
    }
    run.at += run.records.size();
    std::ranges::reverse(run.records);
    return !run.records.empty();
}

const Record* SortedRecords::next() {
    if (perRun_ == 0) beginMerge();
    if (runs_.empty()) return nullptr;
    std::ranges::pop_heap(runs_, std::ranges::greater(), kNextRecord);
    current_ = runs_.back().records.back();
    runs_.back().records.pop_back();
    if (refill(runs_.back())) std::ranges::push_heap(runs_, std::ranges::greater(), kNextRecord);
    else runs_.pop_back();
    return &current_;
}

std::size_t SortedRecords::inMemory() const {
    std::size_t all = records_.size();
    for (const Run& run : runs_) all += run.records.size();
    return all;
}

} // namespace skua::admin
