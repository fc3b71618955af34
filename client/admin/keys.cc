#include "client/admin/keys.h"

#include <fmt/format.h>
#include "client/admin/lookup.h"
#include "client/tree/volumes.h"
#include "core/base/backoff.h"

namespace skua::admin {

namespace {

constexpr u64 kConfirmWithin = 5 * kSecond, kAskLimit = 2 * kSecond, kAskAgain = 10 * kMillisecond;

Task<Result<net::AskAboutKeys::Reply>> askOnce(net::Transport& servers, net::Address to, net::AskAboutKeys ask) {
    net::Message message{net::Kind::kKeys, wire::encode(ask), {}};
    message.level = net::AskAboutKeys::kSince;
    CO_TRY(const net::Message answer, co_await servers.call(to, std::move(message), kAskLimit));
    net::AskAboutKeys::Reply reply;
    if (!wire::decode(answer.body, reply)) co_return Error(Code::Invalid, "the answer does not decode");
    if (reply.version < ask.wanted) co_return Error(Code::Busy, "it has not reached the registry");
    co_return reply;
}

Task<> askServerAboutKeys(Client& client, net::Transport& servers, registry::ServerRow row, net::AskAboutKeys ask,
                          ServerKeys& into) {
    const u64 until = client.clock.now().value + kConfirmWithin;
    for (Backoff pauses(kAskAgain, 200 * kMillisecond);;) {
        into.told = co_await askOnce(servers, row.address, ask);
        const bool runs = into.told.code() == Code::Busy || hintIfUp(client.cluster.serverHints(), row.id);
        if (into.told || !runs || client.clock.now().value >= until) co_return;
        co_await sleepFor(client.clock, pauses.next());
    }
}

} // namespace

Task<Result<>> waitForKeyLevel(Client& client) {
    for (int look = 1;; look++) {
        const auto levels = co_await askGroup<registry::GetLevels>(client, kRegistryGroup);
        if (!levels && levels.code() != Code::Invalid) co_return levels.error();
        if (levels && levels->ready >= levelFor(Feature::kVolumes)) co_return Ok{};
        const bool again = co_await client.metadata.features.pauseFor(Feature::kVolumes, look);
        if (!again)
            co_return Error(Code::NotSupported, "named keys need level 9: `skua admin upgrade` says how to raise the level");
    }
}

Task<Result<net::KeyList>> listKeys(Client& client) { return askGroup<registry::GetKeys>(client, kRegistryGroup); }

Result<net::KeyRow> keyNamed(const net::KeyList& list, const std::string& name) {
    const auto key = std::ranges::find(list.keys, name, &net::KeyRow::name);
    if (key != list.keys.end()) return *key;
    return Error(Code::Conflict, "there is no key '" + name + "'; `skua admin key list` shows all keys");
}

registry::NewSecret newSecret(const net::Keys& keys) {
    return {static_cast<u32>(net::kLeastNamed + randomFromKernel() % (net::kMostNamed - net::kLeastNamed + 1)),
            keys.inUse().number()};
}

Result<net::Credentials> credentialsOf(const net::Keys& keys, const net::KeyRow& key) {
    const net::Generation* const from = keys.find(key.generation);
    if (!from)
        return Error(Code::Conflict,
                     fmt::format("the key '{0}' comes from generation {1} of the cluster's key, which is not here; "
                                 "`skua admin key rotate {0}` makes a new version",
                                 key.name(), key.generation));
    net::Credentials made = net::Credentials::client(net::Keys(keys.cluster(), {{*from}}), key.name(), key.version);
    made.demands_tls = !key.clear;
    made.limits = key.limits.print();
    return made;
}

Task<std::vector<ServerKeys>> askAboutKeys(Client& client, net::Transport& servers, net::AskAboutKeys ask) {
    (void)co_await client.cluster.refresh();
    std::vector<registry::ServerRow> rows = client.cluster.map().servers;
    std::erase_if(rows, [&](const registry::ServerRow& row) {
        const bool retired = row.role == registry::ServerRole::kBlocks && disksOf(client.cluster.map(), row.id).empty();
        return row.role == registry::ServerRole::kMount || (retired && !hintIfUp(client.cluster.serverHints(), row.id));
    });
    std::vector<ServerKeys> all;
    all.reserve(rows.size());
    TaskGroup asking;
    for (const registry::ServerRow& row : rows) {
        all.push_back({row.name, Code::Unavailable});
        asking.spawn(askServerAboutKeys(client, servers, row, ask, all.back()));
    }
    co_await asking.all();
    co_return all;
}

std::set<net::KeyUser> usersOf(const std::vector<ServerKeys>& servers) {
    std::set<net::KeyUser> users;
    for (const ServerKeys& server : servers)
        if (server.told) users.insert(server.told->users.begin(), server.told->users.end());
    return users;
}

std::string noteOnSuspension(const net::KeyList& list) {
    std::string note;
    if (std::ranges::any_of(list.keys, [](const net::KeyRow& key) { return !key.ended() && !key.of_setup; }))
        note =
            "named keys are suspended, because revocations may be lost; check `skua admin key list`, and then run "
            "`skua admin key resume --all`\n";
    for (const net::KeyRow& key : list.keys)
        if (key.of_setup && key.state == net::KeyState::kActive)
            note +=
                fmt::format("the key '{}' is not suspended; if you revoked or rotated it lately, do that again\n", key.name());
    return note;
}

Task<std::string> warningAboutKeys(Client& client, bool secure) {
    if (secure) co_return std::string();
    const auto totals = co_await client::volumeTotals(client);
    const auto exists = [](const auto& volume) { return volume.second.directories > 0; };
    if (!totals || std::ranges::none_of(*totals, exists)) co_return std::string();
    co_return std::string("Unnamed keys still reach all volumes. `skua admin secure` ends that, and encrypts all connections.");
}

} // namespace skua::admin
