// Session: the file system of one connection, and its open files and directories. It belongs to its Engine's thread.
#pragma once

#include <unordered_map>
#include "client/api/request.h"
#include "client/api/skua.h"
#include "client/vfs/listing.h"
#include "client/vfs/paths/files.h"
#include "client/vfs/paths/paths.h"

namespace skua::api {

struct Handle {
    explicit Handle(vfs::Vfs& vfs, std::string opened_as) : path(std::move(opened_as)), file(vfs) {}
    const std::string path;
    vfs::File file;
    std::optional<vfs::Listing> listing; // instead of the file
    u64 listed = 0;                      // Listing's offset
    Semaphore listingTurn{1};
    u32 users = 0;
    Event unused;
    bool readable = false, writable = false, closing = false;
};

// Keeps a handle open.
class Use {
public:
    explicit Use(std::shared_ptr<Handle> handle) : handle_(std::move(handle)) { handle_->users++; }
    Use(Use&&) = default;
    ~Use() {
        if (handle_ && --handle_->users == 0) handle_->unused.pulse();
    }
    Handle* operator->() const { return handle_.get(); }

private:
    std::shared_ptr<Handle> handle_;
};

// Only the engine's thread may release bytes that were written through this connection, so the program's thread gets a copy of
// those.
std::vector<Buffer> forAnyThread(const vfs::File& file, std::vector<Buffer> pieces);

// A program that gets a lock must see what its last holder has done to any file.
class CatchingUp final : public vfs::Front {
public:
    explicit CatchingUp(client::Client& client) : client_(client) {}
    Task<Result<>> locked(vfs::NodePtr, Attributes, bool everything) override;

private:
    client::Client& client_;
};

class Session {
public:
    explicit Session(client::Client& client);

    void adopt(Request& request); // before its work begins

    // The handle counts from before it is opened, so that a program that has stopped waiting can close it.
    Use add(skua_file number, std::string path);
    // These four refuse with EBADF or EISDIR.
    Result<Use> use(Request& request, skua_file number);
    Result<Use> useFile(Request& request, skua_file number);
    Result<Use> useForReading(Request& request, skua_file number);
    Task<Result<>> close(Request& request, skua_file number);
    // Commits all that is uncommitted, too. It returns the first error.
    Task<Result<>> closeAll(Request& request);

    CatchingUp front;
    vfs::Vfs vfs;
    client::FileSystem whole;

private:
    std::unordered_map<skua_file, std::shared_ptr<Handle>> handles_;
};

} // namespace skua::api
