// Tells a client when its named key ends. Servers refuse the key from then on, and a mount loses what it has not committed.
#pragma once

#include "client/process.h"

namespace skua::client {

inline constexpr u64 kKeyWarningNs = 7 * kDay; // before the end; tools/monitoring/alerts.yml has the same time

struct KeyEnd {
    std::string name;
    Wall at;
    bool rotated = false; // only this version ends, and the key has a newer one

    bool soon(Wall now) const { return at.value <= now.value + kKeyWarningNs; }
    // A sentence that says when, and what to do.
    std::string text(Wall now) const;
};
// Of this version of the key. None: it works without an end, or has ended already.
std::optional<KeyEnd> endOf(const net::KeyRow& key, u32 version);
// Of the client's own key, which has this version. Also none if the registry does not tell, as one of an earlier release.
Task<std::optional<KeyEnd>> askKeyEnd(Client& client, u32 version);

// While it lives, it asks about the process's key every hour, and logs a warning if the key ends soon. It does so more often
// in the last hours. It belongs to the thread of the process, which outlives it.
class KeyWarnings {
public:
    explicit KeyWarnings(Process& process);
    ~KeyWarnings() { ended_->set(); }
    KeyWarnings(const KeyWarnings&) = delete;

private:
    std::shared_ptr<Event> ended_ = std::make_shared<Event>();
};

} // namespace skua::client
