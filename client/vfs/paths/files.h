// FileSystem: whole files and names by path, in one call each, directly at the servers. The commands of `skua` use it.
//
//   FileSystem fs(client);
//   CO_TRY(Attributes a, co_await fs.stat("/d/f"));
//   CO_TRY(Attributes put, co_await fs.putFile("/d/f", {}, source));
//
// It keeps no state, so every call has taken effect for all clients when it returns. Paths are absolute, and symlinks are
// followed unless a comment says otherwise. The errors of a call that takes a path name that path. Calls that take a directory
// or an inode instead serve client/tree, which resolves a path only once. The object outlives its tasks.
#pragma once

#include <memory>
#include <string>
#include <vector>
#include "client/space/space.h"
#include "client/vfs/paths/path.h"
#include "client/vfs/paths/source.h"

namespace skua::client {

struct PutOptions {
    u32 mode = 0644;
    Owner owner;
    std::optional<Wall> atime, mtime;
    bool replace = true; // false: Exists if the name is taken
    Xattrs xattrs;
    // In place of mode, owner and xattrs: what the shell's `>` does for this user. A new file inherits from its directory, and
    // one that replaces another keeps that one's owner, mode and extended attributes.
    std::optional<Creator> creator;
    // Conflict unless the name refers to this. It needs Feature::kObjects.
    std::optional<shard::Expected> expected{};
    // Called when all bytes are written, to set the other options or to refuse. It is called again after a Conflict, and if the
    // content gets another id.
    std::function<Task<Result<>>(ContentId, PutOptions&)> prepare{};
};
// Sets what all requests have that give a new file its name.
template <class Request>
void setOptions(Request& request, const PutOptions& options) {
    request.commit_mode = options.replace ? shard::CommitMode::kReplace : shard::CommitMode::kCreate;
    request.expected = options.expected;
    request.mode = options.mode & 07777;
    request.uid = options.owner.uid;
    request.gid = options.owner.gid;
    request.xattrs = rowsOf(options.xattrs);
}

struct Listed {
    std::string name;
    InodeId inode;
    std::optional<Attributes> attributes; // none: it vanished meanwhile
};
class FileSystem {
public:
    explicit FileSystem(Client& client) : client_(client) {}
    Client& client() { return client_; }
    Metadata& metadata() { return client_.metadata; }

    Task<Result<Attributes>> stat(std::string path, Follow follow = Follow::kLast);
    // Sorted by name. The whole directory; for huge ones use DirectoryPages.
    Task<Result<std::vector<Listed>>> list(std::string path);
    // The same of a directory that is known; `path` is for messages.
    Task<Result<std::vector<Listed>>> listIn(InodeId dir, std::string path);

    // mkdir; with `parents` missing ones on the way are made, and one that exists is fine.
    Task<Result<Attributes>> mkdir(std::string path, Creator creator, bool parents = false);
    Task<Result<Attributes>> mkdir(std::string path, u32 mode, Owner owner, bool parents = false) {
        return mkdir(std::move(path), Creator{owner, mode}, parents);
    }
    Task<Result<>> rmdir(std::string path, bool now = false);
    // Not a directory. `now`: skips retention.
    Task<Result<>> unlink(std::string path, bool now = false);
    Task<Result<>> rmdirAt(InodeId dir, std::string name, bool now);
    // NotFound: the name does not refer to `inode` any more.
    Task<Result<>> unlinkAt(InodeId dir, std::string name, InodeId inode, bool now);
    Task<Result<>> rename(std::string from, std::string to, RenameFlags flags = {});
    Task<Result<>> link(std::string existing, std::string path);
    Task<Result<Attributes>> symlink(std::string target, std::string path, Owner owner);

    Task<Result<Attributes>> putFile(std::string path, PutOptions options, Source& source);
    // The same with the directory known, for those who copy trees.
    Task<Result<Attributes>> putFileAt(InodeId dir, std::string name, PutOptions options, Source& source);
    Task<Result<std::unique_ptr<FileReader>>> open(std::string path);
    Task<Result<std::unique_ptr<FileReader>>> open(InodeId inode);
    // All of it; TooLarge past `most`.
    Task<Result<std::string>> readAll(std::string path, u64 most = 64u << 20);

    Task<Result<Attributes>> chmod(InodeId inode, u32 mode);
    // The setuid and setgid bits go in the same request (privileges.h).
    Task<Result<Attributes>> chown(const Attributes& now, std::optional<u32> uid, std::optional<u32> gid);
    // A time that is not given becomes the present.
    Task<Result<Attributes>> utimes(InodeId inode, std::optional<Wall> atime, std::optional<Wall> mtime);
    // A symlink at the end is not followed.
    Task<Result<Attributes>> utimes(std::string path, std::optional<Wall> atime, std::optional<Wall> mtime);
    Task<Result<Attributes>> truncate(std::string path, u64 size);

    Task<Result<FsSpace>> space() { return askSpace(client_); }

    // client/tree/undelete.h restores them, and client/tree/past.h purges them.
    Task<Result<std::vector<Version>>> versions(std::string path);

private:
    Task<Result<Attributes>> fill(FileWriter& writer, InodeId dir, std::string name, PutOptions options, Source& source);
    Remover remover() const { return client_.metadata.names.remover(0, "skua"); }
    Client& client_;
};

} // namespace skua::client
