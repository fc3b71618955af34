#include "client/vfs/paths/files.h"

#include <sys/stat.h>
#include <algorithm>
#include "client/data/edit.h"
#include "client/vfs/paths/path_error.h"
#include "client/vfs/paths/privileges.h"
#include "client/vfs/paths/removable.h"

namespace skua::client {

namespace {

// Replaces PutOptions::creator by the mode, owner and extended attributes that it stands for.
Task<Result<>> setAccess(Metadata& metadata, InodeId dir, std::string name, PutOptions& options) {
    const Creator creator = *options.creator;
    Result<Entry> old = Code::NotFound;
    if (options.replace) old = co_await metadata.inodes.lookup(dir, name);
    if (!old && old.code() != Code::NotFound) co_return old.error();
    if (old && old->inode.isFile()) {
        const Attributes& was = old->attributes;
        options.owner = {was.uid, was.gid};
        options.mode = creator.mode.value_or(was.mode);
        if (!creator.mode || (creator.owner.uid != 0 && (creator.owner.uid != was.uid || creator.owner.gid != was.gid)))
            options.mode = withoutPrivileges(options.mode, true);
        CO_TRY(options.xattrs, co_await xattrsOf(metadata, was));
        std::erase_if(options.xattrs, isCapability);
    } else {
        CO_TRY(const Access access, co_await accessIn(metadata, dir, creator, S_IFREG));
        options.owner = access.owner;
        options.mode = access.mode;
        options.xattrs = access.acls;
    }
    co_return Ok{};
}

// A version whose retention has ended meanwhile is no error.
Task<Result<>> purgeIfKept(Metadata& metadata, InodeId dir, std::string name, Wall until) {
    const auto purged = co_await metadata.past.purgeEntry(dir, name, until);
    co_return purged.code() == Code::NotFound ? Ok{} : purged;
}

} // namespace

Task<Result<Attributes>> FileSystem::stat(std::string path, Follow follow) {
    CO_TRY(Place place, co_await resolveExisting(client_.metadata, path, follow));
    co_return *place.attributes;
}

Task<Result<std::vector<Listed>>> FileSystem::list(std::string path) {
    CO_TRY(Place place, co_await resolveExisting(client_.metadata, path, Follow::kLast));
    if (!place.isDirectory()) co_return Error(Code::NotDirectory, place.path);
    co_return co_await listIn(place.attributes->inode, place.path);
}

Task<Result<std::vector<Listed>>> FileSystem::listIn(InodeId dir, std::string path) {
    std::vector<Listed> all;
    for (DirectoryPages pages(client_.metadata.inodes, dir, Detail::kAttributes); !pages.ended();) {
        CO_TRY_AT(path, auto entries, co_await pages.next());
        for (auto& e : entries) all.push_back({std::move(e.name), e.inode, std::move(e.attributes)});
    }
    std::sort(all.begin(), all.end(), [](const Listed& a, const Listed& b) { return a.name < b.name; });
    co_return all;
}

Task<Result<Attributes>> FileSystem::mkdir(std::string path, Creator creator, bool parents) {
    std::optional<Creator> missing;
    if (parents) missing = creator;
    CO_TRY(Place place, co_await resolve(client_.metadata, path, Follow::kLast, missing));
    if (!place.exists()) {
        CO_TRY_AT(place.path, const auto access, co_await accessIn(client_.metadata, place.dir, creator, S_IFDIR));
        auto made = co_await makeDirectory(client_.metadata, place.dir, place.name, access);
        if (made) co_return *made;
        if (made.code() != Code::Exists || !parents) co_return withPath(made.error(), place.path);
        // Somebody else made it meanwhile.
        CO_TRY(place, co_await resolveExisting(client_.metadata, path, Follow::kLast));
    }
    if (parents && place.isDirectory()) co_return *place.attributes;
    co_return withPath(Error::exists(place.attributes->inode), place.path);
}

Task<Result<>> FileSystem::rmdir(std::string path, bool now) {
    CO_TRY(Place place, co_await resolveRemovable(client_.metadata, path));
    if (!place.isDirectory()) co_return Error(Code::NotDirectory, place.path);
    CO_TRY_OK_AT(place.path, co_await rmdirAt(place.dir, place.name, now));
    co_return Ok{};
}

Task<Result<>> FileSystem::unlink(std::string path, bool now) {
    CO_TRY(Place place, co_await resolveExisting(client_.metadata, path, Follow::kNotLast));
    if (place.isDirectory()) co_return Error(Code::IsDirectory, place.path);
    CO_TRY_OK_AT(place.path, co_await unlinkAt(place.dir, place.name, place.attributes->inode, now));
    co_return Ok{};
}

Task<Result<>> FileSystem::rmdirAt(InodeId dir, std::string name, bool now) {
    const Remover us = remover();
    CO_TRY_OK(co_await client_.metadata.names.rmdir(dir, name, us));
    if (!now) co_return Ok{};
    CO_TRY(const auto past, co_await client_.metadata.past.versions(dir, name));
    const auto last = std::ranges::find_if(past, &Version::directory);
    if (last == past.end()) co_return Ok{};
    co_return co_await purgeIfKept(client_.metadata, dir, name, last->until);
}

Task<Result<>> FileSystem::unlinkAt(InodeId dir, std::string name, InodeId inode, bool now) {
    const Remover us = remover();
    CO_TRY(const auto gone, co_await client_.metadata.names.unlink(dir, name, inode, false, us));
    if (!now) co_return Ok{};
    co_return co_await purgeIfKept(client_.metadata, dir, name, gone.until);
}

Task<Result<>> FileSystem::rename(std::string from, std::string to, RenameFlags flags) {
    CO_TRY(Place source, co_await resolveExisting(client_.metadata, from, Follow::kNotLast));
    CO_TRY(Place target, co_await resolve(client_.metadata, to, Follow::kNotLast));
    if (source.name.empty() || target.name.empty()) co_return Error(Code::NotPermitted, "the root directory cannot be renamed");
    CO_TRY_OK_AT(source.path + " -> " + target.path,
                 co_await client_.metadata.names.rename(source.dir, source.name, target.dir, target.name,
                                                        source.attributes->inode, flags));
    co_return Ok{};
}

Task<Result<>> FileSystem::link(std::string existing, std::string path) {
    CO_TRY(Place source, co_await resolveExisting(client_.metadata, existing, Follow::kNotLast));
    CO_TRY(Place target, co_await resolve(client_.metadata, path, Follow::kNotLast));
    if (target.exists()) co_return withPath(Error::exists(target.attributes->inode), target.path);
    CO_TRY_OK_AT(target.path, co_await client_.metadata.names.link(source.attributes->inode, target.dir, target.name));
    co_return Ok{};
}

Task<Result<Attributes>> FileSystem::symlink(std::string target, std::string path, Owner owner) {
    CO_TRY(Place place, co_await resolve(client_.metadata, path, Follow::kNotLast));
    if (place.exists()) co_return withPath(Error::exists(place.attributes->inode), place.path);
    const Creator creator{owner};
    CO_TRY_AT(place.path, const auto access, co_await accessIn(client_.metadata, place.dir, creator, S_IFLNK));
    CO_TRY_AT(place.path, Attributes made, co_await client_.metadata.names.symlink(place.dir, place.name, target, access.owner));
    co_return made;
}

// --- contents -----------------------------------------------------------------------------------------------

Task<Result<Attributes>> FileSystem::putFile(std::string path, PutOptions options, Source& source) {
    CO_TRY(Place place, co_await resolve(client_.metadata, path, Follow::kLast));
    if (place.isDirectory()) co_return Error(Code::IsDirectory, place.path);
    if (place.exists() && !options.replace) co_return withPath(Error::exists(place.attributes->inode), place.path);
    CO_TRY_AT(place.path, Attributes made, co_await putFileAt(place.dir, place.name, std::move(options), source));
    co_return made;
}

Task<Result<Attributes>> FileSystem::putFileAt(InodeId dir, std::string name, PutOptions options, Source& source) {
    if (isAlias(dir)) co_return inSnapshot(); // before any block is written
    CO_TRY(Policy policy, co_await client_.metadata.policies.of(dir));
    CO_TRY_OK(co_await client_.spaceWait.checkFile(policy, source.knownData()));
    FileWriter writer(client_, std::move(policy), dir.shard());
    auto put = co_await fill(writer, dir, std::move(name), std::move(options), source);
    // Whether a commit happened whose answer is missing is for the shard to say.
    if (!put) (void)co_await writer.giveUp();
    co_return put;
}

Task<Result<Attributes>> FileSystem::fill(FileWriter& writer, InodeId dir, std::string name, PutOptions options, Source& source) {
    CO_TRY_OK(co_await appendAll(writer, source));
    // Only now, because somebody may have made the file private while the bytes came.
    if (options.creator) CO_TRY_OK(co_await setAccess(client_.metadata, dir, name, options));
    shard::CommitFile commit;
    commit.dir = dir;
    commit.name = std::move(name);
    CO_TRY(commit.content, co_await writer.finish());
    for (;;) {
        if (options.prepare) CO_TRY_OK(co_await options.prepare(commit.content.content, options));
        setOptions(commit, options);
        commit.atime = options.atime.value_or(Wall{});
        commit.mtime = options.mtime.value_or(Wall{});
        commit.reservation = writer.reservation();
        commit.inode = writer.id().inode(InodeType::kFile);
        auto reply = co_await client_.metadata.contents.commitFile(commit);
        if (reply) {
            client_.committed(writer.id());
            co_return reply->attributes;
        }
        if (reply.code() == Code::OutcomeUnknown) { // nobody heard the answer, but it may be there
            auto there = co_await client_.metadata.inodes.lookup(dir, commit.name);
            if (there && there->inode == commit.inode) co_return there->attributes;
        }
        if (reply.code() == Code::Conflict && options.prepare) continue;
        if (reply.code() != Code::Expired) co_return reply.error();
        CO_TRY(const bool again, co_await writer.renew());
        if (!again) co_return reply.error();
        CO_TRY(commit.content, co_await writer.finish());
    }
}

Task<Result<std::unique_ptr<FileReader>>> FileSystem::open(std::string path) {
    CO_TRY(Place place, co_await resolveExisting(client_.metadata, path, Follow::kLast));
    if (place.isDirectory()) co_return Error(Code::IsDirectory, place.path);
    if (!place.attributes->inode.isFile()) co_return pathError(Code::Invalid, place.path + " is not a regular file");
    CO_TRY_AT(place.path, auto reader, co_await open(place.attributes->inode));
    co_return std::move(reader);
}

Task<Result<std::unique_ptr<FileReader>>> FileSystem::open(InodeId inode) {
    CO_TRY(auto reply, co_await client_.metadata.contents.open(inode));
    co_return std::make_unique<FileReader>(client_, std::move(reply));
}

Task<Result<std::string>> FileSystem::readAll(std::string path, u64 most) {
    CO_TRY(auto reader, co_await open(path));
    if (reader->size() > most) co_return pathError(Code::TooLarge, path + " has more than " + std::to_string(most) + " bytes");
    std::string all(reader->size(), '\0');
    CO_TRY_AT(path, const u64 n, co_await reader->read(0, std::span<u8>(reinterpret_cast<u8*>(all.data()), all.size())));
    all.resize(n);
    co_return all;
}

// --- attributes -----------------------------------------------------------------------------------------------

Task<Result<Attributes>> FileSystem::chmod(InodeId inode, u32 mode) {
    return client_.metadata.inodes.setAttr({.inode = inode, .mode = mode & 07777, .uid{}, .gid{}, .atime{}, .mtime{}});
}

Task<Result<Attributes>> FileSystem::chown(const Attributes& now, std::optional<u32> uid, std::optional<u32> gid) {
    shard::SetAttr set{.inode = now.inode, .mode{}, .uid = uid, .gid = gid, .atime{}, .mtime{}};
    if (const u32 less = withoutPrivileges(now.mode, true); less != now.mode) set.mode = less & 07777;
    return client_.metadata.inodes.setAttr(set);
}

Task<Result<Attributes>> FileSystem::utimes(InodeId inode, std::optional<Wall> atime, std::optional<Wall> mtime) {
    return client_.metadata.inodes.setAttr(
        {.inode = inode, .mode{}, .uid{}, .gid{}, .atime = atime, .mtime = mtime, .atime_now = !atime, .mtime_now = !mtime});
}

Task<Result<Attributes>> FileSystem::utimes(std::string path, std::optional<Wall> atime, std::optional<Wall> mtime) {
    CO_TRY(Place place, co_await resolveExisting(client_.metadata, path, Follow::kNotLast));
    CO_TRY_AT(place.path, Attributes now, co_await utimes(place.attributes->inode, atime, mtime));
    co_return now;
}

Task<Result<Attributes>> FileSystem::truncate(std::string path, u64 size) {
    CO_TRY(Place place, co_await resolveExisting(client_.metadata, path, Follow::kLast));
    if (place.isDirectory()) co_return Error(Code::IsDirectory, place.path);
    Edit edit;
    edit.inode = place.attributes->inode;
    edit.cut = size;
    edit.size = size;
    CO_TRY_AT(place.path, edit.policy, co_await client_.metadata.policies.of(place.dir));
    CO_TRY_AT(place.path, Attributes now, co_await editFile(client_, std::move(edit)));
    co_return now;
}

Task<Result<std::vector<Version>>> FileSystem::versions(std::string path) {
    CO_TRY(Place place, co_await resolve(client_.metadata, path, Follow::kNotLast));
    if (place.name.empty()) co_return Error(Code::Invalid, "the root directory has no past versions");
    CO_TRY_AT(place.path, auto all, co_await client_.metadata.past.versions(place.dir, place.name));
    co_return all;
}

} // namespace skua::client
