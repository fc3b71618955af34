#include "core/net/security/keys.h"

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
#include "core/base/text.h"
#include "core/base/text_file.h"
#include "core/base/values.h"

namespace skua::net {

namespace {

using Values = std::map<std::string, std::string>;
constexpr std::array<std::string_view, 9> kNames{"name",       "version",  "cluster", "key",   "tls",
                                                 "generation", "next_key", "secure",  "limits"};
constexpr u16 kLastGeneration = 60'000;

u64 firstBytes(const MacKey& key) {
    u64 number = 0;
    std::memcpy(&number, key.data(), sizeof number);
    return number;
}

std::string hex(const MacKey& key) { return fmt::format("{:02x}", fmt::join(key, "")); }

Result<MacKey> keyFrom(Values& values, const std::string& name, const std::string& path) {
    const Error wrong(Code::Invalid, path + ": `" + name + "` must be 64 hex digits");
    const std::string_view text = values[name];
    MacKey key;
    if (text.size() != 64) return wrong;
    for (std::size_t i = 0; i < key.size(); i++) {
        const auto byte = fromDigits(text.substr(2 * i, 2), 16);
        if (!byte) return wrong;
        key[i] = static_cast<u8>(*byte);
    }
    return key;
}

// Values of a key file come from that file alone, never from the environment.
Result<Values> readSecret(const std::string& path) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return Error(fromErrno(errno), path + ": the key cannot be read (" + std::strerror(errno) + ")");
    struct stat st;
    char text[4096];
    const bool known = ::fstat(fd, &st) == 0;
    const ssize_t n = known && S_ISREG(st.st_mode) ? ::read(fd, text, sizeof text) : -1;
    ::close(fd);
    if (known && (st.st_mode & 077) != 0)
        return Error(Code::Denied,
                     path + ": others can read this key, so it is refused; use `chmod 600`, and consider making a new key");
    if (n < 0) return Error(Code::Invalid, path + ": the key cannot be read");
    Values values;
    const auto plain = plainText({text, static_cast<std::size_t>(n)});
    if (!plain) return Error(Code::Invalid, path + ": this is not a key file, " + plain.error().detail);
    u32 number = 0;
    for (std::string_view line : splitAt(*plain, '\n')) {
        number++;
        line = trimmed(line);
        if (line.empty() || line[0] == '#') continue;
        const auto equals = line.find('=');
        const std::string name(equals == line.npos ? "" : trimmed(line.substr(0, equals)));
        if (std::ranges::count(kNames, name) != 0) values[name] = unquoted(trimmed(line.substr(equals + 1)));
        else if (lowered(line.substr(0, 3)) == "tls") // This mistake would leave the traffic in clear.
            return Error(Code::Invalid, path + ": the line about TLS must be `tls = yes` or `tls = no`");
        else if (!Config::isSetting(name)) // The file may be a skua.conf, too.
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

Result<u16> generationFrom(Values& values, const std::string& path) {
    const auto number = values.contains("generation") ? parseCount(values["generation"], 0, kLastGeneration) : u64{0};
    if (!number) return Error(Code::Invalid, path + ": `generation`: " + number.error().detail);
    return static_cast<u16>(*number);
}

std::string generationLine(u16 number) { return number == 0 ? "" : fmt::format("generation = {}\n", number); }

Result<bool> switchFrom(const Values& values, const std::string& name, const std::string& path) {
    const auto text = values.find(name);
    if (text == values.end()) return false;
    const auto demanded = parseSwitch(text->second);
    if (!demanded) return Error(Code::Invalid, path + ": `" + name + "` must be yes or no");
    return demanded;
}

std::string tlsLine(bool demanded) { return demanded ? "tls = yes\n" : ""; }

bool goodName(std::string_view name) {
    const auto allowed = [](unsigned char c) { return c > 0x20 && c != 0x7f && c != '/'; };
    return !name.empty() && name.size() <= kMaxPeerName && std::ranges::all_of(name, allowed);
}

} // namespace

// --- the cluster's key --------------------------------------------------------------------------------

Generation::Generation(ClusterId cluster, u16 number, const MacKey& secret)
    : cluster_(cluster), number_(number), secret_(secret), readKey_(derive("read")) {}

// The cluster's id is part of every purpose: no key of one cluster is good in another.
MacKey Generation::derive(std::string_view kind, std::string_view rest) const {
    return deriveKey(secret_, fmt::format("{} {}{}{}", kind, toHex(cluster_.value), rest.empty() ? "" : " ", rest));
}
MacKey Generation::receiptKey(BlockServiceId service) const { return derive("receipt", std::to_string(service.value)); }
MacKey Generation::serverKey() const { return derive("server"); }
MacKey Generation::clientKey(std::string_view name, u32 version) const {
    return derive("client", fmt::format("{} {}", version, name));
}
u64 Generation::print() const { return firstBytes(derive("print", std::to_string(number_))); }
u32 Generation::setupVersion() const {
    return static_cast<u32>(kLeastNamed + firstBytes(derive("setup")) % (kMostNamed - kLeastNamed + 1));
}

Keys::Keys(ClusterId cluster, File file) : cluster_(cluster) { publish(std::move(file), {}); }

Generation Keys::randomGeneration(ClusterId cluster, u16 number) {
    MacKey key;
    randomFromKernel(key.data(), key.size());
    return {cluster, number, key};
}

Keys Keys::random(ClusterId cluster, bool tls) { return {cluster, File{{randomGeneration(cluster, 0)}, tls}}; }

Result<Keys> Keys::load(const std::string& path) {
    TRY(auto values, readSecret(path));
    TRY(const ClusterId cluster, clusterFrom(values["cluster"], path));
    if (values.contains("name")) return Error(Code::Invalid, path + " is a client's key, and not the cluster's key");
    TRY(const MacKey key, keyFrom(values, "key", path));
    TRY(const u16 generation, generationFrom(values, path));
    File file{{{cluster, generation, key}}};
    if (values.contains("next_key")) {
        TRY(const MacKey next, keyFrom(values, "next_key", path));
        file.generations.emplace_back(cluster, static_cast<u16>(generation + 1), next);
    }
    TRY(file.tls, switchFrom(values, "tls", path));
    TRY(file.secure, switchFrom(values, "secure", path));
    return Keys(cluster, std::move(file));
}

std::string Keys::text() const {
    const std::vector<Generation>& all = file().generations;
    return fmt::format("# The key of a SkuaFS cluster: who has it may do anything there.\ncluster = {}\nkey = {}\n{}{}{}{}",
                       toHex(cluster_.value), hex(all[0].secret()), generationLine(all[0].number()),
                       all.size() > 1 ? "next_key = " + hex(all[1].secret()) + "\n" : "", tlsLine(file().tls),
                       file().secure ? "secure = yes\n" : "");
}

Result<> Keys::save(const std::string& path) const { return writeSecret(path, text()); }

const Generation* Keys::find(u16 number) const {
    const std::vector<Generation>& all = accepted();
    const auto at = std::ranges::find(all, number, &Generation::number);
    return at == all.end() ? nullptr : &*at;
}

// A process whose file has only retired generations keeps the newest of them, with which all others refuse it.
void Keys::publish(File file, const KeySettings& settings) {
    std::vector<Generation> accepted = file.generations;
    if (accepted.size() > 1 && accepted[0].number() < settings.generation) std::swap(accepted[0], accepted[1]);
    if (accepted.size() > 1 && accepted[1].number() < settings.oldest) accepted.pop_back();
    shared_->states.push_back({std::move(file), settings, std::move(accepted)});
    shared_->current.store(&shared_->states.back(), std::memory_order_release);
}

void Keys::follow(const KeySettings& settings) {
    if (settings != state().settings) publish(file(), settings);
}

Result<> Keys::takeGenerations(const Keys& read) {
    const std::vector<Generation>& theirs = read.file().generations;
    const auto has = [&](const Generation& ours) { return std::ranges::count(theirs, ours.print(), &Generation::print) > 0; };
    if (!has(inUse())) return Error(Code::Invalid, fmt::format("it lacks generation {}, which is in use", inUse().number()));
    if (!std::ranges::all_of(accepted(), has) && inUse().number() > accepted().back().number())
        return Error(Code::Invalid, fmt::format("it lacks generation {}, which is not retired yet", accepted().back().number()));
    if (theirs.size() == file().generations.size() && std::ranges::all_of(file().generations, has)) return Ok{};
    publish({theirs, file().tls, file().secure}, state().settings);
    return Ok{};
}

KeyList firstKeysOf(const Keys& keys) {
    const Generation& first = keys.inUse();
    KeyList list{.version = {}, .settings = {keys.file().secure, first.number(), first.number()}, .keys = {}};
    if (!keys.file().secure) return list;
    KeyRow& key = list.keys.emplace_back();
    key.limits.key = kSetupKey;
    key.version = first.setupVersion();
    key.generation = first.number();
    key.of_setup = true;
    return list;
}

// --- what a process shows -------------------------------------------------------------------------------

Result<> checkKeyName(std::string_view name) {
    const auto plain = [](char c) { return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z'); };
    const auto allowed = [&](char c) { return plain(c) || c == '.' || c == '_' || c == '-' || c == '@'; };
    if (!name.empty() && name.size() <= kMaxPeerName && plain(name[0]) && std::ranges::all_of(name, allowed)) return Ok{};
    return Error(Code::Invalid,
                 "a key's name has 1 to 31 letters, digits, '.', '_', '-' and '@', and begins with a letter or a digit");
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
    c.generation = keys.inUse().number();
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
    const auto version = fromDigits(values["version"]);
    if (!version || values["version"].size() > 9) return Error(Code::Invalid, path + ": `version` must be a number");
    c.version = static_cast<u32>(*version);
    TRY(c.cluster, clusterFrom(values["cluster"], path));
    TRY(c.key, keyFrom(values, "key", path));
    TRY(c.generation, generationFrom(values, path));
    TRY(c.demands_tls, switchFrom(values, "tls", path));
    const auto limits = values.contains("limits") ? fromHex(values["limits"]) : u64{0};
    if (!limits) return Error(Code::Invalid, path + ": `limits` must be 16 hex digits");
    c.limits = *limits;
    return c;
}

std::string Credentials::clientText() const {
    return "# A client's key of a SkuaFS cluster: keep it secret.\nname = " + name + "\nversion = " + std::to_string(version) +
           "\ncluster = " + toHex(cluster.value) + "\nkey = " + hex(key) + "\n" + generationLine(generation) +
           (limits == 0 ? "" : "limits = " + toHex(limits) + "\n") + tlsLine(demands_tls);
}

Result<> Credentials::saveClient(const std::string& path) const { return writeSecret(path, clientText()); }

} // namespace skua::net
