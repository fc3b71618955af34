// AddKey, RotateKey, ExtendKey and the other changes of the list of named keys (registry/keys.h).
#include "registry/keys.h"

#include <fmt/format.h>
#include "core/net/security/keys.h"
#include "registry/ops/apply.h"

namespace skua::registry {

namespace {

Wall after(Wall now, u64 ns) { return {now.value + std::min(ns, ~now.value - 1)}; }

Result<net::KeyRow> keyNamed(const Context& c, const std::string& name) {
    TRY_OK(net::checkKeyName(name));
    return NamedKeys::find(c.rows, {name},
                           Error(Code::NotFound, "there is no key '" + name + "'; `skua admin key list` shows all keys"));
}

Result<net::KeyRow> livingKey(const Context& c, const std::string& name) {
    TRY(net::KeyRow key, keyNamed(c, name));
    if (key.ended())
        return Error(Code::Conflict,
                     "the key '" + name + "' is revoked or has expired; `skua admin key add` makes a new one" +
                         (key.state == net::KeyState::kExpired ? ", and `skua admin key extend` renews this one" : ""));
    return key;
}

Result<> setSecret(const Context& c, net::KeyRow& key, const NewSecret& secret) {
    if (!net::isNamed(secret.version) || secret.version > net::kMostNamed || secret.version == key.version)
        return Error(Code::Invalid, "this is no new version of a named key");
    if (const u16 in_use = keys::settingsOf(c.rows).generation; secret.generation < in_use)
        return Error(Code::Conflict, fmt::format("the cluster uses generation {} of its key, and cluster.key here lacks it; "
                                                 "copy that file from a server",
                                                 in_use));
    key.version = secret.version;
    key.generation = secret.generation;
    return Ok{};
}

ChangedKey stored(Context& c, net::KeyRow key) {
    keys::put(c.rows, key);
    return {keys::versionOf(c.rows, c.meta.version.epoch), std::move(key)};
}

Result<> checkLimits(const net::Limits& limits) {
    TRY_OK(net::checkKeyName(limits.key));
    if (limits.rights > net::kAllRights || (limits.rights != 0 && !limits.has(net::Right::kWrite)))
        return Error(Code::Invalid, "a read-only key has no other rights");
    if (!limits.confined()) return Ok{};
    if (!limits.volume.wellFormed() || !limits.volume.isDirectory()) return Error(Code::Invalid, "a volume is a directory");
    if (limits.has(net::Right::kQuota)) return Error(Code::Invalid, "a key of one volume cannot have the right 'quota'");
    return Ok{};
}

} // namespace

template <>
Result<ChangedKey> apply(Context& c, const AddKey& op) {
    TRY_OK(checkLimits(op.limits));
    const auto old = NamedKeys::get(c.rows, {op.limits.key});
    if (old && !old->ended())
        return Error(Code::Exists, "there is a key '" + op.limits.key + "' already; rotate it, or revoke it first");
    const bool full = !old && KeyMetas::get(c.rows, {}).value_or(KeyMeta{}).count >= net::kMostKeys;
    if (full && keys::dropEnded(c.rows) >= net::kMostKeys)
        return Error(Code::TooLarge, fmt::format("a cluster has at most {} keys; revoke some", net::kMostKeys));
    net::KeyRow key;
    key.limits = op.limits;
    key.version = old ? old->version : 0;
    TRY_OK(setSecret(c, key, op.secret));
    key.clear = op.clear;
    key.of_setup = op.of_setup;
    key.made = c.now.wall;
    if (op.lives_ns != 0) key.expires = after(c.now.wall, op.lives_ns);
    return stored(c, std::move(key));
}

template <>
Result<ChangedKey> apply(Context& c, const RotateKey& op) {
    TRY(net::KeyRow key, livingKey(c, op.name));
    key.previous = op.keep_ns == 0 ? 0 : key.version;
    key.previous_until = op.keep_ns == 0 ? Wall{} : after(c.now.wall, op.keep_ns);
    TRY_OK(setSecret(c, key, op.secret));
    if (op.lives_ns) key.expires = *op.lives_ns == 0 ? Wall{} : after(c.now.wall, *op.lives_ns);
    return stored(c, std::move(key));
}

template <>
Result<ChangedKey> apply(Context& c, const ExtendKey& op) {
    TRY(net::KeyRow key, keyNamed(c, op.name));
    const bool retired = key.generation < keys::settingsOf(c.rows).oldest;
    if (key.state == net::KeyState::kRevoked || retired)
        return Error(Code::Conflict, fmt::format("the key '{}' {}; `skua admin key add` makes a new one", op.name,
                                                 retired ? "comes from a cluster key that is retired" : "is revoked"));
    if (key.state == net::KeyState::kExpired) key.state = net::KeyState::kActive;
    if (key.previous_until <= c.now.wall) key.previous = 0;
    key.expires = op.lives_ns == 0 ? Wall{} : after(c.now.wall, op.lives_ns);
    return stored(c, std::move(key));
}

template <>
Result<ChangedKey> apply(Context& c, const RevokeKey& op) {
    TRY(net::KeyRow key, keyNamed(c, op.name));
    key.state = net::KeyState::kRevoked;
    return stored(c, std::move(key));
}

template <>
Result<ResumeKeys::Reply> apply(Context& c, const ResumeKeys& op) {
    std::vector<net::KeyRow> chosen;
    if (op.names.empty()) chosen = keys::listSince(c.rows, c.meta.version.epoch, {}).keys;
    for (const std::string& name : op.names) { TRY(chosen.emplace_back(), livingKey(c, name)); }
    ResumeKeys::Reply reply;
    for (net::KeyRow& key : chosen) {
        if (key.state != net::KeyState::kSuspended) continue;
        key.state = net::KeyState::kActive;
        keys::put(c.rows, key);
        reply.resumed++;
    }
    reply.version = keys::versionOf(c.rows, c.meta.version.epoch);
    return reply;
}

template <>
Result<net::KeyVersion> apply(Context& c, const RaiseKeySettings& op) {
    if (op.settings.oldest > std::max(op.settings.generation, keys::settingsOf(c.rows).generation))
        return Error(Code::Invalid, "the generation in use cannot be retired");
    keys::raise(c.rows, op.settings);
    return keys::versionOf(c.rows, c.meta.version.epoch);
}

template <>
Result<Done> apply(Context& c, const ExpireKeys& op) {
    for (const std::string& name : op.names) {
        auto key = livingKey(c, name);
        if (!key) continue;
        if (key->expires != Wall{} && key->expires <= c.now.wall) key->state = net::KeyState::kExpired;
        else if (key->previous != 0 && key->previous_until <= c.now.wall) key->previous = 0;
        else continue; // it was rotated meanwhile
        keys::put(c.rows, *key);
    }
    return Done{};
}

} // namespace skua::registry
