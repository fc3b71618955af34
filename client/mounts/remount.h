// What the kernel keeps of a mount: its flags. `mount -o remount,ro` changes them, and the driver looks at them before it
// writes what no program has asked for (access times). Reads /proc, never the mount: the driver would wait for itself.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "core/base/result.h"

namespace skua::client {

// One option of -o.
struct MountWord {
    std::string name;
    std::optional<std::string> value;

    Result<bool> switchedOn() const;       // `ro` and `ro=yes` are on
    Error refused(const Error& why) const; // "-o ro=maybe: ..."
};
// Splits lists at the commas that are not in double quotes.
std::vector<MountWord> mountWords(const std::vector<std::string>& lists);

// ro, noexec, strictatime, ...
std::vector<std::string> kernelOptionNames();
// `flags` of mount(2), changed as these options in `lists` say. Other options are passed over.
Result<unsigned long> kernelFlags(unsigned long flags, const std::vector<std::string>& lists);

struct KernelMount {
    std::string device;      // "0:52", as in /sys/class/bdi
    unsigned long flags = 0; // MS_RDONLY, MS_NOATIME, ... of mount(2)
};
// The topmost one at `point`, an absolute path; none: nothing is mounted there.
std::optional<KernelMount> mountedAt(const std::string& point);

// Changes the flags that `words` name, each a list with commas as -o gives them, and keeps all others. Options of the driver
// are ignored, because mount(8) repeats those of fstab.
Result<> remount(const std::string& point, const std::vector<std::string>& words);
// libfuse cannot set all flags, so this sets the others of a new mount. An Error names those that only root may set.
Result<> completeMount(const std::string& point, unsigned long flags);

} // namespace skua::client
