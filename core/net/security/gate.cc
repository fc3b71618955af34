#include "core/net/security/gate.h"

#include "core/base/log.h"

namespace skua::net {

Entrance Gate::admit(std::string_view name, u32 version) const {
    const u64 now = clock_.now().value;
    if (!firstAsked_) firstAsked_ = Monotonic{now};
    const bool stored = list_.version != KeyVersion{};
    if (!confirmed_ && (stored ? now < firstAsked_->value + kTrustsStoredAfter : lost_)) return {Refusal::kUnknownYet};
    if (!isNamed(version)) return {keys_.secure() ? Refusal::kUnnamed : Refusal::kNone};

    // A registry that is being rebuilt has no list at first, so only a list with changes can show that a key is gone.
    const auto row = std::ranges::lower_bound(list_.keys, name, {}, &KeyRow::name);
    if (row == list_.keys.end() || row->name() != name || (row->version != version && row->previous != version))
        return {stored && confirmed_ && now < confirmed_->value + kCurrentFor ? Refusal::kRevoked : Refusal::kUnknownYet};
    switch (row->state) {
        case KeyState::kActive:
            return {Refusal::kNone, row->limits.any() ? std::make_shared<const Limits>(row->limits) : nullptr};
        case KeyState::kSuspended: return {Refusal::kSuspended};
        case KeyState::kExpired: return {Refusal::kExpired};
        case KeyState::kRevoked: break;
    }
    return {Refusal::kRevoked};
}

void Gate::install(KeyList list) {
    if (list.version <= list_.version) return;
    list_.version = list.version;
    // A registry that was restored from an older backup must not reopen the cluster.
    const KeySettings settings = list_.settings = higherOf(list_.settings, list.settings);
    if (list.whole) list_.keys.clear();
    for (KeyRow& row : list.keys) {
        const auto at = std::ranges::lower_bound(list_.keys, row.name(), {}, &KeyRow::name);
        if (at != list_.keys.end() && at->name() == row.name()) *at = std::move(row);
        else list_.keys.insert(at, std::move(row));
    }
    if (keys_.file().generations.back().number() < settings.generation) reread();
    keys_.follow(settings);
    if (onChange_) onChange_();
}

void Gate::hear(KeyVersion version) {
    if (version > list_.version) return behind_.set();
    // An older list comes from a registry that was made anew, and says nothing about ours.
    if (version == list_.version) confirmed_ = clock_.now();
}

// The read blocks the loop. That happens only while an administrator rotates the key.
void Gate::reread() {
    if (keyFile_.empty()) return;
    const auto read = Keys::load(keyFile_);
    const Result<> taken = read ? keys_.takeGenerations(*read) : read.error();
    const std::string trouble = taken ? "" : read ? keyFile_ + ": " + taken.error().detail : taken.error().detail;
    if (std::exchange(trouble_, trouble) != trouble && !taken)
        log::error("the cluster's key is not read again why=\"{}\"", trouble);
}

AskAboutKeys::Reply Gate::answer(const AskAboutKeys& ask) {
    if (ask.wanted > list_.version) behind_.set();
    if (ask.reread) reread();
    AskAboutKeys::Reply reply{list_.version, {}, trouble_, {}};
    for (const Generation& one : keys_.accepted()) reply.prints.push_back(one.print());
    return reply;
}

} // namespace skua::net
