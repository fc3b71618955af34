#include "client/admin/key_work.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <filesystem>
#include "client/admin/s3_secret.h"
#include "core/base/durable.h"

namespace skua::admin {

Task<Result<>> workOnKeys(client::Process& process, KeyTask work) {
    CO_TRY_OK(co_await waitForKeyLevel(process.client()));
    CO_TRY(net::KeyList list, co_await listKeys(process.client()));
    net::Keys keys = *process.credentials().keys;
    keys.follow(list.settings);
    KeyWork shared{process.client(), process.pool(), process.config(), keys, std::move(list)};
    co_return co_await work(shared);
}

Task<Result<>> confirmAtServers(KeyWork& work, net::KeyVersion version, std::string done) {
    const net::AskAboutKeys ask{version};
    const auto servers = co_await askAboutKeys(work.client, work.pool, ask);
    std::string missing;
    for (const ServerKeys& server : servers)
        if (!server.told) missing += (missing.empty() ? "" : ", ") + server.name;
    if (missing.empty()) co_return Ok{};
    co_return wholeError(
        Code::Conflict,
        fmt::format("{}, but these servers have not confirmed it: {}. They follow when they reach the registry", done, missing));
}

Result<std::string> s3Variables(const KeyWork& work, const net::KeyRow& key) {
    TRY_OK(credentialsOf(work.keys, key));
    return fmt::format("export AWS_ACCESS_KEY_ID={}\nexport AWS_SECRET_ACCESS_KEY={}\nexport AWS_DEFAULT_REGION=us-east-1\n",
                       key.name(), s3SecretOf(*work.keys.find(key.generation), key.name(), key.version));
}

Result<> replaceSecret(const std::string& path, const std::string& text) {
    std::error_code ec;
    const std::string real = std::filesystem::canonical(path, ec).string();
    struct stat old{};
    if (ec || ::stat(real.c_str(), &old) != 0) return durable::writeFile(path, text);
    if (!S_ISREG(old.st_mode)) return Error(Code::Invalid, path + " is not a regular file");
    // Servers may read the file at any moment, so it has its owner before it has its name.
    const std::string next = real + ".next";
    TRY_OK(durable::writeFile(next, text));
    if (old.st_uid == ::geteuid() || ::chown(next.c_str(), old.st_uid, old.st_gid) == 0) return durable::rename(next, real);
    TRY_OK(durable::remove(next));
    return Error(Code::Denied, path + " belongs to another user; run this command as that user, or as root");
}

} // namespace skua::admin
