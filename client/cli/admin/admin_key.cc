// admin key add, show, rotate, extend, revoke and resume.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <filesystem>
#include "client/cli/admin/admin.h"
#include "client/cli/owners.h"
#include "client/tree/volumes.h"
#include "core/base/durable.h"

namespace skua::cli {

namespace {

struct KeyOptions {
    std::string name, volume, squash, expires, keep = "1d", output;
    std::vector<std::string> rights, names;
    bool read_only = false, clear = false, all = false, force = false, s3 = false;
};

// 0: for ever.
Result<u64> lifeOf(const std::string& text) {
    if (text == "never") return u64{0};
    TRY(const u64 ns, ofOption("--expires", parseDuration(text)));
    if (ns == 0) return Error(Code::Invalid, "--expires takes a duration such as 90d, or `never`");
    return ns;
}

Result<u8> rightsOf(const KeyOptions& o, bool confined) {
    if (o.read_only && !o.rights.empty()) return Error(Code::Invalid, "--read-only and --rights exclude each other");
    u8 rights = o.read_only ? 0 : static_cast<u8>(net::Right::kWrite);
    const u8 possible = net::kAllRights - (confined ? static_cast<u8>(net::Right::kQuota) : 0);
    for (const std::string& word : o.rights) {
        const auto named = std::ranges::find(net::kRights, word, net::nameOf);
        if (named == net::kRights.end() && word != "all")
            return Error(Code::Invalid, "--rights takes purge, policy, quota or all, and not " + shellQuoted(word));
        rights |= word == "all" ? possible : static_cast<u8>(*named);
    }
    if (rights > possible) return Error(Code::Invalid, "a key of one volume cannot have the right 'quota'");
    return rights;
}

// Before the registry is changed: otherwise the key would exist, and nobody would have it.
Result<> checkOutput(const std::string& path, const std::string& name) {
    if (path.empty()) return Ok{};
    if (::access(path.c_str(), F_OK) == 0) {
        const auto old = net::Credentials::loadClient(path);
        if (!old || (old->name != name && net::isNamed(old->version)))
            return Error(Code::Exists, path + " is not a file of this key; remove it, or choose another --output");
    }
    const std::string folder = std::filesystem::absolute(path).parent_path();
    if (::access(folder.c_str(), W_OK) == 0) return Ok{};
    return Error(fromErrno(errno), folder);
}

void printSecret(const std::string& text) {
    if (struct stat st{}; ::fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode))
        (void)::fchmod(STDOUT_FILENO, durable::kPrivate);
    print(text);
}

// One file is both the configuration and the key.
Result<> giveOut(KeyWork& work, const net::KeyRow& key, const std::string& output) {
    TRY(const net::Credentials credentials, admin::credentialsOf(work.keys, key));
    TRY(const auto registry, work.config.registry());
    const std::string text = fmt::format(
        "# Save this on the client as /etc/skua/skua.conf or ~/.config/skua/skua.conf, with mode 600.\n"
        "registry = {}\n{}",
        fmt::join(registry, ", "), credentials.clientText());
    if (!output.empty()) return admin::replaceSecret(output, text);
    printSecret(text);
    return Ok{};
}

Result<> giveOutNew(KeyWork& work, const net::KeyRow& key, const std::string& output) {
    const Result<> given = giveOut(work, key, output);
    if (given) return Ok{};
    return Error(Code::Conflict, fmt::format("{}; `skua admin key show {}` prints the key", told(given.error()), key.name()));
}

Task<Result<>> addKey(KeyWork& work, KeyOptions o, registry::AddKey request) {
    CO_TRY_OK(checkOutput(o.output, o.name));
    if (!o.volume.empty()) {
        CO_TRY(request.limits.volume, co_await client::volumeAt(work.client.metadata, *remotePath(o.volume)));
    }
    request.secret = admin::newSecret(work.keys);
    CO_TRY(const registry::ChangedKey changed, co_await admin::changeAndAnnounce(work, request));
    if (request.limits.any() && !work.list.settings.secure)
        (void)fail("warning: unnamed keys have no limits, and work until you run `skua admin secure`");
    co_return giveOutNew(work, changed.key, o.output);
}

Task<Result<>> showKey(KeyWork& work, KeyOptions o) {
    CO_TRY_OK(checkOutput(o.output, o.name));
    CO_TRY(const net::KeyRow key, admin::keyNamed(work.list, o.name));
    if (key.ended()) co_return Error(Code::Conflict, "the key '" + o.name + "' is revoked or has expired");
    if (!o.s3) co_return giveOut(work, key, o.output);
    CO_TRY(const std::string lines, admin::s3Variables(work, key));
    printSecret(lines);
    co_return Ok{};
}

Task<Result<>> rotateKey(KeyWork& work, KeyOptions o, registry::RotateKey request) {
    CO_TRY_OK(checkOutput(o.output, request.name));
    CO_TRY(const net::KeyRow key, admin::keyNamed(work.list, request.name));
    if (key.previous != 0 && !key.ended() && request.keep_ns != 0 && !o.force)
        co_return Error(Code::Conflict, fmt::format("the version before the last rotation works until {}, and would end now; "
                                                    "`skua admin key show {}` prints the newest one, or use --force",
                                                    humanTime(key.previous_until), request.name));
    request.secret = admin::newSecret(work.keys);
    CO_TRY(const registry::ChangedKey changed, co_await admin::changeAndAnnounce(work, request));
    CO_TRY_OK(giveOutNew(work, changed.key, o.output));
    if (request.keep_ns != 0) co_return Ok{};
    co_return co_await admin::confirmAtServers(work, changed.version, "the old version of the key has ended");
}

Task<Result<>> extendKey(KeyWork& work, registry::ExtendKey request) {
    CO_TRY(const net::KeyRow before, admin::keyNamed(work.list, request.name));
    CO_TRY(const registry::ChangedKey changed, co_await admin::changeAndAnnounce(work, request));
    const Wall end = changed.key.expires;
    if (end != Wall{} && (before.expires == Wall{} || end < before.expires))
        (void)fail("warning: the key ends sooner than before, when " +
                   (before.expires == Wall{} ? "it had no end" : "it lasted until " + humanTime(before.expires)));
    print(fmt::format("the key '{}' {}\n", request.name, end == Wall{} ? "never expires" : "expires at " + humanTime(end)));
    co_return Ok{};
}

Task<Result<>> revokeKey(KeyWork& work, std::string name) {
    CO_TRY_OK(admin::keyNamed(work.list, name));
    const registry::RevokeKey request{name};
    CO_TRY(const registry::ChangedKey changed, co_await admin::changeKeys(work.client, request));
    const std::string done = "the key '" + name + "' is revoked", own_file = work.config.path("key");
    if (const auto own = net::Credentials::loadClient(own_file); own && own->name == name && net::isNamed(own->version))
        (void)fail(fmt::format("warning: this machine uses that key; `skua admin key add {} --rights all -o {}` makes a new one",
                               name, shellQuoted(own_file)));
    CO_TRY_OK(co_await admin::confirmAtServers(work, changed.version, done));
    print(done + ", and all servers have closed its connections\n");
    co_return Ok{};
}

Task<Result<>> resumeKeys(KeyWork& work, std::vector<std::string> names) {
    for (const std::string& name : names) CO_TRY_OK(admin::keyNamed(work.list, name));
    const registry::ResumeKeys request{names};
    CO_TRY(const auto reply, co_await admin::changeAndAnnounce(work, request));
    print("resumed " + admin::counted(reply.resumed, "key") + "\n");
    co_return Ok{};
}

void nameAndOutput(Flags& f, KeyOptions& o) {
    f.positional("NAME", o.name, "Name of the key, such as that of a machine or a person");
    f.option("-o,--output", o.output, "Write the key to this file instead of printing it");
}

// An empty value must not make a key without that limit, as `--volume "$UNSET"` would.
Result<int> runAdd(const Commands& all, const KeyOptions& o) {
    TRY_OK(net::checkKeyName(o.name));
    registry::AddKey add;
    add.limits.key = o.name;
    add.clear = o.clear;
    if (all.given("--volume") && o.volume.empty()) return Error(Code::Invalid, "--volume takes the path of a volume");
    if (all.given("--volume")) TRY_OK(remotePath(o.volume));
    TRY(add.limits.rights, rightsOf(o, all.given("--volume")));
    if (all.given("--expires")) { TRY(add.lives_ns, lifeOf(o.expires)); }
    if (all.given("--squash")) {
        TRY(const client::Owner owner, ownerOf(o.squash));
        add.limits.squash = {owner.uid, owner.gid};
    }
    return withKeyList(all.settings, [&](KeyWork& work) { return addKey(work, o, add); });
}

Result<int> runRotate(const Commands& all, const KeyOptions& o) {
    TRY_OK(net::checkKeyName(o.name));
    registry::RotateKey request;
    request.name = o.name;
    TRY(request.keep_ns, ofOption("--keep", parseDuration(o.keep)));
    if (all.given("--expires")) { TRY(request.lives_ns, lifeOf(o.expires)); }
    return withKeyList(all.settings, [&](KeyWork& work) { return rotateKey(work, o, request); });
}

void addKeyAdd(Commands& all) {
    auto o = std::make_shared<KeyOptions>();
    Flags& f = all.add("admin key add", "Makes a named key, and prints the one file that its client needs",
                       "skua admin key add lab-1 --volume /lab --squash 1000:1000 --expires 90d > lab-1.conf",
                       [&all, o] { return runAdd(all, *o); });
    nameAndOutput(f, *o);
    f.option("--volume", o->volume, "The key reaches only this volume, which it sees as / (default: all files)");
    f.flag("--read-only", o->read_only, "The key cannot change anything");
    f.option("--squash", o->squash, "USER:GROUP that owns all that the key makes; it cannot make devices or set-id files");
    f.option("--rights", o->rights, "Rights besides writing: purge, policy, quota, or all (default: none of these)");
    f.option("--expires", o->expires, "The key ends after this time, as 90d (default: never)");
    f.flag("--clear", o->clear, "Its connections are not encrypted, unless the cluster is secure");
}

void addKeyRotate(Commands& all) {
    auto o = std::make_shared<KeyOptions>();
    Flags& f = all.add("admin key rotate", "Makes a new version of a key, and prints its file",
                       "skua admin key rotate lab-1 > lab-1.conf", [&all, o] { return runRotate(all, *o); });
    nameAndOutput(f, *o);
    f.option("--keep", o->keep, "The present version works for this time; 0: it ends at once");
    f.option("--expires", o->expires, "The key ends after this time from now, or `never` (default: as before)");
    f.flag("--force", o->force, "Also if that ends the version before the last rotation, which still works");
    f.note("A running mount reads its key file again when the old version ends, so replace that file before.");
}

void addKeyExtend(Commands& all) {
    auto o = std::make_shared<KeyOptions>();
    Flags& f = all.add("admin key extend", "Changes when a key expires, also after it has expired",
                       "skua admin key extend lab-1 --expires 90d", [&all, o]() -> Result<int> {
                           if (o->expires.empty()) return usage("say how long the key lasts, as in --expires 90d");
                           TRY(const auto life, lifeOf(o->expires));
                           return withKeyList(all.settings, [&](KeyWork& work) { return extendKey(work, {o->name, life}); });
                       });
    f.positional("NAME", o->name, "Name of the key");
    f.option("--expires", o->expires, "The key ends after this time from now, or `never`");
    f.note("The key's file stays the same, and its mounts go on.");
}

} // namespace

