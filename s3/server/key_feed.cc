#include "s3/server/key_feed.h"

#include "core/base/log.h"

namespace skua::s3 {

namespace {

// Requests with wrong keys cannot make the gateway ask the registry more often than kLeastPause allows.
constexpr u64 kAskEvery = kSecond, kLeastPause = 50 * kMillisecond, kRefreshWithin = 2 * kSecond, kLookEvery = 10 * kMillisecond;

} // namespace

KeyFeed::KeyFeed(client::Process& process)
    : process_(process), keys_(*process.credentials().keys), gate_(process.ring(), keys_, process.config().path("cluster_key")) {}

std::shared_ptr<const KeyFeed::Known> KeyFeed::known() const {
    const std::lock_guard lock(mutex_);
    return known_;
}

// A rotation of the cluster's key does not wait for gateways, so the file may come late, or only after the rotation has ended.
void KeyFeed::readKeyFile() {
    const auto read = net::Keys::load(process_.config().path("cluster_key"));
    if (!read || read->cluster() != keys_.cluster()) return;
    const net::Generation* const next = read->find(static_cast<u16>(keys_.inUse().number() + 1));
    const net::Generation& newer = next ? *next : read->inUse();
    if (newer.number() > keys_.inUse().number()) (void)keys_.takeGenerations({keys_.cluster(), {{keys_.inUse(), newer}}});
}

Task<Result<>> KeyFeed::ask() {
    const net::KeyVersion before = gate_.list().version;
    const registry::GetKeys request{before};
    auto changes = co_await process_.client().metadata.caller.query(kRegistryGroup, request);
    if (!changes || !keys_.find(gate_.list().settings.generation)) readKeyFile();
    if (!changes) co_return changes.error();
    gate_.install(std::move(*changes));
    std::vector<std::string> registry;
    for (const net::Address& address : process_.client().cluster.registry()) registry.push_back(address.text);
    if (const auto old = known(); !old || gate_.list().version != before || old->registry != registry) {
        auto now = std::make_shared<const Known>(Known{gate_.list(), std::move(registry)});
        const std::lock_guard lock(mutex_);
        known_ = std::move(now);
    }
    if (!keys_.find(gate_.list().settings.generation))
        co_return Error(Code::Stale, "cluster.key lacks the generation in use; copy it from a server");
    co_return Ok{};
}

Task<> KeyFeed::run() {
    while (!wake_.isSet()) {
        wanted_ = false;
        begun_++;
        const Result<> asked = co_await ask();
        ended_++;
        const std::string trouble = asked ? "" : "The gateway cannot follow the list of keys: " + asked.error().message() + ".";
        if (std::exchange(trouble_, trouble) != trouble && !asked && !wake_.isSet())
            log::warn("keys not followed why=\"{}\"", asked.error().message());
        co_await sleepFor(process_.ring(), kLeastPause);
        if (wanted_) continue;
        auto due = wake_.wait(process_.ring(), kAskEvery);
        (void)co_await due;
    }
}

Task<> KeyFeed::refresh(Clock& clock) {
    const u64 earlier = begun_, until = clock.now().value + kRefreshWithin;
    if (!wanted_.exchange(true)) process_.ring().post([this] { wake_.pulse(); });
    while (ended_ <= earlier && clock.now().value < until) co_await sleepFor(clock, kLookEvery);
}

} // namespace skua::s3
