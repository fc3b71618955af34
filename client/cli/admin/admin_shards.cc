// admin add-shards.
#include <fmt/format.h>
#include <cstdio>
#include "client/admin/shards.h"
#include "client/cli/admin/admin.h"
#include "core/base/values.h"

namespace skua::cli {

namespace {

Task<Result<>> addSoMany(Client& client, u64 count) {
    const auto began = [] {
        print("adding shards; if you interrupt this command, the cluster goes on by itself\n");
        std::fflush(stdout);
    };
    CO_TRY(const u16 shards, co_await admin::addShards(client, count, began));
    print(fmt::format("the cluster has {} shards now; take a new backup, because older ones do not have them\n", shards));
    co_return Ok{};
}

} // namespace

void addAdminShards(Commands& all) {
    auto text = std::make_shared<std::string>();
    const auto run = [&all, text] {
        const Result<u64> count = parseCount(*text, 1, kMostShards - 1);
        if (!count) return usage("the number of shards to add: " + count.error().detail);
        return withClusterKey(all.settings, [&](Client& client, net::Pool&) { return addSoMany(client, *count); });
    };
    all.add("admin add-shards", "Adds metadata shards while the cluster runs. Shards cannot be removed",
            "skua admin add-shards 16", run)
        .positional("N", *text, "How many shards to add");
}

} // namespace skua::cli
