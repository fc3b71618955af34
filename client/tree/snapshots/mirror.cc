#include "client/tree/snapshots/mirror.h"

#include <ranges>
#include "client/tree/snapshots/restore.h"
#include "client/tree/snapshots/tree_sync.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/config.h"

namespace skua::client {

struct Mirror::State {
    std::string pair;         // both notes
    SnapshotInfo done;        // in the source, of the last complete round
    SnapshotId done_there;    // its twin in the target
    SnapshotInfo pending;     // in the source, of a round that has begun to write
    bool incremental = false; // That round applies the changes since `done`.
    FIELDS(pair, done, done_there, pending, incremental)
};

namespace {

constexpr const char *kStateKey = "m", *kMirrorOf = "mirror of ", *kPromoting = "promoting", *kPromoted = "promoted";
constexpr const char *kMirrorTo = "mirror to ", *kOverwritten = "mirror of what it overwrote";
constexpr const char* kBeforeComparison = "what a mirror had before it compared the trees";
constexpr std::array kFaultsOfSnapshot{Code::Stale, Code::Corrupt, Code::Io, Code::TooLarge, Code::OverQuota, Code::NoSpace};

// A cluster that was restored from a backup may have given the number to another snapshot.
bool has(const SnapshotList& list, const SnapshotInfo& wanted) {
    return std::ranges::any_of(list.snapshots,
                               [&](const SnapshotInfo& one) { return one.id == wanted.id && one.name == wanted.name; });
}
bool isCopy(const SnapshotInfo& snapshot) { return snapshot.note.starts_with(kMirrorOf); }
bool isPromotion(const SnapshotInfo& snapshot) { return snapshot.note == kPromoting || snapshot.note == kPromoted; }

template <class Wanted>
SnapshotInfo newest(const SnapshotList& list, const Wanted& wanted) {
    const auto all = std::views::reverse(list.snapshots);
    const auto found = std::ranges::find_if(all, wanted);
    return found == all.end() ? SnapshotInfo{} : *found;
}

Error needsOverwrite(const VolumeRef& target, const std::string& why) {
    return {Code::Conflict,
            "the target " + target.path + " " + why + "; --overwrite takes a snapshot of it, and then replaces it"};
}

// Returns the snapshot's name. There is at most one after each complete copy, however often the round fails.
Task<Result<std::string>> keepBeforeComparison(Client& client, VolumeRef target, SnapshotList list) {
    SnapshotInfo kept = newest(list, [](const SnapshotInfo& one) { return one.note == kBeforeComparison; });
    if (kept.id < newest(list, isCopy).id) {
        CO_TRY(kept, co_await createSnapshotNow(client, target, "overwritten", kBeforeComparison));
    }
    co_return kept.name;
}

// What --overwrite has kept counts only if the volume has had no complete copy since it was last promoted.
SnapshotInfo stateToPromote(const SnapshotList& list) {
    const SnapshotInfo complete = newest(list, [](const SnapshotInfo& one) { return isCopy(one) && one.note != kOverwritten; });
    const SnapshotInfo promoted = newest(list, [](const SnapshotInfo& one) { return one.note == kPromoted; });
    return complete.id > promoted.id ? complete : newest(list, isCopy);
}

} // namespace

std::string volumeName(Client& client, const VolumeRef& volume) {
    return toHex(client.cluster.map().cluster.value) + "." + toHex(volume.id.value);
}

Mirror::Mirror(Client& source, VolumeRef from, Client& target, VolumeRef to, store::Kv& state)
    : source_(source),
      target_(target),
      from_(std::move(from)),
      to_(std::move(to)),
      state_(state),
      sourceNote_(kMirrorTo + volumeName(target, to_)),
      targetNote_(kMirrorOf + volumeName(source, from_)) {}

Mirror::State Mirror::load() const {
    State state;
    const auto bytes = state_.get(kStateKey);
    return bytes && wire::decode(*bytes, state) ? state : State{};
}

Result<> Mirror::store(const State& state) {
    store::Batch row;
    row.put(kStateKey, wire::encode(state));
    if (state_.write(row) && state_.flush()) return Ok{};
    return stateFolderFailed();
}

Wall Mirror::copiedUpTo() const { return load().done.taken; }
SnapshotId Mirror::unfinished() const { return load().pending.id; }

// After an interruption, only the end of the round can tell the mirror's own changes from those of others.
Task<Result<>> Mirror::checkTarget(SnapshotList list, bool interrupted) {
    const SnapshotInfo copy = newest(list, isCopy);
    if (newest(list, isPromotion).id > copy.id) co_return needsOverwrite(to_, "was promoted");
    if (interrupted) co_return Ok{};
    if (copy.note == targetNote_) {
        Changes changes(state_);
        CO_TRY_OK(co_await changes.find(target_, to_, copy, kPresentState));
        if (changes.empty()) co_return changes.intact();
        co_return needsOverwrite(to_, "has changed since its snapshot " + copy.name + " (`skua snapshot diff` shows how)");
    }
    CO_TRY_AT(to_.path, const Attributes top, co_await target_.metadata.inodes.getAttr(to_.top()));
    if (top.entries == 0) co_return Ok{};
    co_return needsOverwrite(to_, "has files that are no copy of this source");
}

// Finds the round to go on with, or begins one.
Task<Result<>> Mirror::begin(State& state, MirrorOptions options, MirrorRound& round) {
    const std::string pair = sourceNote_ + ", " + targetNote_;
    if (!state.pair.empty() && state.pair != pair && !options.overwrite)
        co_return Error(Code::Invalid, "the --state folder belongs to a mirror of other volumes");
    CO_TRY(const SnapshotList here, co_await listSnapshots(source_, from_));
    CO_TRY(const SnapshotList there, co_await listSnapshots(target_, to_));
    const bool interrupted = state.pending.id != SnapshotId{};
    if (!options.overwrite) { CO_TRY_OK(co_await checkTarget(there, interrupted)); }
    // Attempts that have failed, or a lost state, leave some behind.
    for (const SnapshotInfo& one : here.snapshots)
        if (one.note == sourceNote_ && one.id != state.done.id && one.id != state.pending.id) {
            CO_TRY_OK(co_await deleteSnapshot(source_, from_, one.name));
        }
    if (options.overwrite) {
        CO_TRY(const SnapshotInfo first, co_await createSnapshotNow(source_, from_, "mirror", sourceNote_));
        // As the newest copy, it also ends a promotion. It never passes for a copy of the source.
        CO_TRY(const SnapshotInfo kept, co_await createSnapshotNow(target_, to_, "overwritten", kOverwritten));
        round.overwritten = kept.name;
        if (!state_.replace("", "\xff", {})) co_return stateFolderFailed();
        state = {pair, {}, {}, first, false};
        co_return store(state);
    }
    const SnapshotInfo twin = newest(there, isCopy);
    const bool based = has(here, state.done) && twin.id == state.done_there && !options.verify;
    const bool goes_on = has(here, state.pending);
    state.pair = pair;
    state.incremental = based && (goes_on ? state.incremental : !interrupted);
    // A comparison undoes all that differs. The source may have been restored from an older backup, and after an interruption the
    // target may have changes by others.
    const auto isOriginal = [&](const SnapshotInfo& one) { return one.note == sourceNote_ && twin.name.starts_with(one.name); };
    if (!state.incremental && twin.note == targetNote_ && (interrupted || std::ranges::none_of(here.snapshots, isOriginal))) {
        CO_TRY(round.overwritten, co_await keepBeforeComparison(target_, to_, there));
    }
    if (!goes_on) { CO_TRY(state.pending, co_await createSnapshotNow(source_, from_, "mirror", sourceNote_)); }
    co_return store(state);
}

// The name is taken if an interruption came just after this, or if the source has used it twice within a second.
Task<Result<SnapshotInfo>> Mirror::takeTwin(std::string name) {
    CO_TRY(const SnapshotList there, co_await listSnapshots(target_, to_));
    CO_TRY_OK(co_await checkTarget(there, true));
    auto twin = co_await createSnapshot(target_, to_, name, targetNote_);
    if (twin.code() == Code::Exists) twin = co_await createSnapshotNow(target_, to_, name, targetNote_);
    co_return twin;
}

// Returns the twin.
Task<Result<SnapshotInfo>> Mirror::copy(State state, MirrorOptions options, MirrorRound& round, Tally& tally) {
    CO_TRY(const SnapshotList there, co_await listSnapshots(target_, to_));
    const SnapshotInfo previous = newest(there, isCopy);
    Changes changes(state_), begun(state_, Changes::kSlots), made(state_, 2 * Changes::kSlots);
    if (state.incremental) {
        CO_TRY_OK(co_await changes.find(source_, from_, state.done, state.pending));
        CO_TRY_OK(co_await begun.find(target_, to_, previous, kPresentState));
    }
    const SnapshotTree source(source_, from_, state.pending);
    Images images(state_, source_.clock, /*same_volume=*/false);
    const std::string staging = ".skua-mirror-" + std::to_string(state.pending.id.value);
    const SyncOptions how{state.pending.id, staging, &begun, options.verify, options.bytes_per_s, options.sizes};
    TreeSync sync(source, target_, to_, images, state_, how, tally);
    const Changes* const known = state.incremental ? &changes : nullptr;
    CO_TRY_OK_AT(to_.path, co_await sync.run(known));
    round.compared = !state.incremental;
    round.mended = sync.mended();

    CO_TRY(const SnapshotInfo twin, co_await takeTwin(state.pending.name));
    if (previous.note != targetNote_) co_return twin;
    const SnapshotTree copied(target_, to_, twin);
    Result<> checked = co_await made.find(target_, to_, previous, twin);
    if (checked) checked = co_await sync.check(copied, made);
    if (checked) co_return twin;
    CO_TRY_OK(co_await deleteSnapshot(target_, to_, twin.name));
    if (checked.code() != Code::Conflict) co_return checked.error();
    co_return needsOverwrite(to_, "was changed by somebody else during a round (" + checked.error().detail + ")");
}

// Also those that an interruption has left.
Task<Result<>> Mirror::deleteOld(State state, u32 keep) {
    CO_TRY(const SnapshotList here, co_await listSnapshots(source_, from_));
    for (const SnapshotInfo& one : here.snapshots)
        if (one.note == sourceNote_ && one.id != state.done.id) { CO_TRY_OK(co_await deleteSnapshot(source_, from_, one.name)); }
    CO_TRY(SnapshotList there, co_await listSnapshots(target_, to_));
    std::erase_if(there.snapshots, [&](const SnapshotInfo& one) { return one.note != targetNote_; });
    for (std::size_t n = 0; n + std::max(keep, 1u) < there.snapshots.size(); n++) {
        CO_TRY_OK(co_await deleteSnapshot(target_, to_, there.snapshots[n].name));
    }
    co_return Ok{};
}

Task<Result<MirrorRound>> Mirror::round(MirrorOptions options, Tally& tally) {
    if (volumeName(source_, from_) == volumeName(target_, to_))
        co_return Error(Code::Invalid, "a volume cannot be its own mirror");
    if (to_.id.none())
        co_return Error(Code::Invalid, "the target cannot be the root volume; `skua volume create PATH` makes a volume for it");
    if (target_.metadata.limits() && target_.metadata.limits()->squash)
        co_return Error(Code::Invalid, "the target's key is squashed, so it cannot keep the owners of files; use another key");
    State state = load();
    MirrorRound round;
    CO_TRY_OK(co_await begin(state, options, round));
    const auto twin = co_await copy(state, options, round, tally);
    // The fault may lie in this snapshot. Without it, the next round takes a new one, and compares the trees.
    // If the state cannot be written, that is the fault.
    if (std::ranges::count(kFaultsOfSnapshot, twin.code()) > 0 && store(state))
        (void)co_await deleteSnapshot(source_, from_, state.pending.name);
    CO_TRY_OK(twin);
    round.snapshot = state.done = std::exchange(state.pending, {});
    state.done_there = twin->id;
    CO_TRY_OK(store(state));
    CO_TRY_OK(co_await deleteOld(state, options.keep));
    co_return round;
}

std::string purposeOf(const SnapshotInfo& snapshot) {
    if (snapshot.note == kOverwritten) return "what a mirror has overwritten";
    if (snapshot.note == kPromoting) return "what a promotion has undone";
    if (snapshot.note == kPromoted) return "keeps mirrors from writing here";
    if (isCopy(snapshot)) return "a mirror's complete copy";
    return snapshot.note.starts_with(kMirrorTo) ? "a mirror's source" : snapshot.note;
}

Task<Result<Promoted>> promoteMirror(Client& client, VolumeRef volume, Tally& tally) {
    CO_TRY(const SnapshotList list, co_await listSnapshots(client, volume));
    const SnapshotInfo copy = stateToPromote(list), promotion = newest(list, isPromotion);
    if (copy.id == SnapshotId{}) co_return pathError(Code::Invalid, volume.path + " has no complete copy of a mirror");
    if (promotion.id > copy.id && promotion.note == kPromoted)
        co_return pathError(Code::Exists, volume.path + " is promoted already");
    CO_TRY(const SnapshotInfo before, co_await createSnapshotNow(client, volume, "before-promotion", kPromoting));
    CO_TRY(const bool undone, co_await restoreSnapshot(client, volume, copy, before, tally));
    CO_TRY_OK(co_await createSnapshotNow(client, volume, "promoted", kPromoted));
    if (!undone) { CO_TRY_OK(co_await deleteSnapshot(client, volume, before.name)); }
    const Promoted promoted{copy, undone ? before.name : ""};
    co_return promoted;
}

} // namespace skua::client
