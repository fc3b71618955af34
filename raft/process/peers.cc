#include "raft/process/peers.h"

#include <algorithm>
#include "core/base/log.h"

namespace skua::raft {

namespace {
constexpr u32 kMostFrames = 64; // under way to one host that wait for a connection or an answer
constexpr u64 kAskNs = 500 * kMillisecond;
} // namespace

net::GroupCaller Peers::makeCaller(ClientId client, net::CallerLimits limits) {
    return net::GroupCaller(ring_, pool_, directory_, client, Random(randomFromKernel()), limits);
}

void Peers::sendFrame(ServerId to, std::string body) {
    Way& way = ways_[to];
    const net::Address address = way.found.text.empty() ? directory_.addressOf(to) : way.found;
    if (address.text.empty()) return lost_.set();
    net::Message message{net::Kind::kRaft, std::move(body), {}};
    const bool ask = ring_.now().value >= way.asked.value + kAskNs;
    if (!ask && pool_.post(address, std::move(message))) return;
    if (way.under_way >= kMostFrames) return;
    way.under_way++;
    way.asked = ring_.now();
    // NOLINTNEXTLINE(bugprone-use-after-move): post() takes the message only if it returns true.
    tasks_.spawn(carryFrame(to, address, std::move(message)));
}

// Now and then one is to be answered: of a connection that leads nowhere any more TCP would tell late.
Task<> Peers::carryFrame(ServerId to, net::Address address, net::Message message) {
    const Monotonic asked = ring_.now();
    auto taken = co_await pool_.call(address, std::move(message), kSecond);
    ways_[to].under_way--;
    if (!taken) {
        if (taken.error().code == Code::OutcomeUnknown) pool_.drop(address, asked);
        lost_.set();
        if (ways_[to].found == address) ways_[to].found = {};
        log::debug("frame lost to={} why=\"{}\"", to.value, taken.error().message());
    }
}

Task<Result<std::string>> Peers::askHost(net::Address address, std::string request, u64 limit_ns) {
    net::Message message{net::Kind::kHost, std::move(request), {}};
    CO_TRY(net::Message answer, co_await pool_.call(address, std::move(message), limit_ns));
    co_return std::move(answer.body);
}

Task<std::vector<Peers::Found>> Peers::whoIsThere() {
    std::vector<Found> found;
    directory_.suspect(kRegistryGroup); // the configuration is read again
    const std::vector<net::Address> addresses = directory_.membersOf(kRegistryGroup);
    const std::string request = net::encodeRequest(HostStatus{});
    for (const net::Address& address : addresses) {
        const auto answer = co_await askHost(address, request, kSecond);
        if (HostStatus::Reply status; answer && wire::decode(*answer, status))
            found.push_back({address, status.self, status.name});
    }
    co_return found;
}

Task<> Peers::formRegistry(registry::RegistryConfig config, u32 founders, u64 self, std::function<bool()> formless,
                           std::function<void(std::string)> here) {
    Monotonic since; // all are there
    while (formless()) {
        std::vector<Found> found = co_await whoIsThere();
        std::ranges::sort(found, {}, &Found::name);
        const bool twice = std::ranges::adjacent_find(found, {}, &Found::name) != found.end();
        // Who is not among those that the configuration names comes to a registry that is there.
        const auto own = std::ranges::find(found, self, [](const Found& f) { return f.self.store; });
        const bool all = found.size() == founders && !twice && own != found.end();
        if (!all) since = Monotonic{};
        else if (since.value == 0) since = ring_.now();
        // One tells all, the others wait for it: their flags may say something else. It may have none that say so.
        const u64 place = static_cast<u64>(own - found.begin());
        bool told = all && ring_.now().value >= since.value + place * registry::kFormatPrecedence;
        std::map<std::string, u64> stores;
        for (const Found& f : found) stores[f.name] = f.self.store;
        const std::string format = net::encodeRequest(registry::formatOfRegistry(config, stores));
        // Servers that already belong to a registry are told first: they refuse, before an empty server begins another one.
        std::partition(found.begin(), found.end(), [](const Found& f) { return f.self.server.value != 0; });
        for (std::size_t i = 0; i < found.size() && told; i++) {
            if (found[i].self.store == self) continue;
            const auto done = co_await askHost(found[i].address, format);
            if (done) continue;
            static log::OncePerSecond often;
            if (often.allow())
                log::warn("registry not made yet, {} says \"{}\"{}", found[i].name, done.error().message(), often.skipped());
            told = false;
        }
        if (told) here(format);
        Sleep nap(ring_, told ? kSecond : 50 * kMillisecond);
        co_await nap;
    }
}

Task<> Peers::findRegistries() {
    while (true) {
        Event::Waiter due = lost_.wait();
        (void)co_await due;
        co_await sleepFor(ring_, 200 * kMillisecond);
        lost_.reset();
        const std::vector<Found> found = co_await whoIsThere();
        for (const Found& f : found)
            if (f.self.server.value != 0) ways_[f.self.server].found = f.address;
    }
}

} // namespace skua::raft
