// admin cluster-key new, use, retire and status: the rotation of the cluster's key.
//
//   cluster.key: {old} ─ new ─► {old, next} ─ the administrator copies it ─ use ─ all keys are rotated ─ retire ─► {next}
#include <fmt/format.h>
#include "client/cli/admin/admin.h"

namespace skua::cli {

namespace {

constexpr std::size_t kMostNamed = 10; // in one message

Error refusal(std::string why) { return admin::wholeError(Code::Conflict, std::move(why)); }

std::string some(const std::set<std::string>& names) { return admin::someOf({names.begin(), names.end()}, kMostNamed); }

Result<> writeGenerations(const KeyWork& work, std::vector<net::Generation> generations) {
    const net::Keys next(work.keys.cluster(), {std::move(generations), work.keys.file().tls, work.keys.secure()});
    return admin::replaceSecret(work.config.path("cluster_key"), next.text());
}

std::set<std::string> outdatedKeys(const KeyWork& work, u16 generation) {
    std::set<std::string> names;
    for (const net::KeyRow& key : work.list.keys)
        if (!key.ended() && key.generation < generation) names.insert(key.name());
    return names;
}

// Also the generation before, of which this machine's file may know nothing.
bool oldOneWorks(const KeyWork& work) { return work.list.settings.oldest < work.list.settings.generation; }

std::string troubleOf(const admin::ServerKeys& server, const net::Generation& wanted) {
    if (!server.told) return "it does not answer";
    if (std::ranges::count(server.told->prints, wanted.print()) > 0) return {};
    return server.told->trouble.empty() ? fmt::format("its cluster.key lacks generation {}", wanted.number())
                                        : server.told->trouble;
}

void printOldUsers(const std::vector<admin::ServerKeys>& servers, u16 generation) {
    for (const net::KeyUser& user : admin::usersOf(servers))
        if (user.generation < generation)
            print(fmt::format(
                "'{}' at {} is connected with generation {}; without that, it goes on only if its file has the new key\n",
                user.name, user.host, user.generation));
}

Task<Result<>> makeNext(KeyWork& work) {
    if (oldOneWorks(work)) co_return refusal("the last rotation is not finished; `skua admin cluster-key retire` finishes it");
    const net::Generation present = work.keys.inUse();
    const auto next = static_cast<u16>(present.number() + 1);
    if (!work.keys.find(next))
        CO_TRY_OK(writeGenerations(work, {present, net::Keys::randomGeneration(work.keys.cluster(), next)}));
    print(
        fmt::format("{} has generation {} now, beside the one in use\n"
                    "next: copy that file to every machine that has it, with its owner and mode\n"
                    "then: skua admin cluster-key use\n",
                    work.config.path("cluster_key"), next));
    co_return Ok{};
}

Task<Result<>> useNext(KeyWork& work, bool force) {
    const net::Generation next = work.keys.file().generations.back();
    if (next.number() <= work.list.settings.generation && !oldOneWorks(work))
        co_return refusal("cluster.key has no new generation; `skua admin cluster-key new` adds one");
    const net::AskAboutKeys ask{{}, true, false};
    const auto servers = co_await admin::askAboutKeys(work.client, work.pool, ask);
    std::set<std::string> lacking;
    for (const admin::ServerKeys& server : servers)
        if (const std::string why = troubleOf(server, next); !why.empty() && (server.told || !force))
            lacking.insert(fmt::format("{} ({})", server.name, why));
    if (!lacking.empty())
        co_return refusal("nothing was changed, because these servers are not ready: " + some(lacking) +
                          ". Copy cluster.key there. --force passes over servers that do not answer");
    const registry::RaiseKeySettings request{{.generation = next.number()}};
    CO_TRY(const net::KeyVersion version, co_await admin::changeKeys(work.client, request));
    const std::string done = fmt::format("the cluster uses generation {} of its key", next.number());
    const Result<> confirmed = co_await admin::confirmAtServers(work, version, done);
    if (!force) CO_TRY_OK(confirmed);
    print(done + ", and still accepts the one before\n");
    if (const auto names = outdatedKeys(work, next.number()); !names.empty())
        print("next: run `skua admin key rotate NAME` for " + some(names) + ", and give the new files to their clients\n");
    print("then: skua admin cluster-key retire\n");
    co_return Ok{};
}

// A client that is connected with an old key may have the new one in its file, so only the list can say what would end.
Task<Result<>> retireOld(KeyWork& work, bool force) {
    const u16 present = work.list.settings.generation;
    if (!oldOneWorks(work) && work.keys.file().generations.front().number() >= present)
        co_return refusal("there is no old generation to retire; `skua admin cluster-key new` begins a rotation");
    if (const auto names = outdatedKeys(work, present); !names.empty() && !force)
        co_return refusal("these keys would stop working: " + some(names) + ". Rotate or revoke them, or use --force");
    if (!work.list.settings.secure && !force)
        co_return refusal("all unnamed keys would stop working. Run `skua admin secure` first, or use --force");
    const net::AskAboutKeys ask{{}, false, true};
    const auto servers = co_await admin::askAboutKeys(work.client, work.pool, ask);
    printOldUsers(servers, present);
    const registry::RaiseKeySettings request{{.oldest = present}};
    CO_TRY(const net::KeyVersion version, co_await admin::changeKeys(work.client, request));
    std::vector<net::Generation> kept = work.keys.file().generations;
    std::erase_if(kept, [&](const net::Generation& one) { return one.number() < present; });
    if (!kept.empty()) CO_TRY_OK(writeGenerations(work, kept));
    const std::string done = fmt::format("generation {} is retired", present - 1);
    CO_TRY_OK(co_await admin::confirmAtServers(work, version, done));
    print(fmt::format("{}\nnext: copy {} to every machine that has it, and to where you keep it for restores\n", done,
                      work.config.path("cluster_key")));
    co_return Ok{};
}

Task<Result<>> printRotation(KeyWork& work) {
    const net::KeySettings& settings = work.list.settings;
    const net::Generation newest = work.keys.file().generations.back();
    print(fmt::format("generation {} is in use{}\n", settings.generation,
                      oldOneWorks(work) ? ", and the one before still works" : ""));
    const net::AskAboutKeys ask{{}, true, true};
    const auto servers = co_await admin::askAboutKeys(work.client, work.pool, ask);
    for (const admin::ServerKeys& server : servers)
        if (const std::string why = troubleOf(server, newest); !why.empty()) print(fmt::format("{}: {}\n", server.name, why));
    if (const auto names = outdatedKeys(work, settings.generation); !names.empty())
        print("keys to rotate: " + some(names) + "\n");
    printOldUsers(servers, settings.generation);
    if (newest.number() > settings.generation)
        print(fmt::format("generation {} waits for `skua admin cluster-key use`\n", newest.number()));
    co_return Ok{};
}

} // namespace

void addAdminClusterKey(Commands& all) {
    auto force = std::make_shared<bool>(false);
    const auto add = [&all](const std::string& name, const char* help, auto work) -> Flags& {
        const std::string command = "admin cluster-key " + name;
        return all.add(command, help, "skua " + command, [&all, work] { return withKeyList(all.settings, work); });
    };
    add("new", "Adds a new generation to this machine's cluster.key", makeNext);
    add("use", "Switches to the new generation once all servers have it", [force](KeyWork& work) {
        return useNext(work, *force);
    }).flag("--force", *force, "Also if some servers do not answer; they need the new file before they start");
    add("retire", "Ends the old generation, and all keys that come from it", [force](KeyWork& work) {
        return retireOld(work, *force);
    }).flag("--force", *force, "Also if keys would stop working");
    add("status", "Shows how far a rotation has come", printRotation);
}

} // namespace skua::cli
