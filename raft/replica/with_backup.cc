#include "raft/replica/with_backup.h"

#include "core/base/probe.h"
#include "core/net/security/rights.h"
#include "core/wire/level.h"

namespace skua::raft {

namespace {

const Error kRestoring(
    Code::Unavailable,
    "a backup is being restored here, and not all of it is there yet: run `skua admin restore` again if it has ended");

constexpr const char* kUnconfirmed =
    "the metadata was restored from a backup, and no block is erased until an administrator runs `skua admin restore --confirm`";

bool isMachines(std::string_view key) { return !key.empty() && key[0] >= kFirstMachineRow; }

Result<backup::GetLastBackup::Reply> lastBackup(const store::Reader& rows, Time now) {
    TRY_OK(levelAllows(now, levelFor(Feature::kBackupAge)));
    const auto last = LastBackup::get(rows, {});
    if (!last) return backup::GetLastBackup::Reply{};
    return backup::GetLastBackup::Reply{last->taken, (now.wall.value - std::min(now.wall, last->taken).value) / kSecond};
}

} // namespace

Age leastAge(std::string_view body) {
    backup::Request request;
    if (body.empty() || static_cast<u8>(body[0]) != backup::FinishRestore::kTag || !wire::decode(body, request)) return {};
    return std::get<backup::FinishRestore>(request).age;
}

// While changes are held, what the machine proposes waits. It may be late, as all that goes through a log.
class BackedUp::Gate final : public Leader {
public:
    Gate(BackedUp& machine, Time now, Leader& leader) : machine_(machine), now_(now), leader_(leader) {}
    void propose(std::string body) override { proposeAt({}, std::move(body)); }
    void proposeAt(Wall wall, std::string body) override {
        if (machine_.holds(now_) || !machine_.kept_.empty()) machine_.kept_.emplace_back(wall, std::move(body)); // in their order
        else leader_.proposeAt(wall, std::move(body));
    }
    void call(GroupId to, std::string body, u64 token) override { leader_.call(to, std::move(body), token); }
    void tellHost(std::string address, std::string body, u64 token) override {
        leader_.tellHost(std::move(address), std::move(body), token);
    }
    Random& random() override { return leader_.random(); }
    void trouble(const std::string& what, std::string text) override { leader_.trouble(what, std::move(text)); }

private:
    BackedUp& machine_;
    const Time now_;
    Leader& leader_;
};

StateMachine::Class BackedUp::classify(std::string_view body) const {
    if (!ours(body)) return machine_->classify(body);
    const bool query = net::isOneOf<backup::TakeRows, backup::ReadRows, backup::GetRestored, backup::GetLastBackup>(body);
    backup::Request request;
    return query || !wire::decode(body, request) ? Class::kQuery : Class::kCommand;
}

bool BackedUp::clientsMayAsk(std::string_view body) const {
    return ours(body) ? net::isOneOf<backup::GetLastBackup>(body) : machine_->clientsMayAsk(body);
}

bool BackedUp::background(std::string_view body) const {
    return ours(body) ? static_cast<u8>(body[0]) == backup::ReadRows::kTag : machine_->background(body);
}

// --- changes -------------------------------------------------------------------------------------------------

Result<> BackedUp::admit(const store::Reader& rows, Time now, const Command& c) {
    if (ours(c.body)) {
        backup::Request request;
        if (!wire::decode(c.body, request)) return Error(Code::Invalid, "the request does not decode");
        if (!c.server) return Error(Code::NotPermitted, "a backup needs the cluster's key");
        return admitOurs(rows, now, request);
    }
    if (restoring_) return kRestoring;
    if (holds(now)) {
        PROBE("a change waits while the rows of a backup are taken");
        return Error(Code::Busy, "a backup is being taken");
    }
    return machine_->admit(rows, now, c);
}

Result<> BackedUp::admitOurs(const store::Reader& rows, Time now, const backup::Request& request) {
    TRY_OK(levelAllows(now, wire::levelOf(request)));
    if (const auto* hold = std::get_if<backup::HoldChanges>(&request)) {
        if (restoring_) return kRestoring;
        if (holds(now) && hold_.backup != hold->backup) return Error(Code::Busy, "another backup is being taken");
        if (hold_.backup != hold->backup) hold_ = {hold->backup, Age{now.age.value + backup::kHoldNs}};
        if (!holds(now)) return Error(Code::Expired, "the backup took too long here");
    } else if (std::holds_alternative<backup::RestoreRows>(request)) {
        if (!role_.unused) return Error(Code::Invalid, "this group takes no rows");
        if (!restoring_ && !role_.unused(rows) && !Restored::has(rows, {}))
            return Error(Code::Exists,
                         "there are files or directories already: a backup is restored into empty metadata servers");
        // What is in the log before the first part is applied before it, and nothing else comes behind it.
        restoring_ = restoring_ || !Restored::has(rows, {});
    }
    return Ok{};
}

void BackedUp::apply(store::Transaction& t, Time now, const Command& c, Outcome& out) {
    if (!ours(c.body)) return machine_->apply(t, now, c, out);
    backup::Request request;
    Result<> done = Error(Code::Invalid, "the request does not decode");
    if (!c.server) done = Error(Code::NotPermitted, "a backup needs the cluster's key");
    else if (wire::decode(c.body, request)) {
        if (std::holds_alternative<backup::HoldChanges>(request)) done = Ok{};
        else if (const auto* rows = std::get_if<backup::RestoreRows>(&request)) {
            done = restore(t, *rows);
            if (leading_) restoring_ = Restoring::has(t, {}); // not if it was refused
        } else if (const auto* finish = std::get_if<backup::FinishRestore>(&request)) done = this->finish(t, *finish);
        else if (const auto* disks = std::get_if<backup::RestoreDisks>(&request)) {
            if (role_.disks) done = role_.disks(t, *disks);
        } else if (const auto* note = std::get_if<backup::NoteBackup>(&request)) {
            done = Ok{};
            LastBackup::put(t, {}, {note->taken});
        } else if (std::holds_alternative<backup::ConfirmRestore>(request)) {
            done = Ok{};
            if (now.has(Feature::kBackupAge) && Restored::has(t, {})) Confirmed::put(t, {}, {now.age});
            Restored::erase(t, {});
            unconfirmed_ = false;
        }
    }
    out.answer = done ? Answer{{}, wire::encode(Done{})} : Answer{done.error(), {}};
}

// Parts come in order, and may come again. Those of a restore that was interrupted are there still.
Result<> BackedUp::restore(store::Transaction& t, const backup::RestoreRows& op) {
    if (!role_.unused) return Error(Code::Invalid, "this group takes no rows");
    if (const auto restored = Restored::get(t, {})) {
        if (restored->backup == op.backup) return Ok{}; // all of it is here
        return Error(Code::Exists, "another backup was restored here already");
    }
    auto row = Restoring::get(t, {});
    if (!row) {
        if (!role_.unused(t)) return Error(Code::Exists, "there are files or directories already");
        row.emplace(RestoringRow{op.backup, 0});
        std::vector<std::string> old; // few: nobody has used it
        t.scan(std::string(1, kFirstMachineRow), {}, [&](std::string_view key, std::string_view) {
            if (key != role_.constant) old.emplace_back(key);
            return true;
        });
        for (const std::string& key : old) t.erase(key);
    }
    if (row->backup != op.backup)
        return Error(Code::Exists, "parts of another backup are here: go on with that one, or begin with empty metadata servers");
    if (op.part < row->parts) return Ok{};
    if (op.part > row->parts) return Error(Code::Invalid, "a part of the backup is missing before this one");
    for (const backup::Row& one : op.rows) {
        if (!isMachines(one.key.value)) return Error(Code::Invalid, "a backup has no such rows");
        if (one.key.value != role_.constant) t.put(one.key.value, one.value.value);
    }
    row->parts++;
    Restoring::put(t, {}, *row);
    return Ok{};
}

Result<> BackedUp::finish(store::Transaction& t, const backup::FinishRestore& op) {
    if (const auto restored = Restored::get(t, {}); restored && restored->backup == op.backup) return Ok{};
    const auto row = Restoring::get(t, {});
    if (!row || row->backup != op.backup || row->parts != op.parts)
        return Error(Code::Invalid, "not all parts of the backup are here");
    role_.raise(t, op.seconds);
    Restoring::erase(t, {});
    Restored::put(t, {}, {op.backup, op.taken});
    machine_ = role_.make(); // it may remember rows of before
    begins_ = leading_;
    return Ok{};
}

// --- reads ---------------------------------------------------------------------------------------------------

std::optional<Answer> BackedUp::query(const store::Reader& rows, Time now, const Command& c, bool last) {
    if (!ours(c.body)) {
        if (restoring_) return Answer{kRestoring, {}};
        return machine_->query(rows, now, c, last);
    }
    backup::Request request;
    if (!wire::decode(c.body, request)) return Answer{Error(Code::Invalid, "the request does not decode"), {}};
    if (const auto* one = std::get_if<backup::TakeRows>(&request)) return answerOf(take(now, *one));
    if (const auto* one = std::get_if<backup::ReadRows>(&request)) return answerOf(read(rows, now, *one));
    if (std::holds_alternative<backup::GetLastBackup>(request)) return answerOf(lastBackup(rows, now));
    if (!std::holds_alternative<backup::GetRestored>(request)) return Answer{Error(Code::Invalid, "a change is no read"), {}};
    backup::GetRestored::Reply reply;
    const auto row = Restoring::get(rows, {});
    reply.restoring = row ? row->backup : 0;
    reply.confirmed = !Restored::has(rows, {});
    reply.unused = !row && reply.confirmed && role_.unused && role_.unused(rows);
    reply.level = now.level;
    return answerOf(Result<backup::GetRestored::Reply>(reply));
}

// Asked again after an answer that was lost, it gives the rows of the first time. The host answers only if this member still
// leads when the rows are taken: so nobody else has changed any meanwhile.
Result<backup::TakeRows::Reply> BackedUp::take(Time now, const backup::TakeRows& op) {
    if (op.backup != 0 && taken_.backup == op.backup) return taken_.what;
    if (!holds(now) || hold_.backup != op.backup)
        return Error(Code::Expired, "changes are not held any more, or another server leads now");
    auto snapshot = all_ ? all_->snapshot() : nullptr;
    if (!snapshot) return Error(Code::NotSupported, "these rows cannot be taken");
    taken_ = {op.backup, {now.wall, now.age, now.level}, std::move(snapshot), now.age};
    hold_.until = {}; // it has ended
    return taken_.what;
}

Result<backup::ReadRows::Reply> BackedUp::read(const store::Reader& rows, Time now, const backup::ReadRows& op) {
    if (taken_.backup != op.backup || !taken_.rows) return Error(Code::Expired, "the rows of this backup are not here any more");
    taken_.read = now.age;
    backup::ReadRows::Reply reply;
    reply.end = true;
    const std::string prefix(rows.prefix());
    const std::string from = prefix + (op.after.value.empty() ? std::string(1, kFirstMachineRow) : op.after.value + '\0');
    std::size_t bytes = 0;
    taken_.rows->walk(from, wire::afterPrefix(prefix), [&](std::string_view key, std::string_view value) {
        const std::size_t size = key.size() + value.size() + 16;
        if (bytes != 0 && bytes + size > backup::kPartBytes) return reply.end = false;
        bytes += size;
        reply.rows.push_back({{std::string(key.substr(prefix.size()))}, {std::string(value)}});
        return true;
    });
    if (taken_.rows->failed()) {
        rows.fail(); // it is no answer, and the disk is looked at
        return Error(Code::Io, "rows cannot be read");
    }
    return reply; // The rows are kept at the end, too, because the answer may be lost.
}

// --- what only a leader does -----------------------------------------------------------------------------------

Answer BackedUp::tell(const store::Reader& rows, Time now, const Command& c, Leader& leader) {
    if (restoring_) return {kRestoring, {}};
    Gate gate(*this, now, leader);
    return machine_->tell(rows, now, c, gate);
}

void BackedUp::started(const store::Reader& rows, Time now, Leader& leader) {
    leading_ = true;
    restoring_ = Restoring::has(rows, {});
    unconfirmed_ = Restored::has(rows, {});
    begins_ = false;
    Gate gate(*this, now, leader);
    if (!restoring_) machine_->started(rows, now, gate);
}

void BackedUp::stopped() {
    machine_->stopped();
    leading_ = restoring_ = unconfirmed_ = begins_ = false;
    hold_ = {};
    kept_.clear();
    taken_ = {};
}

void BackedUp::lead(const store::Reader& rows, Time now, Leader& leader) {
    if (taken_.rows && now.age.value > taken_.read.value + backup::kUnreadNs) taken_ = {};
    if (holds(now)) return;
    for (auto& [wall, body] : std::exchange(kept_, {})) leader.proposeAt(wall, std::move(body));
    Gate gate(*this, now, leader);
    if (std::exchange(begins_, false)) {
        restoring_ = false;
        unconfirmed_ = true;
        machine_->started(rows, now, gate);
    }
    if (!restoring_) machine_->lead(rows, now, gate);
    if (!role_.speaks) return;
    if (restoring_) leader.trouble("restore", kRestoring.detail);
    else leader.trouble("restore", unconfirmed_ ? kUnconfirmed : "");
}

void BackedUp::heard(const store::Reader& rows, Time now, u64 token, const Result<std::string>& reply, Leader& leader) {
    if (restoring_) return;
    Gate gate(*this, now, leader);
    machine_->heard(rows, now, token, reply, gate);
}

} // namespace skua::raft
