// admin transfer-leader and balance-leaders. Only servers of the cluster may say who leads: who has its key is one.
#include <fmt/format.h>
#include "client/admin/leaders.h"
#include "client/cli/admin/admin.h"

namespace skua::cli {

namespace {

struct Move {
    std::string group, to;
};

void show(const admin::LeaderChange& change) {
    print(fmt::format("{}: {} -> {}\n", admin::groupName(change.group), change.from, change.to));
}

Task<Result<>> transfer(Client& client, net::Pool& pool, Move o) {
    CO_TRY(const admin::LeaderChange change, co_await admin::transferLeader(client, pool, o.group, o.to));
    if (change.from == change.to) print(o.group + ": " + change.to + " is already the leader\n");
    else show(change);
    co_return Ok{};
}

Task<Result<>> balance(Client& client, net::Pool& pool) {
    CO_TRY(const u32 moves, co_await admin::balanceLeaders(client, pool, show));
    if (moves == 0) print("the leaders are already spread evenly\n");
    co_return Ok{};
}

} // namespace

void addAdminLeaders(Commands& all) {
    auto o = std::make_shared<Move>();
    Flags& f = all.add("admin transfer-leader", "Makes another member the leader of a metadata group",
                       "skua admin transfer-leader --group shard:0 --to shard-2", [&all, o] {
                           if (const auto group = admin::groupNamed(o->group); !group) return usage(group.error().detail);
                           return withClusterKey(all.settings,
                                                 [&](Client& client, net::Pool& pool) { return transfer(client, pool, *o); });
                       });
    f.option("--group", o->group, "registry, cdc or shard:NUMBER");
    f.require("--group");
    f.option("--to", o->to, "Name or id of a server (default: the member with the longest log)");
    addKeyed(all, "admin balance-leaders",
             "Spreads the leaders evenly over the servers now; the cluster also does this slowly by itself",
             "skua admin balance-leaders", balance);
}

} // namespace skua::cli
