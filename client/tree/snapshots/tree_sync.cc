#include "client/tree/snapshots/tree_sync.h"

#include <ranges>
#include "client/tree/remove.h"
#include "client/tree/volumes.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/config.h"
#include "core/data/name_order.h"
#include "core/data/names.h"

namespace skua::client {

namespace {

constexpr int kMoveAttempts = 4;

shard::ContentVersion versionIn(const Attributes& a) { return {a.content, a.generation}; }
shard::DirEntry entryOf(const std::string& name, const Attributes& a) { return {0, name, a.inode, a}; }

} // namespace

TreeSync::TreeSync(const SnapshotTree& source, Client& target, VolumeRef volume, Images& images, SyncOptions options,
                   Tally& tally)
    : source_(source),
      target_(target),
      volume_(std::move(volume)),
      images_(images),
      options_(std::move(options)),
      copies_(source.client, target, options_.bytes_per_s, tally) {}

// A directory waits for what is in it, so it runs in its parent's task if all permits are taken.
Task<> TreeSync::start(TaskGroup& group, Task<Result<>> work, bool directory) {
    Semaphore& permits = directory ? directories_ : files_;
    if (directory && permits.free() == 0) co_return co_await finish(std::move(work), nullptr);
    co_await permits.acquire();
    group.spawn(finish(std::move(work), &permits));
    co_return Ok{};
}

Task<> TreeSync::finish(Task<Result<>> work, Semaphore* permits) {
    if (outcome_) {
        const Result<> done = co_await std::move(work);
        if (outcome_) outcome_ = done;
    }
    if (permits) permits->release();
    co_return Ok{};
}

shard::ContentVersion TreeSync::versionOf(const Entry& wanted) const {
    return {source_.real(wanted.attributes->content), wanted.attributes->generation};
}

// None: it is removed.
Task<Result<std::optional<TreeSync::Entry>>> TreeSync::inTarget(InodeId inode) {
    std::optional<Entry> found;
    const auto now = co_await target_.metadata().getAttr(inode);
    if (now.code() == Code::NotFound) co_return found;
    CO_TRY_OK(now);
    if (now->nlink > 0) found = entryOf("", *now);
    co_return found;
}

Task<Result<InodeId>> TreeSync::stagingFor(InodeId dir) {
    CO_TRY(const Policy policy, co_await target_.metadata().policyOf(dir));
    const InodeId parent = policy.quota_root.none() ? volume_.top() : policy.quota_root;
    const Owner root;
    Result<Attributes> made = Code::Exists;
    co_await makingStaging_.acquire();
    if (!staging_.contains(parent)) made = co_await target_.metadata().mkdir(parent, options_.staging, 0700, root);
    if (const InodeId id = made ? made->inode : made.error().inode; !id.none()) staging_[parent] = id; // or from an interruption
    makingStaging_.release();
    if (!staging_.contains(parent)) co_return made.error();
    co_return staging_[parent];
}

Task<Result<>> TreeSync::removeStaging() {
    for (const auto& one : staging_) {
        const std::vector<InodeId> dir{one.second};
        CO_TRY(const auto paths, co_await pathsOf(target_.metadata(), dir));
        if (paths.empty()) continue; // It was inside another one.
        CO_TRY_OK(co_await removeTree(target_, paths.begin()->second));
        CO_TRY_OK(co_await updateInode(images_.sourceOf(one.first)));
    }
    co_return Ok{};
}

// --- step 1 --------------------------------------------------------------------------------------------------

// An inode without an image may be one that an interrupted round has made, or one of an earlier mirror.
bool TreeSync::fits(const Entry& wanted, const Entry& there) {
    const InodeId source = source_.real(wanted.inode);
    if (const auto image = images_.find(source)) return image->target == there.inode;
    if (!there.attributes || wanted.inode.type() != there.inode.type() || !images_.sourceOf(there.inode).none()) return false;
    const Attributes &a = *wanted.attributes, &b = *there.attributes;
    if (!a.inode.isDirectory() && (!a.inode.isFile() || a.size != b.size || a.mtime != b.mtime)) return false;
    images_.put(source, {there.inode, versionOf(wanted), versionIn(b), options_.round});
    return true;
}

Task<Result<>> TreeSync::clear(Pair& pair) {
    if (!pair.there || (pair.wanted && fits(*pair.wanted, *pair.there))) co_return Ok{};
    const InodeId inode = std::exchange(pair.there, std::nullopt)->inode;
    std::optional<Attributes> elsewhere;
    if (!inode.isDirectory()) { CO_TRY(elsewhere, co_await source_.find(images_.sourceOf(inode))); }
    Result<InodeId> done = inode;
    if (inode.isDirectory() || elsewhere) {
        CO_TRY(const InodeId aside, co_await stagingFor(pair.dir));
        std::string name = toHex(inode.value);
        if (!inode.isDirectory()) name += toHex(pair.dir.value) + toHex(hashOfName(pair.name)); // It may have several names.
        done = co_await target_.metadata().rename(pair.dir, pair.name, aside, name, inode);
    } else {
        done = co_await target_.metadata().unlink(pair.dir, pair.name, inode);
    }
    if (!done && done.code() != Code::NotFound) co_return withPath(done.error(), pair.name); // It may have moved to its place.
    co_return Ok{};
}

Task<Result<>> TreeSync::lookAndClear(Pair& pair, InodeId wanted) {
    CO_TRY(const auto attributes, co_await source_.find(wanted));
    if (attributes) pair.wanted = entryOf(pair.name, *attributes);
    else if (!wanted.none()) co_return pathError(Code::Corrupt, pair.name + ": the snapshot has the name, but not its inode");
    const auto there = co_await target_.metadata().lookup(pair.dir, pair.name);
    if (there.code() == Code::NotFound || (there && isAlias(there->inode))) co_return Ok{};
    CO_TRY_OK_AT(pair.name, there);
    pair.there = entryOf(pair.name, there->attributes);
    co_return co_await clear(pair);
}

// --- step 2 --------------------------------------------------------------------------------------------------

// Another task may move it into the staging directory meanwhile.
Task<Result<>> TreeSync::moveDirectory(InodeId moved, InodeId dir, std::string name) {
    Metadata& metadata = target_.metadata();
    const RenameFlags flags{.no_replace = true};
    for (int attempt = 1;; attempt++) {
        CO_TRY(const InodeId parent, co_await metadata.getParent(moved));
        std::string old = toHex(moved.value);
        if (std::ranges::count(staging_ | std::views::values, parent) == 0) {
            CO_TRY(const auto entries, co_await entriesOf(metadata, parent));
            if (const auto found = std::ranges::find(entries, moved, &Entry::inode); found != entries.end()) old = found->name;
        }
        const auto done = co_await metadata.rename(parent, old, dir, name, moved, flags);
        if (done.code() == Code::NotFound && attempt < kMoveAttempts) continue;
        CO_TRY_OK(done);
        co_return Ok{};
    }
}

Task<Result<>> TreeSync::placeDirectory(Pair pair) {
    const InodeId source = source_.real(pair.wanted->inode);
    std::optional<Image> image = images_.find(source);
    if (image && !pair.there) {
        CO_TRY(pair.there, co_await inTarget(image->target));
        if (pair.there) { CO_TRY_OK(co_await moveDirectory(image->target, pair.dir, pair.name)); }
    }
    if (!pair.there) {
        CO_TRY(const Attributes made, co_await copies_.create(pair.dir, *pair.wanted));
        image = {made.inode, {}, {}, options_.round};
        images_.put(source, *image);
    }
    if (!image || (changes_ && image->round != options_.round)) co_return Ok{}; // The changes say what is to be done in it.
    co_return co_await syncDirectory(*pair.wanted, image->target, !pair.there);
}

Task<Result<>> TreeSync::placeFile(Pair pair) {
    const InodeId source = source_.real(pair.wanted->inode);
    if (const std::optional<Image> image = images_.find(source); image && !pair.there) {
        CO_TRY(pair.there, co_await inTarget(image->target));
        if (pair.there) { CO_TRY_OK(co_await target_.metadata().link(image->target, pair.dir, pair.name)); }
    } else if (pair.there && pair.wanted->attributes->nlink > 1) { // It may have been updated under another name.
        CO_TRY(pair.there, co_await inTarget(pair.there->inode));
    }
    if (pair.there) co_return co_await update(pair.dir, *pair.wanted, *pair.there);
    CO_TRY(const Attributes made, co_await copies_.create(pair.dir, *pair.wanted));
    images_.put(source, {made.inode, versionOf(*pair.wanted), versionIn(made), options_.round});
    co_return Ok{};
}

Task<Result<>> TreeSync::place(Pair pair) {
    const InodeId inode = pair.wanted->inode;
    Result<> done = Ok{};
    if (inode.isDirectory()) {
        done = co_await placeDirectory(pair);
    } else {
        while (placing_.contains(inode)) {
            const std::shared_ptr<Event> earlier = placing_.at(inode);
            auto waiting = earlier->wait();
            (void)co_await waiting;
        }
        placing_[inode] = std::make_shared<Event>();
        done = co_await placeFile(pair);
        placing_.extract(inode).mapped()->set();
    }
    CO_TRY_OK_AT(pair.name, done);
    co_return Ok{};
}

Task<Result<>> TreeSync::syncDirectory(Entry from, InodeId to, bool empty) {
    std::map<std::string, Pair> pairs;
    CO_TRY(std::vector<Entry> entries, co_await entriesOf(source_.client.metadata, from.inode));
    for (Entry& entry : entries) {
        if (!entry.attributes) co_return pathError(Code::Corrupt, entry.name + ": the snapshot has the name, but not its inode");
        pairs[entry.name] = {to, entry.name, entry, {}};
    }
    entries.clear();
    if (!empty) { CO_TRY(entries, co_await entriesOf(target_.metadata(), to)); }
    for (Entry& entry : entries)
        if (entry.name == options_.staging) staging_[to] = entry.inode;
        else pairs.try_emplace(entry.name, Pair{to, entry.name, {}, {}}).first->second.there = entry;
    TaskGroup group;
    for (auto& one : pairs)
        if (one.second.there) co_await start(group, clear(one.second));
    co_await group.all();
    for (auto& one : pairs)
        if (one.second.wanted && outcome_) co_await start(group, place(one.second), one.second.wanted->inode.isDirectory());
    co_await group.all();
    CO_TRY_OK(outcome_);
    co_return co_await updateInode(source_.real(from.inode));
}

// --- steps 3 and 4 -------------------------------------------------------------------------------------------

// Those that the source has changed, and those that an interrupted sync or somebody else has. None: all.
std::optional<Ranges> TreeSync::rangesToCopy(const Image& image, const Entry& from, const Entry& to) const {
    const auto editedSince = [](const Changes* changes, InodeId inode, shard::ContentVersion since, shard::ContentVersion now) {
        std::optional<Ranges> edited;
        if (since == now) return edited.emplace(), edited;
        if (!changes || !changes->inodes.contains(inode)) return edited;
        const shard::InodeChange& change = changes->inodes.at(inode);
        const bool fits = change.before && change.after && versionIn(*change.before) == since && versionIn(*change.after) == now;
        return fits ? changes->editedIn(change) : edited;
    };
    if (image.source == versionOf(from)) return std::nullopt;
    auto all = editedSince(changes_, source_.real(from.inode), image.source, versionOf(from));
    const auto there = editedSince(options_.begun, to.inode, image.made, versionIn(*to.attributes));
    if (!all || !there) return std::nullopt;
    for (const auto& range : *there) all->add(range.first, range.second);
    all->add(to.attributes->size, from.attributes->size);
    all->remove(from.attributes->size, kMaxFileSize);
    return all;
}

Task<Result<>> TreeSync::update(InodeId dir, Entry from, Entry to) {
    const InodeId source = source_.real(from.inode);
    Image image = images_.find(source).value_or(Image{});
    // In its own volume, a file that has not been copied to has the same numbers for the same bytes.
    if (image.made == shard::ContentVersion{}) image.source = image.made = versionIn(*to.attributes);
    bool same = !from.inode.isFile() || (image.made == versionIn(*to.attributes) && image.source == versionOf(from));
    if (same && from.inode.isFile() && options_.verify) {
        CO_TRY(same, co_await copies_.sameBytes(*from.attributes, to.inode));
        mended_ += same ? 0 : 1;
    }
    if (!same) {
        const std::optional<Ranges> edited = rangesToCopy(image, from, to);
        if (edited) { CO_TRY(to.attributes, co_await copies_.copyRanges(dir, *from.attributes, to.inode, *edited)); }
        if (!edited) { CO_TRY(to.attributes, co_await copies_.replaceBytes(dir, *from.attributes, to.inode)); }
        images_.put(source, {to.inode, versionOf(from), versionIn(*to.attributes), image.round});
    }
    co_return co_await copies_.copyTraits(from, to);
}

Task<Result<>> TreeSync::updateInode(InodeId source) {
    const std::optional<Image> image = images_.find(source);
    CO_TRY(const auto wanted, co_await source_.find(source));
    if (!image || !wanted) co_return Ok{};
    CO_TRY(const auto there, co_await inTarget(image->target));
    if (!there) co_return Ok{}; // The snapshot may still count a name that is gone.
    const Entry from = entryOf("", *wanted);
    co_return co_await update(volume_.top(), from, *there); // An inode does not know its directory.
}

Task<Result<>> TreeSync::applyChanges() {
    for (const auto& one : changes_->inodes) // If it was undeleted, it may have an image from long ago.
        if (!one.second.before && images_.find(one.first).value_or(Image{}).round != options_.round) images_.forget(one.first);
    std::list<Pair> pairs;
    TaskGroup group;
    for (const auto& one : changes_->entries) {
        const std::optional<Image> dir = images_.find(one.second.dir);
        if (!dir || dir->round == options_.round) continue; // A new directory is synced as a whole.
        pairs.push_back({dir->target, one.second.name, {}, {}});
        co_await start(group, lookAndClear(pairs.back(), one.second.after));
    }
    co_await group.all();
    for (const Pair& pair : pairs)
        if (pair.wanted && outcome_) co_await start(group, place(pair), pair.wanted->inode.isDirectory());
    co_await group.all();
    std::set<InodeId> touched;
    for (const auto& one : changes_->entries) touched.insert(one.second.dir);
    for (const auto& one : changes_->inodes)
        if (one.second.before && one.second.after) touched.insert(one.first);
    for (const InodeId inode : touched) co_await start(group, updateInode(inode));
    co_await group.all();
    co_return outcome_;
}

Task<Result<>> TreeSync::run(const Changes* changes) {
    changes_ = changes;
    images_.put(source_.top(), {volume_.top(), {}, {}, {}});
    if (options_.begun)
        for (const auto& one : options_.begun->entries)
            if (one.second.name == options_.staging) staging_[one.second.dir] = one.second.after;
    if (changes) {
        CO_TRY_OK(co_await applyChanges());
    } else {
        CO_TRY(const Attributes top, co_await source_.client.metadata.getAttr(source_.alias(source_.top())));
        const Entry from = entryOf("", top);
        CO_TRY_OK(co_await syncDirectory(from, volume_.top(), false));
    }
    CO_TRY_OK(co_await removeStaging());
    CO_TRY_OK(co_await updateInode(source_.top()));
    if (changes)
        for (const auto& one : changes->inodes)
            if (!one.second.after) images_.forget(one.first);
    co_return images_.flush();
}

// --- the check afterwards ------------------------------------------------------------------------------------

Task<Result<>> TreeSync::checkEntry(shard::EntryChange change) {
    CO_TRY(const auto dir, co_await source_.find(images_.sourceOf(change.dir)));
    InodeId wanted;
    if (dir) {
        const auto found = co_await source_.client.metadata.lookup(dir->inode, change.name);
        if (found.code() != Code::NotFound) { CO_TRY_OK(found); }
        if (found) wanted = images_.find(source_.real(found->inode)).value_or(Image{found->inode, {}, {}, {}}).target;
    }
    if (wanted == change.after) co_return Ok{};
    co_return Error(Code::Conflict, "the name '" + change.name + "'");
}

Task<Result<>> TreeSync::checkInode(Attributes copied, InodeId alias) {
    const InodeId source = images_.sourceOf(copied.inode);
    CO_TRY(const auto wanted, co_await source_.find(source));
    if (!wanted) co_return Ok{}; // If it has a name, checkEntry() objects.
    const Entry from = entryOf("", *wanted), to{0, "", alias, copied};
    CO_TRY(const bool same, co_await copies_.sameTraits(from, to));
    if (same && (!source.isFile() || images_.find(source).value_or(Image{}).made == versionIn(copied))) co_return Ok{};
    co_return Error(Code::Conflict, "inode " + std::to_string(copied.inode.value));
}

Task<Result<>> TreeSync::check(const SnapshotTree& copy, const Changes& made) {
    TaskGroup group;
    for (const auto& one : made.entries) co_await start(group, checkEntry(one.second));
    for (const auto& one : made.inodes)
        if (one.second.after) co_await start(group, checkInode(*one.second.after, copy.alias(one.first)));
    co_await group.all();
    co_return outcome_;
}

} // namespace skua::client