void addAdminKey(Commands& all) {
    auto o = std::make_shared<KeyOptions>();
    addKeyAdd(all);
    addAdminKeyList(all);
    Flags& show =
        all.add("admin key show", "Prints the file of a key again", "skua admin key show lab-1 > lab-1.conf", [&all, o] {
            if (o->s3 && !o->output.empty()) return usage("--s3 and --output exclude each other; use > FILE");
            return withKeyList(all.settings, [&](KeyWork& work) { return showKey(work, *o); });
        });
    nameAndOutput(show, *o);
    show.flag("--s3", o->s3, "Print the key's variables for S3 clients instead");
    addKeyRotate(all);
    addKeyExtend(all);
    Flags& revoke =
        all.add("admin key revoke", "Ends a key, and closes its connections", "skua admin key revoke lab-1",
                [&all, o] { return withKeyList(all.settings, [&](KeyWork& work) { return revokeKey(work, o->name); }); });
    revoke.positional("NAME", o->name, "Name of the key");
    revoke.note("The exit code is 1 if a server has not confirmed. The key is revoked then, too.");
    Flags& resume = all.add("admin key resume", "Lets keys work again that a restored or recovered registry has suspended",
                            "skua admin key resume --all", [&all, o] {
                                if (o->all != o->names.empty()) return usage("name some keys, or use --all");
                                return withKeyList(all.settings, [&](KeyWork& work) { return resumeKeys(work, o->names); });
                            });
    resume.positional("NAME", o->names, "Names of the keys", false);
    resume.flag("--all", o->all, "All suspended keys");
}

} // namespace skua::cli
