#include "blocks/store/disk.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <xxhash.h>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <map>
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/base/folder_format.h"
#include "core/base/random.h"
#include "core/base/text.h"
#include "core/base/version.h"
#include "core/data/rows.h"

namespace skua::blocks {
namespace {

constexpr const char* kKind = "skua-blocks";

Error failed(const std::string& what, int error) { return Error(fromErrno(error), what + ": " + std::strerror(error)); }

std::string textOf(const DiskFormat& f) {
    std::string text = std::string("kind = ") + kKind + "\nversion = " + std::to_string(f.version) +
                       "\ncluster = " + toHex(f.cluster.value) + "\nuuid = " + toHex(f.uuid) +
                       "\nservice = " + std::to_string(f.service.value) +
                       "\nincarnation = " + std::to_string(f.incarnation.value) + "\ncapacity = " + std::to_string(f.capacity) +
                       "\nsegment = " + std::to_string(f.segment) + "\n";
    return text + sumLine(text);
}

std::map<std::string, std::string> valuesOf(const std::string& text) {
    std::map<std::string, std::string> out;
    for (const std::string_view line : splitAt(text, '\n'))
        if (const auto mid = line.find(" = "); mid != line.npos) out[std::string(line.substr(0, mid))] = line.substr(mid + 3);
    return out;
}

template <class T>
bool number(const std::string& text, T& to) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), to);
    return error == std::errc{} && end == text.data() + text.size() && !text.empty();
}

Result<DiskFormat> parse(const std::string& dir, const std::string& text) {
    const std::string path = dir + "/FORMAT";
    auto values = valuesOf(text);
    if (values["kind"] != kKind) return Error(Code::Invalid, path + " is of a \"" + values["kind"] + "\", not of a " + kKind);
    DiskFormat f;
    TRY(f.version, folderFormat(dir, values["version"]));
    if (contradictsItsSum(text)) return Error(Code::Corrupt, path + " is damaged: its lines do not match its sum");
    const auto cluster = fromHex(values["cluster"]), uuid = fromHex(values["uuid"]);
    if (!cluster || !uuid || !number(values["service"], f.service.value) || !number(values["incarnation"], f.incarnation.value) ||
        !number(values["capacity"], f.capacity) || !number(values["segment"], f.segment) || f.segment < 2 * kMaxBlock / 2 ||
        f.segment > 1ull << 32)
        return Error(Code::Corrupt, path + " is damaged: it does not describe a disk");
    f.cluster = {*cluster};
    f.uuid = *uuid;
    return f;
}

Result<std::string> readFile(const std::string& path) {
    const OwnedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.isOpen()) return failed(path, errno);
    std::string text(4096, '\0');
    const ssize_t n = ::pread(file.get(), text.data(), text.size(), 0);
    if (n < 0) return failed(path, errno);
    return text.substr(0, static_cast<std::size_t>(n));
}

Result<DiskFormat> formatOf(const std::string& dir) {
    const auto text = readFile(dir + "/FORMAT");
    if (text.code() == Code::NotFound)
        return Error(Code::NotFound, dir +
                                         " is not a disk of a cluster, because it has no file FORMAT. Is the disk mounted? To "
                                         "prepare a new one: skua-blocks format " +
                                         dir);
    TRY_OK(text);
    return parse(dir, *text);
}

std::string holderOf(int fd) {
    // The lock file holds its owner's pid, for people.
    char text[32] = {};
    const ssize_t n = ::pread(fd, text, sizeof text - 1, 0);
    return n > 0 ? std::string(", pid ") + text : "";
}

// DIR/LOCK: FORMAT itself is replaced when it changes, so it cannot be what is locked.
Result<OwnedFd> lockFolder(const std::string& dir) {
    const std::string path = dir + "/LOCK";
    OwnedFd lock(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!lock.isOpen()) return failed(path, errno);
    if (::flock(lock.get(), LOCK_EX | LOCK_NB) < 0)
        return Error(Code::Busy, dir + " is in use by another process" + holderOf(lock.get()));
    const std::string pid = std::to_string(::getpid());
    if (::ftruncate(lock.get(), 0) < 0 || ::pwrite(lock.get(), pid.data(), pid.size(), 0) < 0) return failed(path, errno);
    return lock;
}

} // namespace

