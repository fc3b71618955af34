#include "client/mounts/remount.h"

#include <sys/mount.h>
#include <cerrno>
#include <cstring>
#include "client/mounts/mount_table.h"
#include "core/base/text_file.h"
#include "core/base/values.h"

namespace skua::client {

namespace {

constexpr std::size_t kLongestOptionShown = 60;
constexpr unsigned long kNoSymlinks = 256; // MS_NOSYMFOLLOW, which <sys/mount.h> has only since glibc 2.34

constexpr unsigned long kAccessTimes = MS_NOATIME | MS_RELATIME | MS_STRICTATIME;
constexpr unsigned long kBeyondLibfuse = kNoSymlinks | MS_NODIRATIME | MS_STRICTATIME | MS_LAZYTIME;

struct KernelOption {
    const char *on, *off;
    unsigned long flag;
};
constexpr KernelOption kKernelOptions[] = {
    {"ro", "rw", MS_RDONLY},
    {"nosuid", "suid", MS_NOSUID},
    {"nodev", "dev", MS_NODEV},
    {"noexec", "exec", MS_NOEXEC},
    {"sync", "async", MS_SYNCHRONOUS},
    {"dirsync", "nodirsync", MS_DIRSYNC},
    {"nosymfollow", "symfollow", kNoSymlinks},
    {"noatime", "atime", MS_NOATIME},
    {"relatime", "norelatime", MS_RELATIME},
    {"strictatime", "nostrictatime", MS_STRICTATIME},
    {"nodiratime", "diratime", MS_NODIRATIME},
    {"lazytime", "nolazytime", MS_LAZYTIME},
};

// 0, or the errno.
int setMountFlags(const std::string& point, unsigned long flags) {
    if (!(flags & kAccessTimes)) flags |= MS_RELATIME; // otherwise the kernel would keep noatime
    return ::mount("skua", point.c_str(), "fuse.skua", MS_REMOUNT | flags, nullptr) == 0 ? 0 : errno;
}

} // namespace

Result<bool> MountWord::switchedOn() const { return value ? parseSwitch(*value) : Result<bool>(true); }

Error MountWord::refused(const Error& why) const {
    const std::string typed = name + (value ? "=" + *value : "");
    return Error(Code::Invalid, "-o " + typed.substr(0, kLongestOptionShown) + ": " + why.detail);
}

std::vector<MountWord> mountWords(const std::vector<std::string>& lists) {
    std::vector<MountWord> words;
    for (const std::string_view list : lists)
        for (std::size_t begin = 0, end = 0; begin < list.size(); begin = end + 1) {
            bool in_quotes = false;
            for (end = begin; end < list.size() && (in_quotes || list[end] != ','); end++) in_quotes ^= list[end] == '"';
            const std::string_view one = trimmed(list.substr(begin, end - begin));
            const auto equals = one.find('=');
            if (one.empty()) continue;
            words.push_back({std::string(one.substr(0, equals)), std::nullopt});
            if (equals != one.npos) words.back().value = std::string(one.substr(equals + 1));
        }
    return words;
}

std::vector<std::string> kernelOptionNames() {
    std::vector<std::string> names;
    for (const KernelOption& known : kKernelOptions) names.insert(names.end(), {known.on, known.off});
    return names;
}

Result<unsigned long> kernelFlags(unsigned long flags, const std::vector<std::string>& lists) {
    for (const MountWord& word : mountWords(lists))
        for (const KernelOption& known : kKernelOptions) {
            if (word.name != known.on && word.name != known.off) continue;
            const auto meant = word.switchedOn();
            if (!meant) return word.refused(meant.error());
            if (*meant != (word.name == known.on)) flags &= ~known.flag;
            else flags = (known.flag & kAccessTimes ? flags & ~kAccessTimes : flags) | known.flag;
        }
    return flags;
}

std::optional<KernelMount> mountedAt(const std::string& point) {
    const MountLine line = mountLineOf(point);
    if (line.type.empty()) return std::nullopt;
    const auto own = kernelFlags(0, {line.options}), shared = kernelFlags(0, {line.shared_options});
    KernelMount found{line.device, (own ? *own : 0) | (shared ? *shared : 0)};
    if (!(found.flags & kAccessTimes)) found.flags |= MS_STRICTATIME; // the kernel has no word for it
    return found;
}

Result<> remount(const std::string& point, const std::vector<std::string>& words) {
    const auto there = mountedAt(point);
    if (!there) return Error(Code::NotFound, point + " is not mounted, so it cannot be remounted");
    TRY(const unsigned long flags, kernelFlags(there->flags, words));
    if ((flags ^ there->flags) & MS_DIRSYNC)
        return Error(Code::Invalid,
                     "-o dirsync: Linux cannot change this by a remount; unmount " + point + " and mount it again");
    const int error = setMountFlags(point, flags);
    if (error == 0) return Ok{};
    std::string text = point + " could not be remounted: " + std::strerror(error);
    if (error == EBUSY) text += "; a program has a file open for writing, and `fuser -vm " + point + "` names it";
    if (error == EPERM) text += "; only root may do that";
    return Error(Code::Io, text);
}

Result<> completeMount(const std::string& point, unsigned long flags) {
    const int error = flags & kBeyondLibfuse ? setMountFlags(point, flags) : 0;
    // The driver always stores access times later, so lazytime holds without its flag.
    const unsigned long missing = error == 0 ? 0 : flags & kBeyondLibfuse & ~static_cast<unsigned long>(MS_LAZYTIME);
    if (missing == 0) return Ok{};
    std::string names;
    for (const KernelOption& known : kKernelOptions)
        if (missing & known.flag) names += (names.empty() ? "" : ",") + std::string(known.on);
    return Error(Code::Io,
                 "-o " + names + " could not be set: " + std::strerror(error) + (error == EPERM ? "; only root may set it" : ""));
}

} // namespace skua::client
