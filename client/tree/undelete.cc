// One past version comes back: a name, or a content.
#include "client/tree/undelete.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <algorithm>
#include "client/tree/past.h"
#include "client/vfs/paths/path_error.h"
#include "client/vfs/paths/privileges.h"

namespace skua::client {

namespace {

bool isEntry(const Version& version) { return version.kind == Version::Kind::kEntry; }

constexpr Wall kStillThere{~u64{0}}; // as `until`: the file that has the name now

// An inode that has had the name, or has it.
struct Holder {
    Version version;
    Attributes attributes;
    Wall since; // when it got the name; 0: unknown
};

// Those that had the name at `at` or later, oldest first.
Task<Result<std::vector<Holder>>> holdersFrom(Metadata& metadata, std::vector<Version> versions, Place place, Wall at) {
    std::erase_if(versions, [&](const Version& v) { return !isEntry(v) || v.until < at; });
    std::ranges::reverse(versions);
    std::vector<Holder> holders;
    std::vector<InodeId> inodes;
    for (const Version& v : versions) inodes.push_back(v.inode);
    CO_TRY(const auto attributes, co_await metadata.inodes.getAttrs(std::move(inodes)));
    for (std::size_t i = 0; i < versions.size(); i++)
        if (attributes[i]) holders.push_back({versions[i], *attributes[i], {}});
    if (!holders.empty()) {
        const Wall until = holders.front().version.until;
        shard::ListPast request{place.dir, place.name, {until.value + 1}, 1, true};
        CO_TRY(const auto own, co_await metadata.past.page(request));
        if (!own.entries.empty() && own.entries[0].until == until) holders.front().since = own.entries[0].ending.since;
    }
    if (place.exists() && !place.isDirectory()) {
        const Attributes& now = *place.attributes;
        holders.push_back({{Version::Kind::kEntry, place.name, now.inode, kStillThere, {}, now.mtime, now.size}, now, {}});
    }
    co_return holders;
}

// Usually it is the first version that ended after `at`. But a version that was restored has left its place in the list. Then it
// is the youngest one that existed at that time.
Result<Version> versionAt(const std::vector<Version>& versions, const std::vector<Holder>& holders, const Place& place, Wall at) {
    const Holder* holder = nullptr;
    for (const Holder& h : holders)
        if (h.attributes.birth <= at && (!holder || h.attributes.birth > holder->attributes.birth)) holder = &h;
    if (!holders.empty() && std::max(holders.front().since, holders.front().attributes.birth) <= at) holder = &holders.front();
    const Error none(Code::NotFound, place.path + " has no past version of that time; `skua versions` lists them");
    if (!holder) return none;

    const Version *first = nullptr, *youngest = nullptr; // of its earlier contents
    for (const Version& v : versions) {
        if (isEntry(v) || v.inode != holder->version.inode || v.until < at) continue;
        first = &v;
        if (v.mtime <= at && (!youngest || v.mtime > youngest->mtime)) youngest = &v;
    }
    if (first && first->mtime <= at) return *first;
    const Wall written = holder->attributes.mtime;
    if (written <= at && (!youngest || written > youngest->mtime)) return holder->version;
    if (first) return youngest ? *youngest : *first;
    if (holder->version.until == kStillThere) return none; // it was edited in place
    return holder->version;
}

// A new file with the version's bytes, and with the owner, permissions and extended attributes of the file that had them.
Task<Result<>> copyVersion(FileSystem& fs, Version version, Place to) {
    Metadata& metadata = fs.metadata();
    Result<shard::Open::Reply> opened = Code::NotFound;
    if (isEntry(version)) {
        opened = co_await metadata.contents.open(version.inode);
    } else {
        const shard::OpenPast request{version.inode, version.until};
        opened = co_await metadata.leases.query(groupOf(version.inode.shard()), request);
        if (opened.code() == Code::Invalid || opened.code() == Code::NotPermitted) // they do not know the request
            co_return Error(Code::NotSupported, "servers of an earlier release cannot copy an earlier content; upgrade them");
    }
    CO_TRY_OK(opened);
    FileReader reader(fs.client(), std::move(*opened));
    const Attributes was = reader.attributes();
    PutOptions options;
    options.mode = withoutPrivileges(was.mode, true);
    options.owner = {was.uid, was.gid};
    options.atime = was.atime;
    options.mtime = was.mtime;
    options.replace = to.exists();
    CO_TRY(options.xattrs, co_await xattrsOf(metadata, was));
    std::erase_if(options.xattrs, isCapability);
    ReaderSource source(reader);
    CO_TRY_OK(co_await fs.putFileAt(to.dir, to.name, std::move(options), source));
    co_return Ok{};
}

// As copyVersion(), for a symlink or a special file.
Task<Result<>> copyNode(Metadata& metadata, InodeId inode, Place to) {
    CO_TRY(const Attributes was, co_await metadata.inodes.getAttr(inode));
    const Owner owner{was.uid, was.gid};
    if (!S_ISLNK(was.mode)) {
        CO_TRY_OK(co_await metadata.names.makeNode(to.dir, to.name, was.mode, was.device, owner));
        co_return Ok{};
    }
    CO_TRY(const std::string target, co_await metadata.inodes.readLink(inode));
    CO_TRY_OK(co_await metadata.names.symlink(to.dir, to.name, target, owner));
    co_return Ok{};
}

// A shard restores a file only under a free name in its old directory. From there, a rename takes it anywhere.
Task<Result<>> restoreAndMove(Metadata& metadata, Place from, Version version, Place to) {
    const std::string between = ".undelete-" + std::to_string(version.until.value);
    CO_TRY_OK(co_await metadata.past.undelete(from.dir, from.name, version.until, version.inode, from.dir, between));
    const RenameFlags flags{.no_replace = !to.exists()};
    CO_TRY_OK_AT("the version is now " + joinPath(parentOf(from.path), between),
                 co_await metadata.names.rename(from.dir, between, to.dir, to.name, version.inode, flags));
    co_return Ok{};
}

Task<Result<>> restoreVersion(FileSystem& fs, ChosenVersion chosen, Place to) {
    Metadata& metadata = fs.metadata();
    const Place& from = chosen.place;
    const Version& version = chosen.version;
    const bool same_file = to.exists() && to.attributes->inode == version.inode;
    if (!isEntry(version)) {
        if (!same_file) co_return co_await copyVersion(fs, version, to);
        CO_TRY_OK(co_await metadata.past.restoreContent(version.inode, version.until, to.dir));
        co_return Ok{};
    }
    if (same_file) co_return Ok{};
    if (version.until == kStillThere || (chosen.dir_is_removed && version.inode.isFile()))
        co_return co_await copyVersion(fs, version, to);
    if (chosen.dir_is_removed && !version.directory) co_return co_await copyNode(metadata, version.inode, to);
    if (to.dir != from.dir) {
        CO_TRY(const Policy here, co_await metadata.policies.of(from.dir));
        CO_TRY(const Policy there, co_await metadata.policies.of(to.dir));
        const auto same_quota = shard::checkSameQuota(here.quota_root, there.quota_root);
        if (!same_quota && version.inode.isFile()) co_return co_await copyVersion(fs, version, to);
        CO_TRY_OK(same_quota);
    }
    const bool moves = !version.directory && (to.exists() || to.dir != from.dir);
    if (moves) co_return co_await restoreAndMove(metadata, from, version, to);
    CO_TRY_OK(co_await metadata.past.undelete(from.dir, from.name, version.until, version.inode, to.dir, to.name));
    co_return Ok{};
}

Task<Result<Version>> chooseAmong(Metadata& metadata, std::vector<Version> versions, Place place, UndeleteRequest wanted) {
    if (versions.empty()) co_return pathError(Code::NotFound, place.path + " has no past versions");
    if (wanted.number > versions.size())
        co_return pathError(Code::NotFound,
                            fmt::format("{} has only {} past versions; `skua versions` lists them", place.path, versions.size()));
    if (wanted.number > 0) co_return versions[wanted.number - 1];
    if (wanted.at) {
        CO_TRY(const auto holders, co_await holdersFrom(metadata, versions, place, *wanted.at));
        co_return versionAt(versions, holders, place, *wanted.at);
    }
    const auto removed = std::ranges::find_if(versions, isEntry);
    co_return place.exists() || removed == versions.end() ? versions.front() : *removed;
}

} // namespace

// Numbers count within the first history, which is the one that `skua versions` lists.
Task<Result<ChosenVersion>> chooseVersion(FileSystem& fs, UndeleteRequest wanted) {
    const Histories which = wanted.at && wanted.number == 0 ? Histories::kAll : Histories::kFirst;
    CO_TRY(const auto histories, co_await historiesOf(fs, wanted.path, which));
    Result<Version> version = Code::NotFound;
    for (const History& history : histories) {
        version = co_await chooseAmong(fs.metadata(), history.versions, history.place, wanted);
        if (version) co_return ChosenVersion{*version, history.place, history.dir_is_removed};
        if (version.code() != Code::NotFound) break;
    }
    co_return version.error();
}

Task<Result<Place>> targetOf(Metadata& metadata, UndeleteRequest wanted) {
    const std::string& path = wanted.to.empty() ? wanted.path : wanted.to;
    const auto place = co_await resolve(metadata, path, Follow::kNotLast);
    if (place.code() != Code::NotFound || !wanted.to.empty()) co_return place;
    co_return pathError(
        Code::NotFound,
        path + " was in a removed directory; restore or make that directory first, or name another path with --to");
}

Task<Result<std::string>> undelete(FileSystem& fs, UndeleteRequest wanted) {
    CO_TRY(const ChosenVersion chosen, co_await chooseVersion(fs, wanted));
    CO_TRY(const Place to, co_await targetOf(fs.metadata(), wanted));
    const bool may_replace =
        wanted.to.empty() && (wanted.number > 0 || wanted.at) && !chosen.version.directory && !to.isDirectory();
    if (to.exists() && !may_replace) co_return withPath(Error::exists(to.attributes->inode), to.path);
    CO_TRY_OK_AT(to.path, co_await restoreVersion(fs, chosen, to));
    co_return to.path;
}

} // namespace skua::client
