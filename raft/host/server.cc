#include "raft/host/server.h"

#include <fmt/format.h>
#include <algorithm>
#include <set>
#include "core/base/probe.h"
#include "core/cluster/registry_messages.h"
#include "core/net/security/rights.h"

namespace skua::raft {

namespace {
// A turn ends when its answers are large. To learn their size, it runs the queued reads whenever one loop has so many.
constexpr std::size_t kQueuedReads = 16;

// Empties the list, and has the loops do the work of all that were in it.
template <class Worker>
void workOnLoops(GroupLoops& loops, std::vector<Worker*>& list, Moment now, Effects& out) {
    if (list.empty()) return;
    const std::vector<Worker*> due = std::exchange(list, {});
    std::vector<GroupLoops::Work> work;
    for (Worker* one : due) work.push_back(one->work(now));
    loops.spread(work);
    for (Worker* one : due) one->workDone(now, out);
}
} // namespace

Replica* Server::replicaOf(GroupId id) {
    if (Replica* there = find(id)) return there;
    if (groups_.size() >= kMaxGroups) return nullptr;
    auto machine = factory_(id);
    if (!machine) return nullptr;
    return (groups_[id] = std::make_unique<Replica>(id, std::move(machine), shared_)).get();
}

// --- start ------------------------------------------------------------------------------------------------------

void Server::recover(RecordKind kind, GroupId group, std::string_view payload) {
    if (Replica* g = replicaOf(group)) g->log().takeRecord(kind, payload);
}

void Server::setTrouble(GroupId group, std::string why) {
    if (Replica* g = replicaOf(group)) g->log().stop(std::move(why));
}

void Server::setTroubleOfAll(const std::string& why) {
    damaged_ = true;
    discover();
    for (auto& [_, g] : groups_)
        if (g->log().trouble().empty()) g->log().stop(why);
}

bool Server::othersHaveAll() const {
    // A group that has neither rows nor its first entry does not know its members, and nothing of it could be applied.
    const store::Kv& rows = shared_.loops.mainRows();
    const auto dispensable = [&](const auto& g) {
        return g.second->log().voters() > 1 || (g.second->log().voters() == 0 && isEmpty(rows, prefixOf(g.first)));
    };
    return groups_.empty() ? isEmpty(rows, {}) : std::ranges::all_of(groups_, dispensable);
}

std::string Server::firstTrouble() const {
    for (const auto& [_, g] : groups_)
        if (!g->log().trouble().empty()) return g->log().trouble();
    return {};
}

// Groups that have only flushed rows, and nothing in the log any more.
void Server::discover() {
    std::set<GroupId> known;
    const store::Kv& rows = shared_.loops.mainRows();
    const auto note = [&](std::string_view key, std::string_view) {
        GroupId id;
        if (key.size() >= 4 && wire::decodeKey(key.substr(0, 4), id)) known.insert(id);
        return false;
    };
    rows.walk({}, {}, note);
    for (std::string from; !known.empty();) { // hop from group to group
        const std::string after = wire::afterPrefix(prefixOf(*known.rbegin()));
        if (after == from || after.empty()) break;
        from = after;
        rows.walk(from, {}, note);
    }
    rows.forgive(); // each group is read for itself
    for (const GroupId id : known) (void)replicaOf(id);
}

void Server::begin(Moment now, Effects& out, bool mended) {
    discover();
    for (auto& [_, g] : groups_) g->begin(now, mended, out);
    flush(now, out);
}

bool Server::membersDurable() const {
    return std::all_of(groups_.begin(), groups_.end(), [](const auto& g) {
        const Group* group = g.second->group();
        return !group || group->log().configIndex() <= group->durable();
    });
}

// --- requests ---------------------------------------------------------------------------------------------------

void Server::arrive(u64 token, const From& from, std::string_view body, Effects& out) {
    static constexpr const char* kTooMuch = "too many requests are waiting; try again later";
    Replies& replies = shared_.replies;
    Admission& admission = replies.admission();
    if (admission.refuse(from, false, body.size())) return replies.busy(token, {}, kTooMuch, out);
    net::GroupRequest request;
    if (!wire::decode(body, request))
        return replies.give(token, {}, Error(Code::Invalid, "the group request does not decode"), {}, out);
    const Replica* g = find(request.group);
    if (!g) return replies.give(token, {}, Error(Code::Unavailable, "the group is not here, or not formatted yet"), {}, out);
    const StateMachine& machine = g->rows().machine();
    if (!from.server && !request.body.value.empty() && !machine.clientsMayAsk(request.body.value))
        return replies.give(token, {}, net::needsClusterKey(), {}, out);
    if (from.limits) request.client = from.limits->idOf(request.client);
    if (!from.server && from.protocol < kProtocol) g->rows().machine().sawOlderClient(from.protocol);
    // It would get groups whose rows and log it misreads.
    const u32 level = g->rows().level();
    if (request.group == kRegistryGroup && from.protocol < level && net::isOneOf<registry::Register>(request.body.value))
        return replies.give(
            token, {},
            Error(Code::NotSupported,
                  fmt::format("this cluster has level {}, and this server's release knows only level {}: install the "
                              "release that the other servers run",
                              level, from.protocol)),
            {}, out);
    const auto kind = request.body.value.empty() ? StateMachine::Class::kVolatile : machine.classify(request.body.value);
    const bool background = machine.background(request.body.value);
    if (background && admission.refuse(from, true, body.size())) return replies.busy(token, {}, kTooMuch, out);
    Admission::Lane lane = Admission::Lane::kReads;
    if (background) lane = Admission::Lane::kBackground;
    else if (from.server) lane = Admission::Lane::kSteps;
    else if (kind == StateMachine::Class::kCommand) lane = Admission::Lane::kWrites;
    admission.take(token, from, lane, kind == StateMachine::Class::kQuery, std::move(request), body.size());
}

void Server::gone(u64 connection, Effects& out) { shared_.replies.admission().gone(connection, out.lost); }

void Server::lookAtArrived(Moment now, Effects& out) {
    Admission& admission = shared_.replies.admission();
    if (admission.empty()) return;
    admission.beginTurn();
    const std::size_t before = shared_.replies.bytes();
    std::vector<std::size_t> queued(shared_.loops.count()); // reads
    while (auto asked = admission.next(shared_.replies.bytes() - before, shared_.load.hold())) {
        shared_.load.look(asked->lane);
        Replica* g = shared_.loops.several() ? find(asked->request.group) : nullptr;
        const std::size_t had = g ? g->requests().queuedReads() : 0;
        request(now, asked->token, asked->from, std::move(asked->request), out, std::move(asked->also));
        if (!g || g->requests().queuedReads() <= had || ++queued[loopOf(g->id())] < kQueuedReads) continue;
        workOnLoops(shared_.loops, shared_.querying, now, out);
        std::ranges::fill(queued, 0);
    }
    shared_.load.look(Admission::Lane::kSteps);
}

void Server::request(Moment now, u64 token, const From& from, net::GroupRequest&& request, Effects& out, std::vector<u64> also) {
    if (Replica* g = find(request.group)) return g->requests().ask(now, {token, from, std::move(request), std::move(also)}, out);
    const Error not_here(Code::Unavailable, "the group is not here, or not formatted yet");
    shared_.replies.give(token, also, {}, not_here, {}, out);
}

void Server::heard(Moment now, GroupId group, u64 token, const Result<std::string>& answer, Effects& out) {
    if (Replica* g = find(group)) g->leadership().heard(now, token, answer, out);
}

void Server::fetched(Moment now, GroupId group, u64 number, Effects& out) {
    if (Replica* g = find(group)) g->fetched(now, number, out);
    lookAtTouched(now, out);
}

void Server::setTrouble(const std::string& what, std::string text) {
    if (text.empty()) shared_.troubles.erase(what);
    else shared_.troubles[what] = std::move(text);
}

std::vector<std::string> Server::troubles() const {
    std::vector<std::string> all;
    for (const auto& [_, text] : shared_.troubles) all.push_back(text);
    for (const auto& [_, g] : groups_)
        for (const auto& [what, text] : g->leadership().troubles()) all.push_back(text);
    return all;
}

// --- turns --------------------------------------------------------------------------------------------------------

void Server::applyOnLoops(Moment now, Effects& out) {
    while (!shared_.applying.empty()) workOnLoops(shared_.loops, shared_.applying, now, out);
}

void Server::lookAtTouched(Moment now, Effects& out) {
    for (Leadership* one : std::exchange(shared_.touched, {})) one->rowsTouched(now, out);
}

void Server::catchUp(Moment now, Effects& out) {
    for (Replica* g : std::exchange(shared_.behind, {})) g->catchUp(now, out);
    applyOnLoops(now, out);
    lookAtTouched(now, out);
}

void Server::durable(Moment now, u64 write, Effects& out) {
    for (const auto& [id, number] : shared_.log.durable(write))
        if (Replica* g = find(id)) g->durable(now, number, out);
    applyOnLoops(now, out);
    lookAtTouched(now, out);
}

void Server::flush(Moment now, Effects& out, u64 most_writes) {
    if (!shared_.applying.empty()) { // what the frames of this turn have committed
        applyOnLoops(now, out);
        lookAtTouched(now, out);
    }
    lookAtArrived(now, out);
    workOnLoops(shared_.loops, shared_.querying, now, out);
    for (Replica* g : std::exchange(shared_.active, {})) g->endTurn(now, out);
    if (shared_.kept > shared_.options.keep_total_bytes) keepWithinTotal(now, out);
    if (const u64 write = shared_.log.next(most_writes, out.log); write != 0) {
        out.write = write;
        busyAt_ = now.monotonic;
    }
    const auto offer = [this](GroupId group, const Member& to) { return groups_.at(group)->recovery().offerTo(to); };
    shared_.sender.offer(now, shared_.random, offer, shared_.frames);
    shared_.frames.take(shared_.self, now.wall, shared_.low, out.frames);
}

void Server::tick(Moment now, Effects& out) {
    standAt_ = Monotonic{~0ull};
    for (auto& [_, g] : groups_) {
        g->tick(now, out);
        if (g->group() && !g->group()->leads()) standAt_ = std::min(standAt_, g->group()->wakeAt());
    }
    shared_.hosts.tick(now);
    for (auto& [_, g] : groups_) g->lookAtHost(now, out);
    beats_.tick(now.monotonic, beatNs(now.monotonic));
    for (const auto& [group, to] : shared_.sender.giveUp(now.monotonic)) groups_.at(group)->step(now, SnapshotEnded{to}, out);
    const auto self = [this](GroupId group) {
        const Replica* g = find(group);
        return g && g->group() ? g->group()->self() : Member{};
    };
    shared_.receiver.tick(now, self, shared_.frames);
}

// A group that lacks members may be in the middle of a recovery, and every copy of it is then worth keeping.
void Server::freeLeftGroups(Moment now, const registry::ClusterMap& map, Effects& out) {
    for (const registry::GroupRow& row : map.groups) {
        Replica* g = find(row.id);
        if (!g) continue;
        const bool whole = row.formatted && row.members.size() >= map.replicas;
        const Index configuration{whole ? row.configuration : 0};
        g->recovery().freeIfLeft(now, {row.members, row.learners}, configuration, map.local ? kFreeLeftLocalNs : kFreeLeftNs,
                                 out);
    }
}

// Followers that miss their leader stand when their own time has come, not together.
u64 Server::nextTickNs(Monotonic now) const {
    const u64 next = quiet(now) ? toNextMultiple(now, std::max(kTickNs, beatNs(now))) : kTickNs;
    const u64 stand = standAt_ > now ? standAt_.value - now.value : next;
    return std::max(std::min(next, stand), kLeastTickNs);
}

// Each group keeps its newest applied entries for followers that are a little behind; all groups together keep no more than a
// total. Down to three quarters of it, so that this is seldom due. The groups with most are cut first, all to one level. Entries
// that follow a snapshot under way go last, since without them the snapshot was useless.
void Server::keepWithinTotal(Moment now, Effects& out) {
    PROBE("entries leave the memory, for all groups keep too many");
    for (const bool all : {false, true}) {
        if (all && shared_.kept <= shared_.options.keep_total_bytes) return;
        std::vector<std::pair<std::size_t, Replica*>> most;
        for (auto& [_, g] : groups_)
            if (g->group() && g->group()->kept() > 0) most.emplace_back(g->group()->kept(), g.get());
        std::sort(most.begin(), most.end(), [](const auto& a, const auto& b) {
            return a.first != b.first ? a.first > b.first : a.second->id() < b.second->id();
        });
        // With the `n` largest cut to this level, all keep as much as they may.
        const std::size_t aim = shared_.options.keep_total_bytes / 4 * 3;
        std::size_t level = 0, rest = shared_.kept;
        for (std::size_t n = 1; n <= most.size(); n++) {
            rest -= most[n - 1].first;
            level = aim > rest ? (aim - rest) / n : 0;
            if (n == most.size() || level >= most[n].first) break;
        }
        for (const auto& [kept, g] : most)
            if (kept > level) g->step(now, Keep{level, all}, out);
    }
}

// --- other hosts ----------------------------------------------------------------------------------------------------

void Server::frame(Moment now, std::string_view body, Effects& out) {
    PeerFrame frame;
    if (!wire::decode(body, frame)) return;
    if (frame.from.server != shared_.self.server) shared_.hosts.hear(now, frame.from.server, frame.wall, frame.low);
    for (GroupMessage& m : frame.messages) {
        if (m.to.store != shared_.options.store) continue; // for a store that was here before
        if (Replica* g = replicaOf(m.group)) g->received(now, std::move(m), out);
    }
    for (SnapshotMessage& m : frame.snapshots) snapshotMessage(now, m, out);
    if (frame.beat) beats_.answer(now, frame.from, *frame.beat, out);
    if (frame.heard) beats_.heard(now, frame.from, *frame.heard, out);
    lookAtTouched(now, out);
}

void Server::snapshotMessage(Moment now, SnapshotMessage& m, Effects& out) {
    if (m.to.store != shared_.options.store) return;
    if (auto* ask = std::get_if<AskRows>(&m.body)) {
        Replica* g = find(m.group);
        ask->wanted = ask->wanted && g && g->group();
        const auto stream = shared_.sender.asked(now, m, *ask, shared_.frames);
        if (stream == RowsSender::Stream::kEnded && g) g->step(now, SnapshotEnded{m.from}, out);
        if (stream == RowsSender::Stream::kUnreadable) { // another member offers its rows to who asks
            g->rows().kv().fail();
            g->readFailed(now, out);
        }
        return;
    }
    Replica* g = replicaOf(m.group);
    if (!g || !g->log().trouble().empty() || m.from.store == shared_.options.store || g->log().shutOut().contains(m.from.store))
        return;
    if (auto* offer = std::get_if<OfferRows>(&m.body)) g->recovery().offered(now, m, *offer, out);
    else g->recovery().gotRows(now, m, std::get<RowsPart>(m.body), out);
}

void Server::rowsFlushed(Moment now, u64 number, Effects& out) {
    for (const auto& [group, rows] : shared_.receiver.flushed(number)) groups_.at(group)->recovery().installed(now, rows, out);
}

// --- what others want to know -----------------------------------------------------------------------------------------

std::vector<GroupMembers> Server::ledMembers() const {
    std::vector<GroupMembers> all;
    for (const auto& [id, g] : groups_) {
        const Applied& applied = g->rows().applied();
        if (g->leading()) all.push_back({id, {applied.members, applied.learners}, applied.configuration});
    }
    return all;
}

const Group* Server::group(GroupId id) const {
    const Replica* g = find(id);
    return g ? g->group() : nullptr;
}

bool Server::leads(GroupId group) const {
    const Replica* g = find(group);
    return g && g->leading();
}

std::size_t Server::ledGroups() const {
    return static_cast<std::size_t>(std::ranges::count_if(groups_, [](const auto& g) { return g.second->leading(); }));
}

u32 Server::leastLevel() const {
    u32 least = 0;
    for (const auto& [_, g] : groups_)
        if (g->leading() && (least == 0 || g->rows().level() < least)) least = g->rows().level();
    return least;
}

std::vector<GroupSummary> Server::summaries() const {
    std::vector<GroupSummary> all;
    if (shared_.readyLevel < levelFor(Feature::kSummaries)) return all;
    for (const auto& [id, g] : groups_) {
        if (!g->leading()) continue;
        GroupSummary summary{.group = id, .level = g->rows().level()};
        g->rows().machine().summarize(g->rows().reader(), summary);
        if (!g->rows().kv().failed()) all.push_back(std::move(summary));
        g->rows().kv().forgive(); // the next request that needs these rows deals with it
    }
    return all;
}

std::map<GroupId, Index> Server::appliedIndexes() const {
    std::map<GroupId, Index> all;
    for (const auto& [id, g] : groups_) all[id] = g->rows().applied().index;
    return all;
}

std::size_t Server::groupsWithRows() const {
    const auto applied = [](const auto& g) { return g.second->rows().applied().index.value > 0; };
    return static_cast<std::size_t>(std::ranges::count_if(groups_, applied));
}

std::string Server::voteRow(GroupId group) const {
    Replica* g = find(group);
    return g ? g->log().voteRow() : std::string();
}

} // namespace skua::raft
