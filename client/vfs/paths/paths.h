// Paths: the calls of a Vfs by path, for programs that have no kernel to walk paths for them.
//
//   Paths paths(vfs, call);  File file(vfs);
//   CO_TRY_OK(co_await paths.open(file, "/d/f", O_RDWR | O_CREAT, 0644));
//
// Paths are absolute, and each call looks its path up anew. Unlike FileSystem (files.h), it sees what this client has not
// committed yet. Errors are those of Linux, except that Invalid stands for ELOOP. The object outlives its tasks.
#pragma once

#include "client/vfs/file.h"
#include "client/vfs/paths/path.h"
#include "client/vfs/vfs.h"

namespace skua::vfs {

class Paths {
public:
    // The nodes of a path, which stay known as long as this object lives.
    class Found {
    public:
        explicit Found(Nodes& nodes) : nodes_(nodes) {}
        Found(Found&&) = default;
        ~Found();

        NodePtr dir, node; // `node` is null if the last name is free
        std::string name;
        bool slash = false; // the path ends with one, so it means a directory

    private:
        friend Paths;
        Nodes& nodes_;
        std::vector<NodePtr> lookedUp_;
    };

    Paths(Vfs& vfs, Call& call) : vfs_(vfs), call_(call) {}

    // For the calls that take a node (attributes.h, xattrs.h, listing.h). NotFound: the path names nothing.
    Task<Result<Found>> find(std::string path, client::Follow follow);
    // `flags` and `mode` are those of open(2). The path must name a regular file, or nothing.
    Task<Result<>> open(File& file, std::string path, int flags, u32 mode);
    // As open() with O_RDONLY, for a caller that has found the directory of the path's last name already.
    Task<Result<>> openForReading(File& file, NodePtr dir, std::string path);
    // The name in `wanted` is ignored.
    Task<Result<>> make(std::string path, NewName wanted);
    Task<Result<>> link(std::string existing, std::string path);
    Task<Result<>> unlink(std::string path);
    Task<Result<>> rmdir(std::string path);
    Task<Result<>> rename(std::string from, std::string to, unsigned flags);

private:
    Task<Result<Found>> walk(std::string path, client::Follow follow);

    Vfs& vfs_;
    Call& call_;
};

// Whether this is one of the errors Invalid that stand for ELOOP.
bool isSymlinkLoop(const Error& error);

} // namespace skua::vfs
