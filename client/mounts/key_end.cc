#include "client/mounts/key_end.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/base/log.h"

namespace skua::client {

namespace {

constexpr u64 kLeastPauseNs = 10 * kSecond, kMostPauseNs = kHour;

u64 timeLeft(const KeyEnd& end, Wall now) { return end.at.value - std::min(end.at.value, now.value); }

// It rounds down, so that nobody comes too late.
std::string timeInWords(u64 ns) {
    if (ns >= 2 * kDay) return fmt::format("{} days", ns / kDay);
    if (ns >= 2 * kHour) return fmt::format("{} hours", ns / kHour);
    if (ns >= 2 * kMinute) return fmt::format("{} minutes", ns / kMinute);
    return fmt::format("{} s", ns / kSecond);
}

// The process continues with the key in its file when its own is refused (core/net/pool.h), so the end of that one counts.
Task<> warnOfKeyEnd(Process& process, std::shared_ptr<Event> ended) {
    net::Credentials key = process.credentials();
    const std::string file = process.config().path("key");
    Offload reader(process.ring(), 1, "key"); // the file may be in a mount of this process
    for (bool over = false; !over;) {
        Result<net::Credentials> read = Code::NotFound;
        Offload::Job job = reader.run([&] { read = net::Credentials::loadClient(file); });
        co_await job;
        if (read && read->cluster == key.cluster && read->limits == key.limits) key = *read;
        const std::optional<KeyEnd> end = co_await askKeyEnd(process.client(), key.version);
        const Wall now = process.client().clock.wall();
        if (end && end->soon(now))
            log::warn("its key ends soon, and nothing can be committed then key={} why=\"{}\"", end->name, end->text(now));
        const u64 pause = end ? std::clamp(timeLeft(*end, now) / 2, kLeastPauseNs, kMostPauseNs) : kMostPauseNs;
        auto waiting = ended->wait(process.ring(), pause);
        over = co_await waiting;
    }
}

} // namespace

std::string KeyEnd::text(Wall now) const {
    const std::string left = timeInWords(timeLeft(*this, now));
    if (rotated)
        return fmt::format(
            "The key '{0}' was rotated, and the version here expires in {1}. Replace its file by the one that "
            "`skua admin key show {0}` prints.",
            name, left);
    return fmt::format(
        "The key '{0}' expires in {1}. An administrator can extend it with `skua admin key extend {0} --expires 90d`.", name,
        left);
}

std::optional<KeyEnd> endOf(const net::KeyRow& key, u32 version) {
    if (key.ended()) return std::nullopt;
    const bool expires = key.expires != Wall{};
    if (version == key.previous && (!expires || key.previous_until < key.expires))
        return KeyEnd{key.name(), key.previous_until, true};
    if (expires) return KeyEnd{key.name(), key.expires, false};
    return std::nullopt;
}

Task<std::optional<KeyEnd>> askKeyEnd(Client& client, u32 version) {
    if (!net::isNamed(version)) co_return std::nullopt;
    const registry::GetKeys own{{0, version}};
    const auto list = co_await client.metadata.caller.query(kRegistryGroup, own);
    if (!list || list->keys.size() != 1) co_return std::nullopt;
    co_return endOf(list->keys.front(), version);
}

KeyWarnings::KeyWarnings(Process& process) {
    if (net::isNamed(process.credentials().version)) process.client().services.background().spawn(warnOfKeyEnd(process, ended_));
}

} // namespace skua::client
