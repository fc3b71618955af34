#include "client/admin/backup/backup_file.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <filesystem>
#include "client/vfs/paths/path_error.h"
#include "core/base/durable.h"
#include "core/data/checksum.h"

namespace skua::admin {

namespace fs = std::filesystem;

namespace {

constexpr std::string_view kMagic = "SKUABACKUP ", kVersion = "1\n";
constexpr const char* kSuffix = ".backup";
constexpr std::size_t kHead = 13; // of a frame
constexpr std::chrono::minutes kUnlockedFor{1};
constexpr u32 kMostBytes = 64u << 20;

std::string headOf(char kind, std::string_view bytes) {
    std::string head(1, kind);
    wire::encode(static_cast<u32>(bytes.size()), head);
    const std::string summed = head + std::string(bytes);
    wire::encode(plainSum(summed.data(), summed.size()), head);
    return head;
}

Error failed(const std::string& path, const char* what) {
    return {Code::Io, fmt::format("{}: {}: {}", path, what, std::strerror(errno))};
}

} // namespace

Result<std::unique_ptr<BackupWriter>> BackupWriter::create(const std::string& path) {
    const std::string at = path + ".new";
    const int file = ::open(at.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0) return failed(at, "cannot be written");
    if (::flock(file, LOCK_EX | LOCK_NB) != 0) {
        ::close(file);
        return Error(Code::Busy, at + ": another backup writes it");
    }
    return std::unique_ptr<BackupWriter>(new BackupWriter(path, file));
}

BackupWriter::~BackupWriter() {
    if (!finished_) ::unlink(partialPath().c_str()); // while the lock is held
    ::close(file_);
}

Result<> BackupWriter::write(std::string_view bytes) {
    while (!bytes.empty()) {
        const ssize_t done = ::write(file_, bytes.data(), bytes.size());
        if (done < 0 && errno == EINTR) continue;
        if (done <= 0) return failed(partialPath(), "cannot be written");
        bytes.remove_prefix(static_cast<std::size_t>(done));
        bytes_ += static_cast<u64>(done);
    }
    return Ok{};
}

template <class T>
Result<> BackupWriter::frame(char kind, const T& value) {
    const std::string bytes = wire::encode(value);
    TRY_OK(write(headOf(kind, bytes)));
    return write(bytes);
}

Result<> BackupWriter::begin(const BackupHead& head) {
    if (::ftruncate(file_, 0) != 0 || ::lseek(file_, 0, SEEK_SET) != 0) return failed(partialPath(), "cannot be written");
    bytes_ = 0;
    TRY_OK(write(kMagic));
    TRY_OK(write(kVersion));
    return frame('H', head);
}

Result<> BackupWriter::add(const BackupPart& part) { return frame('P', part); }

Result<> BackupWriter::finish(const BackupEnd& end) {
    TRY_OK(frame('E', end));
    if (::fsync(file_) != 0) return failed(partialPath(), "cannot be written");
    TRY_OK(durable::rename(partialPath(), path_));
    finished_ = true;
    return Ok{};
}

bool BackupReader::read(std::string& to, std::size_t size) {
    to.resize(size);
    const std::size_t got = std::fread(to.data(), 1, size, file_.get());
    backup_.bytes += got;
    return got == size;
}

Error BackupReader::damaged(const char* what) const {
    return {Code::Corrupt, fmt::format("{}: {}, before byte {}: use another backup", path_, what, backup_.bytes)};
}

Result<std::pair<char, std::string>> BackupReader::frame() {
    std::string head, bytes;
    if (!read(head, kHead)) return damaged("it is not whole");
    u32 length = 0;
    if (!wire::decode(std::string_view(head).substr(1, sizeof length), length) || length > kMostBytes || !read(bytes, length))
        return damaged("it is not whole");
    if (headOf(head[0], bytes) != head) return damaged("a checksum is wrong");
    return std::pair(head[0], std::move(bytes));
}

Result<BackupReader> BackupReader::open(const std::string& path) {
    BackupReader reader(path);
    reader.file_.reset(std::fopen(path.c_str(), "rbe"));
    if (!reader.file_) return failed(path, "cannot be read");
    std::string magic, version;
    if (!reader.read(magic, kMagic.size()) || magic != kMagic)
        return client::pathError(Code::Invalid, path + " is not a backup of SkuaFS metadata");
    if (!reader.read(version, kVersion.size()) || version != kVersion)
        return client::pathError(Code::NotSupported,
                                 path + " has a newer format than this release knows: install the release that wrote it");
    TRY(const auto head, reader.frame());
    if (head.first != 'H' || !wire::decode(head.second, reader.backup_.head)) return reader.damaged("its head cannot be read");
    return reader;
}

Result<bool> BackupReader::next(BackupPart& part) {
    TRY(const auto frame, this->frame());
    if (frame.first == 'P') {
        if (!wire::decode(frame.second, part)) return damaged("a part cannot be read");
        BackedUpGroup& group = found_[part.group];
        if (group.parts != part.part) return damaged("a part is missing");
        group.parts++;
        group.rows += part.rows.size();
        return true;
    }
    if (frame.first != 'E' || !wire::decode(frame.second, backup_.end)) return damaged("its end cannot be read");
    for (const BackedUpGroup& group : backup_.end.groups)
        if (found_[group.group].parts != group.parts || found_[group.group].rows != group.rows)
            return damaged("a part is missing");
    return false;
}

Result<Backup> checkBackup(const std::string& path) {
    TRY(BackupReader reader, BackupReader::open(path));
    for (bool more = true; more;) {
        BackupPart part;
        TRY(more, reader.next(part));
    }
    return reader.backup();
}

std::string backupToWrite(const std::string& path, Wall now) {
    std::error_code ec;
    if (!fs::is_directory(path, ec)) return path;
    const std::time_t seconds = static_cast<std::time_t>(now.value / kSecond);
    return (fs::path(path) / fmt::format("skua-{:%Y%m%d-%H%M%S}{}", fmt::gmtime(seconds), kSuffix)).string();
}

void removePartialBackups(const std::string& folder) {
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(folder, ec)) {
        const std::string name = entry.path().filename();
        if (!name.starts_with("skua-") || !name.ends_with(std::string(kSuffix) + ".new")) continue;
        // A writer creates its file before it locks it, but writes nothing until then.
        const bool begun = entry.file_size(ec) > 0 || entry.last_write_time(ec) < fs::file_time_type::clock::now() - kUnlockedFor;
        const int file = begun ? ::open(entry.path().c_str(), O_WRONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC) : -1;
        if (file < 0) continue;
        if (::flock(file, LOCK_EX | LOCK_NB) == 0) ::unlink(entry.path().c_str());
        ::close(file);
    }
}

Result<std::string> backupToRead(const std::string& path) {
    std::error_code ec;
    if (!fs::is_directory(path, ec)) return path;
    std::string newest;
    for (const auto& entry : fs::directory_iterator(path, ec))
        if (entry.path().extension() == kSuffix) newest = std::max(newest, entry.path().string());
    if (newest.empty()) return client::pathError(Code::NotFound, fmt::format("{} has no file *{}", path, kSuffix));
    return newest;
}

} // namespace skua::admin
