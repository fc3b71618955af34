#include "s3/server/accounts.h"

#include <fmt/format.h>
#include "client/admin/keys.h"
#include "client/admin/s3_secret.h"
#include "core/base/random.h"
#include "s3/ops/room.h"

namespace skua::s3 {

namespace {

constexpr u64 kIdleNs = kMinute, kStartWithin = 10 * kSecond, kRequestWithin = 45 * kSecond;

// S3's clients give up after a minute. The budgets come on top of the Room that each transfer has.
client::ClientOptions optionsFor(std::vector<std::string> registry) {
    client::ClientOptions options;
    options.registry = std::move(registry);
    options.client = ClientId{std::max<u64>(1, randomFromKernel())};
    options.seed = randomFromKernel();
    options.limits.total_ns = options.space_wait_ns = kRequestWithin;
    options.span_budget = options.span_budget_more = Room::kMostForOne / 2;
    options.read_ahead_budget = 2 * Room::kMostForOne;
    return options;
}

} // namespace

// The list does not say from which generation the previous version of a key comes.
Outcome<Accounts::Match> Accounts::match(const Signature& signature) const {
    const auto known = feed_.known();
    if (!known) return Fault(Why::ServiceUnavailable, "The gateway has not got the list of keys from the registry.");
    const auto& keys = known->list.keys;
    const auto key = std::ranges::lower_bound(keys, signature.keyId(), {}, &net::KeyRow::name);
    if (key == keys.end() || key->name() != signature.keyId() || key->state != net::KeyState::kActive)
        return Fault(Why::InvalidAccessKeyId, "The access key id is not the name of an active key of this cluster.");
    for (const u32 version : {key->version, key->previous}) {
        for (const net::Generation& generation : feed_.keys().accepted()) {
            if (version == 0 || (version == key->version && generation.number() != key->generation)) continue;
            Match found{*key, admin::s3SecretOf(generation, key->name(), version)};
            found.key.version = version;
            found.key.generation = generation.number();
            if (signature.isBy(found.secret)) return found;
        }
    }
    return Fault(Why::SignatureDoesNotMatch, "The signature is wrong. Check the secret key; it changes when the key is rotated.");
}

std::vector<net::KeyRow> Accounts::keyOfEachVolume(std::size_t most) const {
    std::vector<net::KeyRow> chosen;
    const auto known = feed_.known();
    if (!known) return chosen;
    for (const net::KeyRow& key : known->list.keys) {
        if (key.state != net::KeyState::kActive) continue;
        const auto same = std::ranges::find(chosen, key.limits.volume, [](const net::KeyRow& one) { return one.limits.volume; });
        if (same == chosen.end()) chosen.push_back(key);
        else if (same->limits.squash) *same = key;
        if (chosen.size() == most) break;
    }
    return chosen;
}

Task<Outcome<std::shared_ptr<Account>>> Accounts::open(net::KeyRow key) {
    const std::string id = fmt::format("{} {} {}", key.name(), key.version, key.generation);
    if (interrupted_) co_return Fault(Why::ServiceUnavailable, "The gateway is stopping.");
    std::shared_ptr<Account> account = open_.contains(id) ? open_.at(id) : nullptr;
    if (!account) {
        if (open_.size() + failed_.size() >= kMost) co_return Fault(Why::SlowDown, "The gateway serves too many keys at once.");
        CO_TRY(net::Credentials credentials, admin::credentialsOf(feed_.keys(), key));
        account = open_[id] = std::make_shared<Account>(ring_, std::move(credentials), optionsFor(feed_.known()->registry));
        account->client.coder = &coder_;
        account->client.blocks = blocks_;
        if (key.limits.any()) account->client.metadata.setLimits(std::make_shared<const net::Limits>(key.limits));
        account->started = co_await account->client.start(kStartWithin);
        if (!account->started) failed_.push_back(std::move(open_.extract(id).mapped()));
        account->ready.set();
    }
    auto ready = account->ready.wait();
    (void)co_await ready;
    CO_TRY_OK(account->started);
    account->used = ring_.now();
    co_return account;
}

Task<Outcome<Signer>> Accounts::signIn(const Signature& signature) {
    Outcome<Match> matched = match(signature);
    if (!matched) {
        co_await feed_.refresh(ring_);
        matched = match(signature);
    }
    CO_TRY(const Match found, matched);
    CO_TRY(auto account, co_await open(found.key));
    co_return Signer{std::move(account), signature.chain(found.secret)};
}

Task<> Accounts::endUnusedSince(Monotonic since) {
    std::vector<std::shared_ptr<Account>> ending;
    const auto ends = [&](const std::shared_ptr<Account>& account) {
        if (account.use_count() > 1) account->used = ring_.now();
        if (account.use_count() > 1 || account->used > since) return false;
        ending.push_back(account);
        return true;
    };
    std::erase_if(failed_, ends);
    std::erase_if(open_, [&](const auto& one) { return ends(one.second); });
    for (const auto& account : ending) {
        account->client.stop();
        co_await account->pool.stop();
        co_await account->client.stopped();
    }
}

Task<> Accounts::endIdle() {
    const u64 now = ring_.now().value;
    if (const auto known = feed_.known())
        for (const auto& [_, account] : open_) account->client.cluster.setRegistry(known->registry);
    return endUnusedSince({now - std::min(now, kIdleNs)});
}

void Accounts::interrupt() {
    interrupted_ = true;
    for (const auto& [_, account] : open_) account->client.stop();
}

Task<> Accounts::endAll() { return endUnusedSince(ring_.now()); }

} // namespace skua::s3
