#include "blocks/store/index/journal.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <bit>
#include "blocks/store/segment_files.h"
#include "core/base/durable.h"

namespace skua::blocks {
namespace {

constexpr u64 kFirstJournalBytes = 256u << 10, kMostJournalBytes = 32u << 20;

std::string journalPath(const std::string& dir) { return dir + "/journal"; }

struct OpenFile {
    OwnedFd fd;
    u64 bytes = 0; // whole pages
};

Result<OpenFile> openJournal(const std::string& path, int flags) {
    OwnedFd fd = openDirect(path, flags);
    struct stat file{};
    if (!fd.isOpen() || ::fstat(fd.get(), &file) < 0) return fileError(path, errno);
    return OpenFile{std::move(fd), std::min(static_cast<u64>(file.st_size), kMostJournalBytes) / kPage * kPage};
}

// A page that cannot be read looks like a damaged one, so it matters only if a record that is needed lies there.
Result<Buffer> readJournal(const std::string& path) {
    TRY(const OpenFile file, openJournal(path, O_RDONLY));
    Buffer bytes = Buffer::allocate(file.bytes);
    const auto reads = [&](u64 at, u64 size) {
        return ::pread(file.fd.get(), bytes.data() + at, size, static_cast<off_t>(at)) == static_cast<ssize_t>(size);
    };
    for (u64 at = 0; at < file.bytes; at += kMaxPiece) {
        const u64 end = std::min(file.bytes, at + kMaxPiece);
        if (reads(at, end - at)) continue;
        for (u64 page = at; page < end; page += kPage)
            if (!reads(page, kPage)) std::memset(bytes.data() + page, 0xff, kPage);
    }
    return bytes;
}

} // namespace

Result<std::optional<JournalContents>> replayJournal(const std::string& dir, Index& index) {
    const std::string path = journalPath(dir);
    TRY(const std::optional<JournalRow> row, index.journalRow());
    const auto file = readJournal(path);
    if (!file && file.code() != Code::NotFound) return file.error();
    if (!file && !row) return std::optional<JournalContents>();
    // Without a row the file was just made and has no records, or the index is an older copy.
    JournalContents contents = decodeJournal(file ? file->view() : std::string_view(), row ? row->first : 1);
    if (!file) contents.damage = "is missing";
    else if (file->size() < kFirstJournalBytes) contents.damage = "has become shorter";
    index.stage(std::exchange(contents.changes, {}));
    if (!contents.damage.empty()) index.noteDamage(path + " " + contents.damage);
    return std::optional(std::move(contents));
}

Result<> Journal::open() {
    const std::string path = journalPath(dir_);
    const bool missing = ::access(path.c_str(), F_OK) < 0 && errno == ENOENT;
    if (missing) TRY_OK(durable::writeFile(path, std::string(kFirstJournalBytes, '\0')));
    else TRY_OK(durable::syncFolder(dir_)); // the call that made it may have ended before its name was durable
    TRY(OpenFile file, openJournal(path, O_RDWR));
    fileBytes_ = file.bytes;
    fd_ = std::move(file.fd);
    return Ok{};
}

u64 Journal::seal() {
    sealed_ = true;
    return next_ + 1;
}

void Journal::beginPass() {
    CHECK(sealed_ && isOpen());
    sealed_ = false;
    end_ = 0;
    next_++;
}

// At most a quarter of what Space sets aside for the index.
u64 Journal::mostBytes() const { return std::clamp<u64>(options_.capacity / 200 / kPage * kPage, 4u << 20, kMostJournalBytes); }

Task<bool> Journal::append(const JournalHead& head, const std::vector<Buffer>& bytes) {
    if (sealed_) co_return false;
    const Buffer record = encodeRecord(next_, head, bytes);
    const u64 end = end_ + record.size();
    u64 file_bytes = fileBytes_;
    if (end > file_bytes) {
        file_bytes = std::min(std::bit_ceil(end), mostBytes());
        if (end > file_bytes || health_.fileSystemFree() < file_bytes + kLeastFileSystemFree) co_return false;
    }
    sealed_ = true;
    const auto written = co_await write(record, file_bytes);
    if (!written) {
        if (written.code() != Code::NoSpace) health_.noteTrouble("journal write failed", written.error());
        co_return false;
    }
    const auto synced = co_await io_.sync(fd_.get());
    if (!synced) {
        health_.noteTrouble("journal sync failed", synced.error());
        health_.becomeReadOnly("a sync failed");
        co_return false;
    }
    sealed_ = false;
    fileBytes_ = file_bytes;
    end_ = end;
    next_++;
    co_return true;
}

// Writes the record, and zeros behind it if the file grows.
Task<Result<>> Journal::write(Buffer record, u64 file_bytes) {
    u64 missing = file_bytes > fileBytes_ ? file_bytes - end_ - record.size() : 0;
    std::vector<Buffer> parts{std::move(record)};
    if (missing > 0) {
        const Buffer zeros = Buffer::allocate(std::min<u64>(missing, kMaxPiece));
        std::memset(zeros.data(), 0, zeros.size());
        for (; missing > 0; missing -= parts.back().size()) parts.push_back(zeros.slice(0, std::min<u64>(missing, zeros.size())));
    }
    co_return co_await io_.writeAll(fd_.get(), parts, end_);
}

} // namespace skua::blocks
