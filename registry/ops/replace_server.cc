// ReplaceServer: a human's word that another server takes a server's groups. DropServer: it has taken them.
// The leader also proposes both to forget a silent server without groups (registry/moves.h).
// AbandonCopies: a human's word that only one member's copy of a group is to go on.
#include <map>
#include <set>
#include "registry/ops/apply.h"

namespace skua::registry {

template <>
Result<ReplaceServer::Reply> apply(Context& c, const ReplaceServer& op) {
    TRY(ServerRow row, Servers::find(c.rows, {op.id}, Error(Code::NotFound, "no such server")));
    if (op.with.value != 0) {
        TRY(const ServerRow other, Servers::find(c.rows, {op.with}, Error(Code::NotFound, "no such server to take its groups")));
        if (other.id == row.id) return Error(Code::Invalid, row.name + " cannot replace itself");
        if (other.role != row.role) return Error(Code::Invalid, other.name + " has another role than " + row.name);
        if (other.replaced_by.value != 0) return Error(Code::Invalid, other.name + " is being replaced itself");
    }
    if (op.with.value != 0 && row.replaced_by != op.with) { // one copy fewer is what nobody wants who replaces a server
        const auto has_both = [&](const GroupRow& group) {
            return hasServer(group.members, op.id) && hasServer(group.members, op.with);
        };
        const std::size_t both = allThat<Groups>(c.rows, has_both).size();
        if (both != 0)
            return Error(Code::Invalid, "the other server has copies of " + std::to_string(both) + " of the groups of " +
                                            row.name + " already: name one that has none, or leave --with out");
    }
    if (row.role == ServerRole::kBlocks || row.role == ServerRole::kMount)
        return Error(Code::Invalid, row.name + " is in no metadata group");
    if (row.replaced_by == op.with) return Done{};
    row.replaced_by = op.with;
    Servers::put(c.rows, {row.id}, row);
    c.changed();
    return Done{};
}

template <>
Result<DropServer::Reply> apply(Context& c, const DropServer& op) {
    auto row = Servers::get(c.rows, {op.id});
    if (!row || row->replaced_by.value == 0) return Done{};
    const auto needs = [&](const GroupRow& group) { return hasServer(group.members, op.id) || hasServer(group.learners, op.id); };
    if (firstThat<Groups>(c.rows, needs)) return Done{};
    // Its process may run on, or come back: under the old store's name it would be taken for what it was.
    if (row->store != 0 && !Barred::has(c.rows, {row->store})) Barred::put(c.rows, {row->store}, {op.id, {}, true, true});
    Servers::erase(c.rows, {op.id});
    c.changed();
    return Done{};
}

namespace {
// The stores that the group's latest recovery has shut out.
std::map<u64, BarredRow> barredLast(const store::Reader& rows, GroupId group) {
    std::map<u64, BarredRow> barred;
    Barred::scan(rows, Barred::All{}, [&](const StoreKey& key, const BarredRow& row) {
        if (row.group == group && !row.final) barred[key.store] = row;
        return true;
    });
    return barred;
}

void shutOut(Context& c, u64 store, GroupId group) {
    auto runs = firstThat<Servers>(c.rows, [&](const ServerRow& row) { return row.store == store; });
    Barred::put(c.rows, {store}, {runs ? runs->id : ServerId{}, group, false});
    if (!runs) return;
    runs->incarnation = nextIncarnation(c.rows, runs->incarnation);
    Servers::put(c.rows, {runs->id}, *runs);
}
} // namespace

// Who runs with one of the stores ends with its next heartbeat: its incarnation is an old one. The group's row says that the kept
// copy is all there is, of no configuration: whatever its next leader says is newer.
template <>
Result<AbandonCopies::Reply> apply(Context& c, const AbandonCopies& op) {
    TRY(GroupRow group, Groups::find(c.rows, {op.group}, Error(Code::NotFound, "no such group")));
    if (op.take_back) {
        for (const auto& [store, _] : barredLast(c.rows, op.group)) Barred::erase(c.rows, {store});
        return Done{};
    }
    std::vector<raft::Member> kept;
    std::set<u64> stores(op.stores.begin(), op.stores.end());
    for (const auto* list : {&group.members, &group.learners})
        for (const raft::Member& m : *list) {
            if (m.server == op.keep) kept.push_back(m);
            else stores.insert(m.store);
        }
    if (kept.empty()) return Error(Code::Invalid, "the server to keep is no member of the group");
    // If the group has grown since it was recovered, that recovery is not taken back any more.
    if (group.members.size() + group.learners.size() > 1)
        for (const auto& [store, row] : barredLast(c.rows, op.group)) Barred::put(c.rows, {store}, {row.server, row.group, true});
    for (const raft::Member& m : kept) stores.erase(m.store);
    stores.erase(0);
    for (const u64 store : stores)
        if (!Barred::has(c.rows, {store})) shutOut(c, store, op.group);
    group.members = {kept.front()};
    group.learners.clear();
    group.configuration = 0;
    Groups::put(c.rows, {op.group}, group);
    c.changed();
    return Done{};
}

} // namespace skua::registry
