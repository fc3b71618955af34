#include "shard/snapshots/pauses.h"

#include "shard/snapshots/history.h"

namespace skua::shard::snapshots {

bool Pauses::isPaused(InodeId volume, Age now) const {
    const auto pause = pauses_.find(volume);
    return pause != pauses_.end() && now < pause->second.until;
}

bool Pauses::touchesPausedVolume(const Reading& r, const Request& request) const {
    if (std::holds_alternative<Step>(request)) return false; // The coordinator holds back the volume's transactions.
    if (const auto* batch = std::get_if<CommitBatch>(&request)) {
        const auto session = LeaseSessions::get(r.rows, {batch->session});
        return session && isPaused(session->volume, r.now.age);
    }
    bool paused = false;
    const auto look = [&](InodeId inode) {
        const auto row = Inodes::get(r.rows, {inode});
        paused = paused || (row && isPaused(row->volume, r.now.age));
    };
    // A shard that has cut already may remove a name whose inode this one has not cut yet.
    if (const auto* deliver = std::get_if<Deliver>(&request)) look(std::get<CountLinks>(deliver->message).inode);
    else std::visit([&](const auto& op) { eachInodeOf(op, look); }, request);
    return paused;
}

Result<> Pauses::admit(const Reading& r, const Request& request) {
    if (const auto* freeze = std::get_if<Freeze>(&request)) {
        const bool fresh = freeze->snapshot > historyOf(r.rows, freeze->volume).attempt && !r.rows.failed();
        if (fresh && pauses_[freeze->volume].snapshot < freeze->snapshot)
            pauses_[freeze->volume] = {freeze->snapshot, {r.now.age.value + kLongestPause}};
    } else if (const auto* cut = std::get_if<Cut>(&request)) {
        const bool lasts = isPaused(cut->volume, r.now.age) && pauses_[cut->volume].snapshot == cut->snapshot;
        if (!lasts && !Snapshots::has(r.rows, {cut->volume, cut->snapshot}))
            return Error(Code::Expired, "a shard has ended its pause too early, or has got another leader");
    } else if (!pauses_.empty() && touchesPausedVolume(r, request)) {
        return Error(Code::Busy, "a snapshot of this volume is being taken");
    }
    return Ok{};
}

void Pauses::applied(const Request& request) {
    const auto end = [this](const auto* op) {
        const auto pause = op ? pauses_.find(op->volume) : pauses_.end();
        if (pause != pauses_.end() && pause->second.snapshot <= op->snapshot) pauses_.erase(pause);
    };
    end(std::get_if<Cut>(&request));
    end(std::get_if<DropSnapshot>(&request));
}

} // namespace skua::shard::snapshots