std::string sumLine(std::string_view text) { return "sum = " + toHex(XXH3_64bits(text.data(), text.size())) + "\n"; }

bool contradictsItsSum(std::string_view text) {
    const std::size_t end = text.find("sum = ");
    return end != text.npos && text.substr(end) != sumLine(text.substr(0, end));
}

u64 segmentBytesFor(u64 capacity) {
    if (capacity >= 32ull << 30) return 257u << 20; // 64 slots of 4 MiB and their sums
    if (capacity >= 1ull << 30) return (64u << 20) + (512u << 10);
    return 17u << 20; // one largest block and its sums
}

Result<> Disk::format(const std::string& dir, ClusterId cluster, u64 capacity) {
    TRY_OK(durable::makeFolders(dir));
    std::error_code error;
    const std::string path = dir + "/FORMAT";
    if (std::filesystem::exists(path, error)) {
        TRY(const std::string text, readFile(path));
        auto values = valuesOf(text);
        return Error(Code::Exists, dir + " has been formatted already: kind " + values["kind"] + ", cluster " +
                                       values["cluster"] + ", service " + values["service"]);
    }
    for (const auto& entry : std::filesystem::directory_iterator(dir, error)) {
        const std::string name = entry.path().filename();
        if (name != "lost+found" && name != "LOCK" && name != "FORMAT.new")
            return Error(Code::NotEmpty, dir + " is not empty (it has " + name + "); use an empty folder");
    }
    if (error) return Error(fromErrno(error.value()), dir + ": " + error.message());
    struct statvfs space{};
    if (::statvfs(dir.c_str(), &space) < 0) return failed(dir, errno);
    const u64 all = static_cast<u64>(space.f_blocks) * space.f_frsize;
    if (capacity == 0) capacity = all;
    if (capacity > all)
        return Error(Code::Invalid, dir + ": a capacity of " + std::to_string(capacity) +
                                        " bytes is more than the file system has, " + std::to_string(all) + " bytes");
    if (capacity < kLeastCapacity)
        return Error(Code::Invalid,
                     dir + ": a capacity of " + std::to_string(capacity) + " bytes is too small; at least 128 MiB");
    DiskFormat f;
    f.cluster = cluster;
    do { f.uuid = randomFromKernel(); } while (f.uuid == 0);
    f.capacity = capacity;
    f.segment = segmentBytesFor(capacity);
    TRY(const OwnedFd lock, lockFolder(dir));
    return durable::writeFile(path, textOf(f));
}

Result<Disk> Disk::openAny(const std::string& dir) {
    TRY_OK(formatOf(dir)); // before the lock's file is made: what is not ours stays as it is
    TRY(OwnedFd lock, lockFolder(dir));
    TRY(const DiskFormat format, formatOf(dir)); // who held the lock just now may have changed it
    return Disk(dir, format, std::move(lock));
}

Result<Disk> Disk::open(const std::string& dir, ClusterId cluster) {
    const auto ours = [&](const DiskFormat& format) -> Result<> {
        if (format.cluster == cluster) return Ok{};
        return Error(Code::Invalid,
                     dir + " belongs to cluster " + toHex(format.cluster.value) + ", not to " + toHex(cluster.value));
    };
    TRY(const DiskFormat found, formatOf(dir));
    TRY_OK(ours(found)); // before the lock is taken, which the disk's own server may need
    TRY(Disk disk, openAny(dir));
    TRY_OK(ours(disk.info()));
    return disk;
}

Result<> Disk::write(const DiskFormat& f) const {
    TRY_OK(folderFormat(dir_, std::to_string(f.version))); // this release must be able to open the disk again
    return durable::writeFile(dir_ + "/FORMAT", textOf(f));
}

} // namespace skua::blocks
