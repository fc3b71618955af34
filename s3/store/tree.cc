#include "s3/store/tree.h"

#include <sys/stat.h>

namespace skua::s3 {

namespace {

constexpr std::size_t kMostRaces = 20; // with other clients that remove the directories which this one makes
constexpr u32 kBareAtOnce = 100;

const char* valueOf(Kind kind) { return kind == Kind::kMarker ? "marker" : kind == Kind::kImplicit ? "implicit" : ""; }

Fault notPermitted() {
    return {Why::AccessDenied, "The mode or the ACL of a file or directory does not permit this to the key's user."};
}

} // namespace

Kind kindOf(const Described& dir) {
    const std::string value = dir.xattr(kKindXattr);
    return value == valueOf(Kind::kMarker) ? Kind::kMarker : value == valueOf(Kind::kImplicit) ? Kind::kImplicit : Kind::kPlain;
}

client::Owner Tree::owner() const {
    const net::LimitsPtr& limits = client.metadata.limits();
    return limits && limits->squash ? client::Owner{limits->squash->uid, limits->squash->gid} : client::Owner{};
}

Outcome<> Tree::need(const Described& inode, u32 rights) const {
    const client::Owner who = owner();
    if (who.uid == 0) return Ok{};
    const Attributes& own = inode.attributes;
    client::Acl acl = client::Acl::parse(inode.xattr(client::kAccessAcl)).value_or(client::Acl::ofMode(own.mode));
    acl.setMode(own.mode);
    if (acl.permits(who.uid, who.gid, own.uid, own.gid, rights)) return Ok{};
    return notPermitted();
}

Outcome<> Tree::needToRemove(const Described& dir, const Attributes& entry) const {
    const u32 uid = owner().uid;
    if ((dir.attributes.mode & S_ISVTX) && uid != 0 && uid != dir.attributes.uid && uid != entry.uid) return notPermitted();
    return need(dir, kMayWrite | kMaySearch);
}

Task<Outcome<Described>> Tree::root() {
    CO_TRY(Described top, co_await client::describe(client, client.metadata.root()));
    co_return top;
}

Task<Outcome<std::optional<Described>>> Tree::find(Described dir, std::string name) {
    CO_TRY_OK(need(dir, kMaySearch));
    const std::vector<std::string> names{name};
    const auto reached = co_await client::followNames(client, dir.attributes.inode, names, false);
    if (!reached && reached.code() != Code::NotFound) co_return reached.error();
    std::optional<Described> found;
    if (reached && reached->steps.size() == 2) found = reached->steps[1];
    co_return found;
}

Task<Outcome<>> Tree::setXattr(InodeId inode, const char* name, std::string value) {
    Result<> done = Ok{};
    if (value.empty()) done = co_await client.metadata.inodes.removeXattr(inode, name);
    else done = co_await client::storeXattr(client.metadata, inode, name, value);
    if (done || done.code() == Code::NoAttribute) co_return Ok{};
    co_return done.error();
}

Task<Outcome<>> Tree::setKind(InodeId dir, Kind kind) { return setXattr(dir, kKindXattr, valueOf(kind)); }

// The first step is the bucket.
Task<Outcome<client::Reached>> Tree::reach(std::string bucket, std::vector<std::string> names, bool open) {
    CO_TRY_OK(checkBucketName(bucket));
    if (const Monotonic now = client.clock.now(); now >= bucketsUntil_) {
        buckets_.clear();
        bucketsUntil_ = {now.value + kSecond};
    }
    if (buckets_.contains(bucket)) {
        auto reached = co_await client::followNames(client, buckets_.at(bucket), names, open);
        if (reached) co_return std::move(*reached);
        if (reached.code() != Code::NotFound) co_return reached.error();
    }
    names.insert(names.begin(), bucket);
    CO_TRY(client::Reached reached, co_await client::followNames(client, client.metadata.root(), names, open));
    CO_TRY_OK(need(reached.steps[0], kMaySearch));
    reached.steps.erase(reached.steps.begin());
    if (reached.steps.empty() || !reached.steps[0].attributes.inode.isDirectory())
        co_return Fault(Why::NoSuchBucket, "The bucket '" + bucket + "' does not exist.");
    buckets_[bucket] = reached.steps[0].attributes.inode;
    co_return std::move(reached);
}

Task<Outcome<Trail>> Tree::follow(std::string bucket, KeyPath path, bool open) {
    std::vector<std::string> names = path.directories;
    if (!path.name.empty()) names.push_back(path.name);
    CO_TRY(client::Reached reached, co_await reach(bucket, names, open));
    Trail trail{{{bucket, std::move(reached.steps[0])}}};
    for (std::size_t n = 0; n < names.size() && !trail.found; n++) {
        CO_TRY_OK(need(trail.last(), kMaySearch));
        if (n + 1 == reached.steps.size()) break;
        Described& next = reached.steps[n + 1];
        if (n < path.directories.size() && next.attributes.inode.isDirectory())
            trail.steps.push_back({names[n], std::move(next)});
        else trail.found = std::move(next);
    }
    trail.whole = trail.steps.size() > path.directories.size();
    trail.reader = std::move(reached.reader);
    co_return std::move(trail);
}

Task<Outcome<Described>> Tree::bucket(std::string name) {
    const KeyPath none;
    CO_TRY(const Trail trail, co_await follow(name, none));
    co_return trail.last();
}

Task<Outcome<std::optional<Described>>> Tree::makeDirectory(Described parent, std::string name, Kind kind) {
    CO_TRY_OK(need(parent, kMayWrite | kMaySearch));
    client::Xattrs xattrs;
    if (kind != Kind::kPlain) xattrs.push_back({kKindXattr, valueOf(kind)});
    const auto made = co_await client::makeOrderedDirectory(client, parent, name, owner(), xattrs);
    if (made.code() == Code::Exists) co_return std::optional<Described>();
    if (!made) co_return made.error();
    co_return std::optional(*made);
}

// NoSuchKey: another client has made or removed one of the directories meanwhile.
Task<Outcome<>> Tree::extend(Trail& trail, const std::vector<std::string>& directories) {
    while (trail.steps.size() <= directories.size()) {
        const std::string& name = directories[trail.steps.size() - 1];
        if (trail.found)
            co_return Fault(Why::KeyConflict, "The key needs the directory '" + name + "', but a file has that name.");
        CO_TRY(const auto dir, co_await makeDirectory(trail.last(), name, Kind::kImplicit));
        if (!dir) co_return Error(Code::NotFound);
        trail.steps.push_back({name, *dir});
    }
    trail.whole = true;
    co_return Ok{};
}

// Writers that make the same directories may lose a race for each of them.
Task<Outcome<Trail>> Tree::make(std::string bucket, KeyPath path) {
    for (std::size_t race = 0; race < kMostRaces + path.directories.size(); race++) {
        CO_TRY(Trail trail, co_await follow(bucket, path));
        const Outcome<> made = co_await extend(trail, path.directories);
        if (made) co_return std::move(trail);
        if (made.is(Why::NoSuchKey)) continue;
        co_await prune(trail);
        co_return made.error();
    }
    co_return Fault(Why::SlowDown, "Other clients keep removing the directories of this key.");
}

Task<> Tree::prune(const Trail& trail) {
    const client::Xattr implicit{kKindXattr, valueOf(Kind::kImplicit)};
    for (std::size_t n = trail.steps.size() - 1; n > 0; n--) {
        const Described& parent = trail.steps[n - 1].dir;
        const auto now = co_await client::describe(client, trail.steps[n].dir.attributes.inode);
        if (!now || now->attributes.entries > 0 || kindOf(*now) != Kind::kImplicit) break;
        if (!needToRemove(parent, now->attributes) || writing_.contains(now->attributes.inode)) break;
        const auto removed =
            co_await client::removeUnusedDirectory(client, parent.attributes.inode, trail.steps[n].name, implicit);
        if (!removed) break;
    }
}

Task<Outcome<bool>> Tree::isBare(InodeId dir) {
    for (client::DirectoryPages pages(client.metadata.inodes, dir, client::Detail::kNames, kBareAtOnce); !pages.ended();) {
        CO_TRY(const auto entries, co_await pages.next());
        for (const auto& entry : entries) {
            if (!entry.inode.isDirectory()) co_return false;
            const auto below = co_await client::describe(client, entry.inode);
            if (below.code() == Code::NotFound) continue;
            CO_TRY_OK(below);
            if (kindOf(*below) != Kind::kImplicit) co_return false;
            const auto bare = co_await isBare(entry.inode);
            if (bare ? !*bare : !bare.is(Why::NoSuchKey)) co_return bare;
        }
    }
    co_return !writing_.contains(dir);
}

Task<Outcome<bool>> Tree::removeIfBare(Described parent, std::string name, Described dir) {
    CO_TRY_OK(needToRemove(parent, dir.attributes));
    for (bool end = dir.attributes.entries == 0; !end;) {
        CO_TRY(const auto some, co_await client.metadata.inodes.readDir(dir.attributes.inode, 0, kBareAtOnce));
        if (!std::ranges::all_of(some.entries, [](const auto& entry) { return entry.inode.isDirectory(); })) co_return false;
        for (const auto& entry : some.entries) {
            const auto below = co_await client::describe(client, entry.inode);
            if (below.code() == Code::NotFound) continue;
            CO_TRY_OK(below);
            if (kindOf(*below) != Kind::kImplicit) co_return false;
            CO_TRY(const bool removed, co_await removeIfBare(dir, entry.name, *below));
            if (!removed) co_return false;
        }
        end = some.end;
    }
    if (writing_.contains(dir.attributes.inode)) co_return false;
    const client::Xattr kind{kKindXattr, dir.xattr(kKindXattr)};
    const auto removed = co_await client::removeUnusedDirectory(client, parent.attributes.inode, name, kind);
    if (removed || removed.code() == Code::NotFound) co_return true;
    if (removed.code() == Code::NotEmpty) co_return false;
    co_return removed.error();
}

// A shard has one hold for all of a client's uploads. One that began during the release needs it again.
Task<> Tree::endWriting(InodeId dir) {
    if (--writing_[dir] > 0) co_return;
    writing_.erase(dir);
    (void)co_await client.metadata.inodes.hold(dir, true); // If this fails, the hold expires.
    if (writing_.contains(dir)) (void)co_await hold(dir);
}

} // namespace skua::s3
