#include "core/net/keys.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <map>
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/base/random.h"
#include "core/base/text_file.h"
#include "core/base/values.h"

namespace skua::net {

namespace {

constexpr std::array<std::string_view, 5> kNames{"name", "version", "cluster", "key", "tls"};

std::string hex(const MacKey& key) { return fmt::format("{:02x}", fmt::join(key, "")); }

Result<MacKey> keyFrom(std::string_view text, const std::string& path) {
    MacKey key;
    if (text.size() != 64) return Error(Code::Invalid, path + ": `key` must be 64 hex digits");
    for (std::size_t i = 0; i < 4; i++) {
        const auto part = fromHex(text.substr(i * 16, 16));
        if (!part) return Error(Code::Invalid, path + ": `key` must be 64 hex digits");
        for (std::size_t b = 0; b < 8; b++) key[i * 8 + b] = static_cast<u8>(*part >> (56 - 8 * b));
    }
    return key;
}

Error failed(const std::string& path, const char* what) {
    return Error(fromErrno(errno), path + ": " + what + " (" + std::strerror(errno) + ")");
}

// Values of a key file come from that file alone, never from the environment.
Result<std::map<std::string, std::string>> readSecret(const std::string& path) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return failed(path, "the key cannot be read");
    struct stat st;
    char text[4096];
    const bool known = ::fstat(fd, &st) == 0;
    const ssize_t n = known && S_ISREG(st.st_mode) ? ::read(fd, text, sizeof text) : -1;
    ::close(fd);
    if (known && (st.st_mode & 077) != 0)
        return Error(Code::Denied,
                     path + ": others can read this key, so it is refused; use `chmod 600`, and consider making a new key");
    if (n < 0) return Error(Code::Invalid, path + ": the key cannot be read");
    std::map<std::string, std::string> values;
    const auto plain = plainText({text, static_cast<std::size_t>(n)});
    if (!plain) return Error(Code::Invalid, path + ": this is not a key file, " + plain.error().detail);
    std::string_view rest = *plain;
    for (u32 number = 1; !rest.empty(); number++) {
        const auto end = rest.find('\n');
        const auto line = trimmed(rest.substr(0, end));
        rest.remove_prefix(end == rest.npos ? rest.size() : end + 1);
        if (line.empty() || line[0] == '#') continue;
        const auto equals = line.find('=');
        const std::string name(equals == line.npos ? "" : trimmed(line.substr(0, equals)));
        if (std::ranges::count(kNames, name) != 0) values[name] = unquoted(trimmed(line.substr(equals + 1)));
        else if (line.size() >= 3 && strncasecmp(line.data(), "tls", 3) == 0) // This mistake would leave the traffic in clear.
            return Error(Code::Invalid, path + ": the line about TLS must be `tls = yes` or `tls = no`");
        else
            std::fprintf(stderr, "%s: warning: %s: line %u is unknown, and ignored\n", program_invocation_short_name,
                         path.c_str(), number);
    }
    return values;
}

// A key is never replaced: what was sealed with it would be lost.
Result<> writeSecret(const std::string& path, const std::string& text) {
    return durable::writeFile(path, text, durable::kPrivate, durable::If::kMissing);
}

Result<ClusterId> clusterFrom(const std::string& text, const std::string& path) {
    const auto id = fromHex(text);
    if (!id) return Error(Code::Invalid, path + ": `cluster` must be 16 hex digits");
    return ClusterId{*id};
}

Result<bool> tlsFrom(const std::map<std::string, std::string>& values, const std::string& path) {
    const auto text = values.find("tls");
    if (text == values.end()) return false;
    const auto demanded = parseSwitch(text->second);
    if (!demanded) return Error(Code::Invalid, path + ": `tls` must be yes or no");
    return demanded;
}

std::string tlsLine(bool demanded) { return demanded ? "tls = yes\n" : ""; }

bool goodName(std::string_view name) {
    if (name.empty() || name.size() > kMaxPeerName) return false;
    for (char c : name)
        if (static_cast<unsigned char>(c) <= 0x20 || c == 0x7f || c == '/') return false;
    return true;
}

} // namespace

Keys Keys::random(ClusterId cluster, bool tls) {
    MacKey key;
    randomFromKernel(key.data(), key.size());
    return Keys(cluster, key, tls);
}

Result<Keys> Keys::load(const std::string& path) {
    TRY(auto values, readSecret(path));
    TRY(const ClusterId cluster, clusterFrom(values["cluster"], path));
    TRY(const MacKey key, keyFrom(values["key"], path));
    TRY(const bool tls, tlsFrom(values, path));
    return Keys(cluster, key, tls);
}

Result<> Keys::save(const std::string& path) const {
    return writeSecret(path, "# The key of a SkuaFS cluster: who has it may do anything there.\ncluster = " +
                                 toHex(cluster_.value) + "\nkey = " + hex(key_) + "\n" + tlsLine(tls_));
}

// The cluster's id is part of every purpose: no key of one cluster is good in another.
MacKey Keys::receiptKey(BlockServiceId service) const {
    return deriveKey(key_, "receipt " + toHex(cluster_.value) + " " + std::to_string(service.value));
}
MacKey Keys::readKeyKey() const { return deriveKey(key_, "read " + toHex(cluster_.value)); }
MacKey Keys::serverKey() const { return deriveKey(key_, "server " + toHex(cluster_.value)); }
MacKey Keys::clientKey(std::string_view name, u32 version) const {
    return deriveKey(key_, "client " + toHex(cluster_.value) + " " + std::to_string(version) + " " + std::string(name));
}

Credentials Credentials::server(const Keys& keys, const std::string& name) {
    Credentials c;
    c.role = Role::kServer;
    c.name = name.substr(0, kMaxPeerName);
    c.cluster = keys.cluster();
    c.demands_tls = keys.demandsTls();
    c.key = keys.serverKey();
    c.keys = keys;
    return c;
}

Credentials Credentials::client(const Keys& keys, const std::string& name, u32 version) {
    Credentials c;
    c.role = Role::kClient;
    c.name = name.substr(0, kMaxPeerName);
    c.version = version;
    c.cluster = keys.cluster();
    c.demands_tls = keys.demandsTls();
    c.key = keys.clientKey(c.name, version);
    return c;
}

Result<Credentials> Credentials::loadClient(const std::string& path) {
    TRY(auto values, readSecret(path));
    Credentials c;
    c.name = values["name"];
    if (c.name.empty() && !values["key"].empty())
        return Error(Code::Invalid,
                     path + " is the cluster's key, which is only for servers; use a client's key, such as local.key");
    if (!goodName(c.name)) return Error(Code::Invalid, path + ": `name` must be 1 to 31 characters without spaces or slashes");
    const std::string& version = values["version"];
    if (version.empty() || version.size() > 9 || version.find_first_not_of("0123456789") != version.npos)
        return Error(Code::Invalid, path + ": `version` must be a number");
    c.version = static_cast<u32>(std::stoul(version));
    TRY(c.cluster, clusterFrom(values["cluster"], path));
    TRY(c.key, keyFrom(values["key"], path));
    TRY(c.demands_tls, tlsFrom(values, path));
    return c;
}

std::string Credentials::clientText() const {
    return "# A client's key of a SkuaFS cluster: keep it secret.\nname = " + name + "\nversion = " + std::to_string(version) +
           "\ncluster = " + toHex(cluster.value) + "\nkey = " + hex(key) + "\n" + tlsLine(demands_tls);
}

Result<> Credentials::saveClient(const std::string& path) const { return writeSecret(path, clientText()); }

} // namespace skua::net
