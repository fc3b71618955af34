#include "raft/process/data_dir.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/base/folder_format.h"
#include "core/base/random.h"
#include "core/base/version.h"

namespace skua::raft {

namespace {

Error problem(const std::string& path, const std::string& what) { return Error(Code::Io, path + ": " + what); }

// What a metadata process keeps in its folder.
const std::set<std::string> kOurs = {"FORMAT",  "FORMAT.new", "LOCK",    "MEND", "log",     "rows",   "log.newest",
                                     "reserve", "lost+found", "suspect", "map",  "map.new", "REBUILD"};

// The first line of FORMAT is the checksum of all others. It is a comment, because earlier releases keep unknown keys when they
// change the file, but no comments.
constexpr std::string_view kSumLine = "# sum = ";

std::string withSum(std::string_view lines) {
    return std::string(kSumLine) + toHex(XXH3_64bits(lines.data(), lines.size())) + "\n" + std::string(lines);
}

// Whether the file has a checksum. Corrupt: it has a wrong one.
Result<bool> checkSum(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    const std::string text(std::istreambuf_iterator<char>(file), {});
    if (!text.starts_with(kSumLine)) return false;
    if (text == withSum(text.substr(text.find('\n') + 1))) return true;
    Error damaged(Code::Corrupt);
    damaged.detail = path +
                     " does not match its checksum; nothing was changed. Put back a copy of the file, or move the whole folder "
                     "away if other servers have its groups. If you have edited the file, remove its first line";
    return damaged;
}

Result<> writeFormat(const std::string& folder, const Config& format) {
    return durable::writeFile(folder + "/FORMAT", withSum(format.text()));
}

// A server makes its rows before its log. With new, empty rows it would forget all that was cut from the log.
Result<> checkRowsAreThere(const std::string& folder) {
    std::error_code ec;
    const bool cut = !std::filesystem::is_empty(folder + "/log", ec) && !ec &&
                     !std::filesystem::exists(folder + "/log/segment-000000000001", ec);
    if (!cut || std::filesystem::exists(folder + "/rows/CURRENT", ec)) return Ok{};
    Error lost(Code::Corrupt);
    lost.detail = folder +
                  "/rows/CURRENT is missing, and the log has only the latest changes; nothing was changed. Put the rows back, or "
                  "move the whole folder away if other servers have its groups";
    return lost;
}

} // namespace

Result<DataDir> DataDir::open(const std::string& path, const std::string& kind, const std::string& name, ClusterId cluster) {
    const std::string format_path = path + "/FORMAT";
    // First, so that a folder of a later release stays exactly as it is.
    if (std::filesystem::exists(format_path)) {
        TRY(const Config there, Config::load(format_path));
        TRY_OK(folderFormat(path, there.stored("format")));
        TRY_OK(checkSum(format_path));
    }
    TRY_OK(durable::makeFolders(path));
    const std::string lock_path = path + "/LOCK";
    const int lock = ::open(lock_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (lock < 0) return problem(lock_path, std::strerror(errno));
    DataDir dir(path, lock);
    struct stat folder{};
    if (::stat(path.c_str(), &folder) != 0) return problem(path, std::strerror(errno));
    dir.folder_ = {folder.st_dev, folder.st_ino};
    if (flock(lock, LOCK_EX | LOCK_NB) != 0) {
        char pid[32] = {};
        (void)!pread(lock, pid, sizeof pid - 1, 0);
        return Error(Code::Busy, path + " is in use by process " + std::string(pid).substr(0, std::string(pid).find('\n')));
    }
    const std::string pid = std::to_string(getpid()) + "\n";
    // Over what is there: on a full disk a new block cannot be had.
    if (pwrite(lock, pid.data(), pid.size(), 0) < 0 || ftruncate(lock, static_cast<off_t>(pid.size())) != 0)
        return problem(lock_path, std::strerror(errno));

    if (!std::filesystem::exists(format_path)) {
        if (std::filesystem::exists(path + "/log") || std::filesystem::exists(path + "/rows"))
            return problem(path, "the folder has data, but its file FORMAT is missing; restore that file, or use another folder");
        u64 log = 0;
        while (log == 0) log = randomFromKernel();
        Config fresh;
        fresh.set("kind", kind);
        fresh.set("format", std::to_string(kOldestLevel)); // raiseFormat() follows, if the cluster's level is higher
        fresh.set("cluster", toHex(cluster.value));
        fresh.set("name", name);
        fresh.set("log", toHex(log));
        TRY_OK(writeFormat(path, fresh));
    }
    TRY(const Config format, Config::load(format_path));
    auto same = [&](const char* key, const std::string& want) -> Result<> {
        const std::string have = format.stored(key);
        if (have == want) return Ok{};
        return Error(Code::Invalid, path + " has " + key + " " + have + ", but this server needs " + want);
    };
    TRY_OK(same("kind", kind));
    TRY(dir.format_, folderFormat(path, format.stored("format")));
    TRY_OK(same("cluster", toHex(cluster.value)));
    TRY_OK(same("name", name));
    TRY(dir.log_, fromHex(format.stored("log")));
    TRY_OK(checkRowsAreThere(path));
    dir.heir_ = format.stored("heir");
    dir.hold_.held = format.stored("hold") == "yes";
    if (const auto said = fromHex(format.stored("hold_said"))) dir.hold_.said = Wall{*said};
    durable::makeFolderPrivate(path, kOurs);
    return dir;
}

Result<> DataDir::change(const std::function<void(Config&)>& edit) {
    const std::lock_guard alone(*changing_);
    TRY_OK(checkSum(path_ + "/FORMAT"));
    TRY(Config format, Config::load(path_ + "/FORMAT"));
    edit(format);
    return writeFormat(path_, format);
}

Result<> DataDir::addChecksum() {
    TRY(const bool has_one, checkSum(path_ + "/FORMAT"));
    if (has_one) return Ok{};
    return change([](Config&) {});
}

Result<> DataDir::raiseFormat(u32 level) {
    if (level <= format_) return Ok{};
    TRY_OK(folderFormat(path_, std::to_string(level)));
    TRY_OK(change([&](Config& format) { format.set("format", std::to_string(level)); }));
    format_ = level;
    return Ok{};
}

// Release 2 keeps lines that it does not know.
Result<> DataDir::setHold(const registry::Hold& hold) {
    TRY_OK(change([&](Config& format) {
        format.set("hold", hold.held ? "yes" : "no");
        format.set("hold_said", toHex(hold.said.value));
    }));
    hold_ = hold;
    return Ok{};
}

Result<> DataDir::giveUp(const std::vector<std::string>& registry) {
    u64 fresh = 0;
    while (fresh == 0) fresh = randomFromKernel();
    std::string heir;
    for (const std::string& address : registry) heir += (heir.empty() ? "" : ", ") + address;
    if (heir.empty()) heir = "yes";
    // The new id first: emptied under the old one, it would forget what it promised under that.
    TRY_OK(change([&](Config& format) {
        if (format.stored("aside").empty()) format.set("aside", format.stored("log"));
        format.set("log", toHex(fresh));
        format.set("heir", heir);
    }));
    log_ = fresh;
    heir_ = heir;
    return Ok{};
}

Result<> DataDir::setAside() {
    TRY(Config format, Config::load(path_ + "/FORMAT"));
    if (format.stored("aside").empty()) return Ok{};
    std::error_code ec;
    const std::string aside = asidePath();
    TRY_OK(durable::makeFolders(aside));
    for (const char* name : {"log", "rows"}) {
        const std::string from = path_ + "/" + name, to = aside + "/" + name;
        if (!std::filesystem::exists(from)) continue; // moved before a crash, or never made
        std::filesystem::remove_all(to, ec);
        TRY_OK(durable::rename(from, to));
    }
    Config old = format;
    old.set("log", format.stored("aside"));
    old.set("aside", "");
    TRY_OK(writeFormat(aside, old)); // so that a human may put all of it back
    format.set("aside", "");
    return writeFormat(path_, format);
}

Result<> DataDir::mendLog(bool due) {
    const std::string mark = path_ + "/MEND";
    if (due) return durable::writeFile(mark, "the next start goes on with what is left of the log\n");
    return durable::remove(mark);
}
bool DataDir::logIsToBeMended() const { return std::filesystem::exists(path_ + "/MEND"); }

std::string DataDir::lost() const {
    struct stat there;
    const bool found = ::stat(path_.c_str(), &there) == 0;
    if (!found && errno != ENOENT && errno != ENOTDIR) return {}; // other calls will say what is wrong with the disk
    if (!found) return "the folder was removed or moved";
    if (folder_ != std::pair(there.st_dev, there.st_ino)) return "another folder is in its place";
    for (const std::string& part : {logPath(), rowsPath()})
        if (::access(part.c_str(), F_OK) != 0 && errno == ENOENT) return part + " was removed";
    // The lock is held on a file that is open; another process may have made another one under its name.
    struct stat held;
    const std::string lock = path_ + "/LOCK";
    if (::stat(lock.c_str(), &there) != 0) lockAgain(lock);
    else if (::fstat(lock_, &held) == 0 && (held.st_ino != there.st_ino || held.st_dev != there.st_dev))
        return lock + " was replaced, so another process may use this folder";
    return {};
}

// Somebody took it for a stale file and removed it.
void DataDir::lockAgain(const std::string& path) const {
    const int fresh = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fresh < 0) return; // asked again soon
    const std::string pid = std::to_string(getpid()) + "\n";
    if (flock(fresh, LOCK_EX | LOCK_NB) == 0 && pwrite(fresh, pid.data(), pid.size(), 0) > 0)
        (void)::dup3(fresh, lock_, O_CLOEXEC);
    ::close(fresh);
}

DataDir::~DataDir() {
    if (lock_ >= 0) ::close(lock_);
}

} // namespace skua::raft
