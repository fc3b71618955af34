#include "client/tree/snapshots/tree_sync.h"

#include <ranges>
#include "client/tree/remove.h"
#include "client/tree/volumes.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/config.h"
#include "core/data/name_order.h"

namespace skua::client {

namespace {

constexpr int kMoveAttempts = 4;

shard::ContentVersion versionIn(const Attributes& a) { return {a.content, a.generation}; }
shard::DirEntry entryOf(const std::string& name, const Attributes& a) { return {0, name, a.inode, a}; }

// If the directory has no such entry, it gives the name that the inode has in a staging directory.
Task<Result<std::string>> nameOfEntry(Metadata& metadata, InodeId dir, InodeId inode) {
    for (DirectoryPages pages(metadata.inodes, dir, Detail::kXattrs); !pages.ended();) {
        CO_TRY(const auto entries, co_await pages.next());
        if (const auto found = std::ranges::find(entries, inode, &shard::DirEntry::inode); found != entries.end())
            co_return found->name;
    }
    co_return toHex(inode.value);
}

} // namespace

TreeSync::TreeSync(const SnapshotTree& source, Client& target, VolumeRef volume, Images& images, store::Kv& scratch,
                   SyncOptions options, Tally& tally)
    : source_(source),
      target_(target),
      volume_(std::move(volume)),
      images_(images),
      options_(std::move(options)),
      copies_(source.client, target, options_.bytes_per_s, options_.sizes.edit, tally),
      toPlace_(scratch, kSlot) {}

Task<> TreeSync::startPlacing(TaskGroup& group, Pair pair) {
    if (pair.wanted->inode.isDirectory()) return walker_.descend(group, place(std::move(pair)));
    return walker_.visit(group, place(std::move(pair)));
}

shard::ContentVersion TreeSync::versionOf(const Entry& wanted) const {
    return {source_.real(wanted.attributes->content), wanted.attributes->generation};
}

// None: it is removed.
Task<Result<std::optional<TreeSync::Entry>>> TreeSync::inTarget(InodeId inode) {
    std::optional<Entry> found;
    const auto now = co_await target_.metadata().inodes.getAttr(inode);
    if (now.code() == Code::NotFound) co_return found;
    CO_TRY_OK(now);
    if (now->nlink > 0) found = entryOf("", *now);
    co_return found;
}

Task<Result<InodeId>> TreeSync::stagingFor(InodeId dir) {
    CO_TRY(const Policy policy, co_await target_.metadata().policies.of(dir));
    const InodeId parent = policy.quota_root.none() ? volume_.top() : policy.quota_root;
    const Owner root;
    Result<Attributes> made = Code::Exists;
    co_await makingStaging_.acquire();
    if (!staging_.contains(parent)) made = co_await target_.metadata().names.mkdir(parent, options_.staging, 0700, root);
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
        done = co_await target_.metadata().names.rename(pair.dir, pair.name, aside, name, inode);
    } else {
        const auto removed = co_await target_.metadata().names.unlink(pair.dir, pair.name, inode);
        if (!removed) done = removed.error();
    }
    if (!done && done.code() != Code::NotFound) co_return withPath(done.error(), pair.name); // It may have moved to its place.
    co_return Ok{};
}

Task<Result<>> TreeSync::lookAndClear(Pair pair, InodeId wanted) {
    CO_TRY(const auto attributes, co_await source_.find(wanted));
    if (attributes) pair.wanted = entryOf(pair.name, *attributes);
    else if (!wanted.none()) co_return pathError(Code::Corrupt, pair.name + ": the snapshot has the name, but not its inode");
    const auto there = co_await target_.metadata().inodes.lookup(pair.dir, pair.name);
    if (there.code() != Code::NotFound) { CO_TRY_OK_AT(pair.name, there); }
    if (there && !isAlias(there->inode)) pair.there = entryOf(pair.name, there->attributes);
    CO_TRY_OK(co_await clear(pair));
    if (pair.wanted) toPlace_.put(pair, pair.dir, pair.name);
    co_return Ok{};
}

// --- step 2 --------------------------------------------------------------------------------------------------

