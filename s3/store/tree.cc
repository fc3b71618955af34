#include "s3/store/tree.h"

#include <sys/stat.h>

namespace skua::s3 {

namespace {

constexpr int kMostRaces = 20; // with other clients that remove the directories which this one makes
constexpr u32 kBareAtOnce = 100;

const char* valueOf(Kind kind) { return kind == Kind::kMarker ? "marker" : kind == Kind::kImplicit ? "implicit" : ""; }

Fault notPermitted() {
    return {Why::AccessDenied, "The mode or the ACL of a file or directory does not permit this to the key's user."};
}

} // namespace

Kind kindIn(std::string_view xattr) {
    return xattr == valueOf(Kind::kMarker) ? Kind::kMarker : xattr == valueOf(Kind::kImplicit) ? Kind::kImplicit : Kind::kPlain;
}

std::optional<client::Owner> Tree::user() const {
    const net::LimitsPtr& limits = client.metadata.limits();
    if (!limits || !limits->squash) return std::nullopt;
    return client::Owner{limits->squash->uid, limits->squash->gid};
}

Task<Outcome<>> Tree::need(Attributes inode, u32 rights) {
    const auto who = user();
    if (!who || who->uid == 0) co_return Ok{};
    std::string stored;
    if (who->uid != inode.uid) { CO_TRY(stored, co_await xattr(inode.inode, client::kAccessAcl)); }
    client::Acl acl = client::Acl::parse(stored).value_or(client::Acl::ofMode(inode.mode));
    acl.setMode(inode.mode);
    if (acl.permits(who->uid, who->gid, inode.uid, inode.gid, rights)) co_return Ok{};
    co_return notPermitted();
}

Task<Outcome<>> Tree::needToRemove(Attributes dir, Attributes entry) {
    const u32 uid = creator().owner.uid;
    if ((dir.mode & S_ISVTX) && uid != 0 && uid != dir.uid && uid != entry.uid) co_return notPermitted();
    co_return co_await need(dir, kMayWrite | kMaySearch);
}

// Only a squashed key needs more of it than the id.
Task<Outcome<Attributes>> Tree::root() {
    Attributes top;
    top.inode = client.metadata.root();
    if (user()) { CO_TRY(top, co_await client.metadata.getAttr(top.inode)); }
    co_return top;
}

Task<Outcome<std::optional<Attributes>>> Tree::find(Attributes dir, std::string name) {
    CO_TRY_OK(co_await need(dir, kMaySearch));
    const auto entry = co_await client.metadata.lookup(dir.inode, name);
    if (entry) co_return std::optional(entry->attributes);
    if (entry.code() == Code::NotFound) co_return std::optional<Attributes>();
    co_return entry.error();
}

Task<Outcome<std::string>> Tree::xattr(InodeId inode, const char* name) {
    const auto value = co_await client.metadata.getXattr(inode, name);
    if (value) co_return *value;
    if (value.code() == Code::NoAttribute || value.code() == Code::NotFound) co_return std::string();
    co_return value.error();
}

Task<Outcome<>> Tree::setXattr(InodeId inode, const char* name, std::string value) {
    Result<> done = Ok{};
    if (value.empty()) done = co_await client.metadata.removeXattr(inode, name);
    else done = co_await client::storeXattr(client.metadata, inode, name, value);
    if (done || done.code() == Code::NoAttribute) co_return Ok{};
    co_return done.error();
}

Task<Outcome<>> Tree::setKind(InodeId dir, Kind kind) { return setXattr(dir, kKindXattr, valueOf(kind)); }

Task<Outcome<Trail>> Tree::follow(std::string bucket, std::vector<std::string> directories) {
    CO_TRY_OK(checkBucketName(bucket));
    CO_TRY(const Attributes top, co_await root());
    CO_TRY(auto next, co_await find(top, bucket));
    if (!next || !next->inode.isDirectory()) co_return Fault(Why::NoSuchBucket, "The bucket '" + bucket + "' does not exist.");
    Trail trail{{{bucket, *next}}};
    for (const std::string& name : directories) {
        CO_TRY(next, co_await find(trail.last(), name));
        if (!next || !next->inode.isDirectory()) co_return trail;
        trail.steps.push_back({name, *next});
    }
    trail.whole = true;
    co_return trail;
}

Task<Outcome<std::optional<Attributes>>> Tree::makeDirectory(Attributes parent, std::string name, Kind kind) {
    CO_TRY_OK(co_await need(parent, kMayWrite | kMaySearch));
    const client::Creator who = creator();
    CO_TRY(client::Access access, co_await client::accessIn(client.metadata, parent.inode, who, S_IFDIR));
    const auto made = co_await client::makeDirectory(client.metadata, parent.inode, name, access);
    if (made.code() == Code::Exists) co_return std::optional<Attributes>();
    if (!made) co_return made.error();
    if (kind != Kind::kPlain) CO_TRY_OK(co_await setKind(made->inode, kind));
    co_return std::optional(*made);
}

// NoSuchKey: another client has removed one of the directories meanwhile.
Task<Outcome<>> Tree::extend(Trail& trail, const std::vector<std::string>& directories) {
    while (trail.steps.size() <= directories.size()) {
        const std::string& name = directories[trail.steps.size() - 1];
        CO_TRY(auto dir, co_await makeDirectory(trail.last(), name, Kind::kImplicit));
        if (!dir) { CO_TRY(dir, co_await find(trail.last(), name)); }
        if (!dir) co_return Error(Code::NotFound);
        if (!dir->inode.isDirectory())
            co_return Fault(Why::KeyConflict, "The key needs the directory '" + name + "', but a file has that name.");
        trail.steps.push_back({name, *dir});
    }
    trail.whole = true;
    co_return Ok{};
}

Task<Outcome<Trail>> Tree::make(std::string bucket, std::vector<std::string> directories) {
    for (int race = 0; race < kMostRaces; race++) {
        CO_TRY(Trail trail, co_await follow(bucket, directories));
        const Outcome<> made = co_await extend(trail, directories);
        if (made) co_return trail;
        if (made.is(Why::NoSuchKey)) continue;
        co_await prune(trail);
        co_return made.error();
    }
    co_return Fault(Why::SlowDown, "Other clients keep removing the directories of this key.");
}

Task<> Tree::prune(Trail trail) {
    for (; trail.steps.size() > 1 && !writing_.contains(trail.last().inode); trail.steps.pop_back()) {
        const Attributes& parent = trail.steps[trail.steps.size() - 2].dir;
        const auto now = co_await client.metadata.getAttr(trail.last().inode);
        if (!now || now->entries > 0 || now->nlink == 0) break;
        const auto kind = co_await xattr(now->inode, kKindXattr);
        if (!kind || kindIn(*kind) != Kind::kImplicit) break;
        const auto allowed = co_await needToRemove(parent, *now);
        if (!allowed || writing_.contains(now->inode)) break;
        const auto removed = co_await files.rmdirAt(parent.inode, trail.steps.back().name, false);
        if (!removed) break;
    }
    co_return Ok{};
}

Task<Outcome<bool>> Tree::removeIfBare(Attributes parent, std::string name, Attributes dir) {
    CO_TRY_OK(co_await needToRemove(parent, dir));
    for (bool end = dir.entries == 0; !end;) {
        CO_TRY(const auto some, co_await client.metadata.readDir(dir.inode, 0, kBareAtOnce, true));
        for (const auto& entry : some.entries) {
            if (!entry.inode.isDirectory() || !entry.attributes) co_return false;
            CO_TRY(const std::string kind, co_await xattr(entry.inode, kKindXattr));
            if (kindIn(kind) != Kind::kImplicit) co_return false;
            CO_TRY(const bool removed, co_await removeIfBare(dir, entry.name, *entry.attributes));
            if (!removed) co_return false;
        }
        end = some.end;
    }
    if (writing_.contains(dir.inode)) co_return false;
    const auto removed = co_await files.rmdirAt(parent.inode, name, false);
    if (removed || removed.code() == Code::NotFound) co_return true;
    if (removed.code() == Code::NotEmpty) co_return false;
    co_return removed.error();
}

// A shard has one hold for all of a client's uploads. One that began during the release needs it again.
Task<> Tree::endWriting(InodeId dir) {
    if (--writing_[dir] > 0) co_return Ok{};
    writing_.erase(dir);
    (void)co_await client.metadata.hold(dir, true); // If this fails, the hold expires.
    if (writing_.contains(dir)) (void)co_await hold(dir);
    co_return Ok{};
}

} // namespace skua::s3
