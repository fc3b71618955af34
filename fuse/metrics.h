// Metrics: what the kernel asked of a mount and how it was answered, for those who watch the mount
// (core/net/monitoring/monitor.h).
//
// One thread, that of the mount.
#pragma once

#include <array>
#include <map>
#include <string>
#include "core/net/monitoring/monitor.h"

namespace skua::fuse {

class Mount;
class Session;
class Waiting;

// "read"; an operation without a name: "op50".
std::string operationName(u32 opcode);

class Metrics {
public:
    // `error`: an errno, 0 if there was none. `bytes`: that a read gave or a write took.
    void answered(u32 opcode, u64 ns, int error, u64 bytes);
    void addTo(std::vector<net::Sample>& samples) const;

private:
    static constexpr std::array<double, 6> kLimits = {0.0001, 0.001, 0.01, 0.1, 1, 10}; // seconds
    struct Operation {
        std::array<u64, kLimits.size() + 1> within{}; // the last: longer than all limits
        u64 ns = 0;
    };
    std::map<u32, Operation> operations_; // by opcode
    std::map<int, u64> errors_;           // by errno
    u64 read_ = 0, written_ = 0;
};

net::Observed observed(const Session& session, Mount& mount, const Waiting& waiting);

} // namespace skua::fuse
