// admin secure.
#include <fmt/format.h>
#include "client/cli/admin/admin.h"

namespace skua::cli {

namespace {

// The key that takes the place of the unnamed ones. An interrupted run may have made it.
Task<Result<net::KeyRow>> keyOfSetup(KeyWork& work) {
    const auto usable = [](const net::KeyRow& key) { return key.of_setup && !key.ended(); };
    if (const auto made = std::ranges::find_if(work.list.keys, usable); made != work.list.keys.end()) co_return *made;
    registry::AddKey add;
    add.limits.key = net::kSetupKey;
    for (int n = 2; admin::keyNamed(work.list, add.limits.key); n++) add.limits.key = fmt::format("{}-{}", net::kSetupKey, n);
    add.secret = admin::newSecret(work.keys);
    // `skua setup` derives this version, also when it sets up new machines for a restore.
    if (add.limits.key == net::kSetupKey && !work.list.settings.secure) add.secret.version = work.keys.inUse().setupVersion();
    add.of_setup = true;
    CO_TRY(const registry::ChangedKey changed, co_await admin::changeAndAnnounce(work, add));
    co_return changed.key;
}

// Mounts of this machine read the file again when their old key is refused.
Task<Result<>> replaceOwnKey(KeyWork& work, bool dry_run) {
    const std::string path = work.config.path("key");
    const auto own = net::Credentials::loadClient(path);
    if (!own || net::isNamed(own->version)) co_return Ok{};
    if (dry_run) {
        print(fmt::format("{} would be replaced by a named key with all rights\n", path));
        co_return Ok{};
    }
    CO_TRY(const net::KeyRow key, co_await keyOfSetup(work));
    CO_TRY(const net::Credentials named, admin::credentialsOf(work.keys, key));
    CO_TRY_OK(admin::replaceSecret(path, named.clientText()));
    print(fmt::format("{} has the named key '{}' now, which has all rights; copy it to the other servers\n", path, key.name()));
    co_return Ok{};
}

// An earlier backup would otherwise make the cluster accept unnamed keys again.
Result<> markClusterKey(const KeyWork& work) {
    net::Keys::File file = work.keys.file();
    if (std::exchange(file.secure, true)) return Ok{};
    const std::string path = work.config.path("cluster_key");
    TRY_OK(admin::replaceSecret(path, net::Keys(work.keys.cluster(), std::move(file)).text()));
    print(path + " says now that the cluster is secure; copy it to the other servers, and to where you keep it for restores\n");
    return Ok{};
}

Task<Result<>> makeSecure(KeyWork& work, bool dry_run) {
    const net::AskAboutKeys ask{{}, false, true};
    const auto servers = co_await admin::askAboutKeys(work.client, work.pool, ask);
    std::set<net::KeyUser> users = admin::usersOf(servers);
    std::erase_if(users, [](const net::KeyUser& user) { return net::isNamed(user.version); });
    if (!work.list.settings.secure)
        print(users.empty() ? "no client is connected with an unnamed key\n"
                            : "these clients use unnamed keys, and need a named key in their key file to go on:\n");
    for (const net::KeyUser& user : users) print(fmt::format("  '{}' at {}\n", user.name, user.host));
    CO_TRY_OK(co_await replaceOwnKey(work, dry_run));
    if (dry_run) {
        print(work.list.settings.secure ? "the cluster is secure already\n" : "nothing was changed\n");
        co_return Ok{};
    }
    const registry::RaiseKeySettings request{{.secure = true}};
    CO_TRY(const net::KeyVersion version, co_await admin::changeKeys(work.client, request));
    const std::string done = "the cluster is secure";
    if (const Result<> marked = markClusterKey(work); !marked)
        co_return Error(marked.code(), done + ", but its key file does not say so yet: " + marked.error().detail);
    CO_TRY_OK(co_await admin::confirmAtServers(work, version, done));
    print(done + ": servers accept only named keys, and encrypt all connections\n");
    co_return Ok{};
}

} // namespace

void addAdminSecure(Commands& all) {
    auto dry_run = std::make_shared<bool>(false);
    Flags& f = all.add("admin secure", "Ends all unnamed keys and makes servers demand TLS, while the cluster runs",
                       "skua admin secure --dry-run", [&all, dry_run] {
                           return withKeyList(all.settings, [&](KeyWork& work) { return makeSecure(work, *dry_run); });
                       });
    f.flag("--dry-run", *dry_run, "Only list the clients that would be refused");
    f.note("This cannot be undone. Clients of releases without named keys stop working. See docs/operating/security.md.");
}

} // namespace skua::cli
