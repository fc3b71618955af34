#include "registry/keys.h"

#include <fmt/format.h>

namespace skua::registry::keys {

namespace {

constexpr std::size_t kExpiredTogether = 1000;

KeyMeta metaOfKeys(const store::Reader& rows) { return KeyMetas::get(rows, {}).value_or(KeyMeta{}); }

// A list of changes cannot say that a row is gone, so everybody gets the whole list next.
void erase(store::Transaction& rows, const std::vector<net::KeyRow>& gone) {
    if (gone.empty()) return;
    for (const net::KeyRow& key : gone) {
        NamedKeys::erase(rows, {key.name()});
        KeyChanges::erase(rows, {key.changed});
    }
    KeyMeta meta = metaOfKeys(rows);
    meta.count -= static_cast<u32>(gone.size());
    meta.whole_since = ++meta.changes;
    KeyMetas::put(rows, {}, meta);
}

Wall endOf(const net::KeyRow& key) {
    Wall end{~u64{0}};
    if (key.ended()) return end;
    if (key.expires != Wall{}) end = key.expires;
    return key.previous == 0 ? end : std::min(end, key.previous_until);
}

} // namespace

net::KeySettings settingsOf(const store::Reader& rows) { return metaOfKeys(rows).settings; }

net::KeyVersion versionOf(const store::Reader& rows, u64 epoch) {
    const u64 changes = metaOfKeys(rows).changes;
    return {changes == 0 ? 0 : epoch, changes};
}

net::KeyList listSince(const store::Reader& rows, u64 epoch, net::KeyVersion since) {
    const KeyMeta meta = metaOfKeys(rows);
    net::KeyList list{versionOf(rows, epoch), meta.settings, since.epoch != epoch || since.number < meta.whole_since, {}};
    const auto add = [&](const ChangeNumber&, const KeyName& name) {
        if (auto key = NamedKeys::get(rows, name)) list.keys.push_back(std::move(*key));
        return true;
    };
    if (list.whole) list.keys = allThat<NamedKeys>(rows, [](const net::KeyRow&) { return true; });
    else if (since.number < meta.changes) KeyChanges::scan(rows, KeyChanges::All{}, add, ChangeNumber{since.number + 1});
    return list;
}

void put(store::Transaction& rows, net::KeyRow& key) {
    KeyMeta meta = metaOfKeys(rows);
    if (const auto old = NamedKeys::get(rows, {key.name()})) KeyChanges::erase(rows, {old->changed});
    else meta.count++;
    key.changed = ++meta.changes;
    NamedKeys::put(rows, {key.name()}, key);
    KeyChanges::put(rows, {key.changed}, {key.name()});
    KeyMetas::put(rows, {}, meta);
}

void raise(store::Transaction& rows, const net::KeySettings& settings) {
    KeyMeta meta = metaOfKeys(rows);
    const net::KeySettings raised = net::higherOf(meta.settings, settings);
    if (std::exchange(meta.settings, raised) == raised) return;
    meta.changes++;
    KeyMetas::put(rows, {}, meta);
}

u32 dropEnded(store::Transaction& rows) {
    erase(rows, allThat<NamedKeys>(rows, [](const net::KeyRow& key) { return key.ended(); }));
    return metaOfKeys(rows).count;
}

void suspendAll(store::Transaction& rows) {
    const auto doubtful = [](const net::KeyRow& key) { return key.state == net::KeyState::kActive && !key.of_setup; };
    for (net::KeyRow& key : allThat<NamedKeys>(rows, doubtful)) {
        key.state = net::KeyState::kSuspended;
        put(rows, key);
    }
}

void adopt(store::Transaction& rows, const net::KeyList& list) {
    if (list.keys.empty() && list.settings == net::KeySettings{}) return;
    erase(rows, allThat<NamedKeys>(rows, [](const net::KeyRow&) { return true; }));
    for (net::KeyRow key : list.keys) put(rows, key);
    raise(rows, list.settings);
    suspendAll(rows);
}

bool asksForOwnKey(std::string_view body) {
    GetKeys get;
    return net::isOneOf<GetKeys>(body) && wire::decode(body.substr(1), get) && get.since.epoch == 0 &&
           get.since.number >= net::kLeastNamed;
}

net::KeyList OwnKeys::of(const store::Reader& rows, u64 epoch, u64 version, const net::Limits* limits) {
    if (const net::KeyVersion now = versionOf(rows, epoch); now != indexed_) {
        const net::KeyList changed = listSince(rows, epoch, indexed_);
        if (changed.whole) names_.clear();
        for (const net::KeyRow& key : changed.keys)
            if (!key.limits.any()) names_[key.version] = names_[key.previous] = key.name();
        indexed_ = rows.failed() ? net::KeyVersion{} : now;
    }
    net::KeyList list{{}, {}, false, {}};
    const auto name = names_.find(version);
    if (!limits && name == names_.end()) return list;
    const auto key = NamedKeys::get(rows, {limits ? limits->key : name->second});
    if (key && (key->version == version || key->previous == version) && (limits || !key->limits.any())) list.keys.push_back(*key);
    return list;
}

void Watch::lead(const store::Reader& rows, raft::Time now, raft::Leader& leader) {
    if (now.age < nextLook_) return;
    nextLook_ = {now.age.value + kSecond};
    const bool may_end = now.sure && now.has(Feature::kVolumes);
    const u64 changes = metaOfKeys(rows).changes;
    if (std::exchange(seen_, changes) == changes && !(may_end && firstEnd_ <= now.wall)) return;
    ExpireKeys due;
    u32 suspended = 0;
    firstEnd_ = {~u64{0}};
    forEach<NamedKeys>(rows, [&](const net::KeyRow& key) {
        suspended += key.state == net::KeyState::kSuspended;
        firstEnd_ = std::min(firstEnd_, endOf(key));
        if (endOf(key) <= now.wall && due.names.size() < kExpiredTogether) due.names.push_back(key.name());
    });
    if (may_end && !due.names.empty()) leader.propose(net::encodeRequest(due));
    const std::string trouble = fmt::format(
        "{} suspended, because the registry may have lost revocations. Compare `skua admin key list` with your records, "
        "revoke what must not work, and run `skua admin key resume --all`.",
        suspended == 1 ? "One key is" : fmt::format("{} keys are", suspended));
    leader.trouble("keys", suspended == 0 ? "" : trouble);
}

} // namespace skua::registry::keys
