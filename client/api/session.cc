#include "client/api/session.h"

#include "client/vfs/commit/leaving.h"

namespace skua::api {

namespace {

// Programs end without a word, and other clients would then wait half a minute for their leases.
vfs::Options withoutLeases() {
    vfs::Options options;
    options.leases = false;
    return options;
}

// `call` is a copy, so the file is committed also if the program stops waiting.
Task<Result<>> closeWhenUnused(std::shared_ptr<Handle> handle, vfs::Call call) {
    while (handle->users > 0) {
        auto unused = handle->unused.wait();
        (void)co_await unused;
    }
    if (handle->listing) co_await handle->listing->close();
    if (handle->file.state() != vfs::File::State::kOpen) co_return Ok{};
    co_return co_await handle->file.close(call);
}

Task<> closeLater(std::shared_ptr<Handle> handle, vfs::Call call) { (void)co_await closeWhenUnused(std::move(handle), call); }

} // namespace

std::vector<Buffer> forAnyThread(const vfs::File& file, std::vector<Buffer> pieces) {
    if (file.node()->content->changedAt() == Wall{}) return pieces;
    for (Buffer& piece : pieces) piece = Buffer::copyOf(piece.view());
    return pieces;
}

Task<Result<>> CatchingUp::locked(vfs::NodePtr, Attributes, bool everything) {
    if (everything) (void)co_await client_.metadata.watches.catchUp();
    co_return Ok{};
}

Session::Session(client::Client& client) : front(client), vfs(client, front, withoutLeases()), whole(client) {
    vfs.startBackground();
}

void Session::adopt(Request& request) {
    request.session = this;
    request.paths.emplace(vfs, request);
}

Use Session::add(skua_file number, std::string path) {
    return Use(handles_[number] = std::make_shared<Handle>(vfs, std::move(path)));
}

Result<Use> Session::use(Request& request, skua_file number) {
    const auto found = handles_.find(number);
    if (found == handles_.end() || (!found->second->listing && found->second->file.state() != vfs::File::State::kOpen))
        return request.refuse(EBADF, "the file is not open in this process");
    request.subject = found->second->path;
    return Use(found->second);
}

Result<Use> Session::useFile(Request& request, skua_file number) {
    TRY(Use handle, use(request, number));
    if (handle->listing) return Error(Code::IsDirectory, handle->path);
    return handle;
}

Result<Use> Session::useForReading(Request& request, skua_file number) {
    TRY(Use handle, useFile(request, number));
    if (!handle->readable) return request.refuse(EBADF, "the file is not open for reading");
    return handle;
}

Task<Result<>> Session::close(Request& request, skua_file number) {
    const auto found = handles_.find(number);
    if (found == handles_.end()) co_return request.refuse(EBADF, "the file is not open in this process");
    const std::shared_ptr<Handle> handle = found->second;
    handles_.erase(found);
    handle->closing = true;
    request.subject = handle->path;
    const vfs::Call call(request.caller());
    const bool writes = handle->file.state() == vfs::File::State::kOpen && handle->file.writes();
    if (handle->users == 0 || writes) co_return co_await closeWhenUnused(handle, call);
    // A read that the program has given up may wait for servers for minutes.
    vfs.start(closeLater(handle, call));
    co_return Ok{};
}

Task<Result<>> Session::closeAll(Request& request) {
    Result<> first = Ok{};
    while (!handles_.empty()) {
        const auto closed = co_await close(request, handles_.begin()->first);
        if (first && !closed) first = client::withPath(closed.error(), request.subject);
    }
    request.subject.clear();
    const auto done = std::make_shared<Event>();
    co_await vfs::commitAll(vfs, done);
    if (const std::string lost = vfs::uncommitted(vfs); first && !lost.empty()) first = Error(Code::Io, lost);
    co_return first;
}

} // namespace skua::api