// Another task may move it into the staging directory meanwhile.
Task<Result<>> TreeSync::moveDirectory(InodeId moved, InodeId dir, std::string name) {
    Metadata& metadata = target_.metadata();
    const RenameFlags flags{.no_replace = true};
    for (int attempt = 1;; attempt++) {
        CO_TRY(const InodeId parent, co_await metadata.inodes.getParent(moved));
        std::string old = toHex(moved.value);
        if (std::ranges::count(staging_ | std::views::values, parent) == 0) {
            CO_TRY(old, co_await nameOfEntry(metadata, parent, moved));
        }
        const auto done = co_await metadata.names.rename(parent, old, dir, name, moved, flags);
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
        if (pair.there) { CO_TRY_OK(co_await target_.metadata().names.link(image->target, pair.dir, pair.name)); }
    } else if (pair.there && pair.wanted->attributes->nlink > 1) { // It may have been updated under another name.
        CO_TRY(pair.there, co_await inTarget(pair.there->inode));
    }
    if (!pair.there && isLarge(pair.wanted->attributes->stored)) {
        CO_TRY(const Attributes empty, co_await copies_.createEmpty(pair.dir, *pair.wanted));
        images_.put(source, {empty.inode, {}, versionIn(empty), options_.round});
        pair.there = entryOf(pair.name, empty);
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

Task<Result<std::map<std::string, TreeSync::Pair>>> TreeSync::clearPage(InodeId dir, PairedPages::Page page) {
    std::map<std::string, Pair> pairs;
    for (Entry& entry : page.left) {
        if (!entry.attributes) co_return pathError(Code::Corrupt, entry.name + ": the snapshot has the name, but not its inode");
        pairs[entry.name] = {dir, entry.name, entry, {}};
    }
    for (Entry& entry : page.right)
        if (entry.name == options_.staging) staging_[dir] = entry.inode;
        else pairs.try_emplace(entry.name, Pair{dir, entry.name, {}, {}}).first->second.there = entry;
    page = {};
    TaskGroup group;
    for (auto& one : pairs)
        if (one.second.there) co_await walker_.visit(group, clear(one.second));
    CO_TRY_OK(co_await walker_.join(group));
    co_return pairs;
}

// Step 1 ends before step 2 begins, so a directory of several pages is listed twice.
Task<Result<>> TreeSync::syncNames(InodeId from, InodeId to, bool empty, TaskGroup& placing) {
    const DirectoryPages wanted(source_.client.metadata.inodes, from, Detail::kXattrs, options_.sizes.names);
    const DirectoryPages there(target_.metadata().inodes, empty ? InodeId{} : to, Detail::kXattrs, options_.sizes.names);
    for (bool places = empty;; places = true) {
        PairedPages pages(wanted, there);
        for (bool first = true; !pages.ended(); first = false) {
            CO_TRY(PairedPages::Page page, co_await pages.next());
            CO_TRY(const auto pairs, co_await clearPage(to, std::move(page)));
            places = places || (first && pages.ended());
            for (const auto& one : pairs)
                if (places && one.second.wanted && walker_.outcome()) co_await startPlacing(placing, one.second);
        }
        if (places) co_return Ok{};
    }
}

Task<Result<>> TreeSync::syncDirectory(Entry from, InodeId to, bool empty) {
    TaskGroup placing;
    const Result<> listed = co_await syncNames(from.inode, to, empty, placing);
    co_await placing.all();
    CO_TRY_OK(listed);
    CO_TRY_OK(walker_.outcome());
    co_return co_await updateInode(source_.real(from.inode));
}

// --- steps 3 and 4 -------------------------------------------------------------------------------------------

// Those that the source has changed, and those that an interrupted sync or somebody else has. None: all.
std::optional<Ranges> TreeSync::rangesToCopy(const Image& image, const Entry& from, const Entry& to) const {
    const auto editedSince = [](const Changes* changes, InodeId inode, shard::ContentVersion since, shard::ContentVersion now) {
        std::optional<Ranges> edited;
        if (since == now) return edited.emplace(), edited;
        const auto change = changes ? changes->of(inode) : std::nullopt;
        if (!change || !change->before || !change->after) return edited;
        return versionIn(*change->before) == since && versionIn(*change->after) == now ? changes->editedIn(*change) : edited;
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

Task<Result<Attributes>> TreeSync::copyBytes(InodeId dir, Image image, Entry from, Entry to) {
    const std::optional<Ranges> ranges = rangesToCopy(image, from, to);
    const Attributes wanted = *from.attributes;
    CopyProgress progress(images_, source_.real(from.inode), versionOf(from));
    if (isLarge(ranges ? ranges->bytes() : wanted.stored))
        co_return co_await copies_.copyLarge(dir, wanted, *to.attributes, ranges, progress);
    if (ranges) co_return co_await copies_.copyRanges(dir, wanted, to.inode, *ranges);
    co_return co_await copies_.replaceBytes(dir, wanted, to.inode);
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
        CO_TRY(to.attributes, co_await copyBytes(dir, image, from, to));
        const bool marked = images_.partialCopyOf(source).has_value();
        images_.put(source, {to.inode, versionOf(from), versionIn(*to.attributes), image.round});
        if (marked) { CO_TRY_OK(images_.flush()); } // The modification time is about to replace the mark.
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
    const auto stays = [](const std::optional<shard::InodeChange>& change) { return change && change->before && change->after; };
    // An inode that was undeleted may have an image from long ago.
    for (auto inodes = changes_->inodes(); const auto one = inodes.next();)
        if (!one->before && images_.find(one->inode).value_or(Image{}).round != options_.round) images_.forget(one->inode);
    CO_TRY_OK(changes_->intact());
    TaskGroup group;
    for (auto entries = changes_->entries(); const auto one = entries.next();) {
        const std::optional<Image> dir = images_.find(one->dir);
        if (!dir || dir->round == options_.round) continue; // A new directory is synced as a whole.
        const Pair pair{dir->target, one->name, {}, {}};
        co_await walker_.visit(group, lookAndClear(pair, one->after));
    }
    co_await group.all();
    CO_TRY_OK(toPlace_.intact());
    for (auto pairs = toPlace_.scan(); const auto pair = pairs.next();) {
        if (walker_.outcome()) co_await startPlacing(group, *pair);
    }
    co_await group.all();
    InodeId previous;
    for (auto entries = changes_->entries(); const auto one = entries.next();) {
        if (std::exchange(previous, one->dir) != one->dir && !stays(changes_->of(one->dir)))
            co_await walker_.visit(group, updateInode(one->dir));
    }
    for (auto inodes = changes_->inodes(); const auto one = inodes.next();) {
        if (stays(one)) co_await walker_.visit(group, updateInode(one->inode));
    }
    co_await group.all();
    CO_TRY_OK(changes_->intact());
    co_return walker_.outcome();
}

Task<Result<>> TreeSync::run(const Changes* changes) {
    changes_ = changes;
    images_.put(source_.top(), {volume_.top(), {}, {}, {}});
    if (options_.begun)
        for (auto entries = options_.begun->entries(); const auto one = entries.next();)
            if (one->name == options_.staging) staging_[one->dir] = one->after;
    if (changes) {
        CO_TRY_OK(co_await applyChanges());
    } else {
        CO_TRY(const Attributes top, co_await source_.client.metadata.inodes.getAttr(source_.alias(source_.top())));
        const Entry from = entryOf("", top);
        CO_TRY_OK(co_await syncDirectory(from, volume_.top(), false));
    }
    CO_TRY_OK(co_await removeStaging());
    CO_TRY_OK(co_await updateInode(source_.top()));
    if (changes)
        for (auto inodes = changes->inodes(); const auto one = inodes.next();)
            if (!one->after) images_.forget(one->inode);
    co_return images_.flush();
}

// --- the check afterwards ------------------------------------------------------------------------------------

Task<Result<>> TreeSync::checkEntry(shard::EntryChange change) {
    CO_TRY(const auto dir, co_await source_.find(images_.sourceOf(change.dir)));
    InodeId wanted;
    if (dir) {
        const auto found = co_await source_.client.metadata.inodes.lookup(dir->inode, change.name);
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
    for (auto entries = made.entries(); const auto one = entries.next();) { co_await walker_.visit(group, checkEntry(*one)); }
    for (auto inodes = made.inodes(); const auto one = inodes.next();) {
        if (one->after) co_await walker_.visit(group, checkInode(*one->after, copy.alias(one->inode)));
    }
    co_await group.all();
    CO_TRY_OK(made.intact());
    co_return walker_.outcome();
}

} // namespace skua::client
