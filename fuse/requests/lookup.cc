// LOOKUP, FORGET: what a name is, and that the kernel remembers it.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

Task<Result<>> lookup(Mount& mount, Request& request, u64 parent, std::string name) {
    const auto found = co_await mount.vfs.names.lookup(mount.nodes.of(parent), std::move(name));
    if (!found) (void)mount.repeats.take(request.pid()); // nothing is there to repeat it on
    if (found.code() == Code::NotFound && mount.options.negative_timeout > 0) {
        fuse_entry_param none{};
        none.entry_timeout = mount.options.negative_timeout;
        request.entry(none);
    }
    CO_TRY_OK(found);
    request.entry(*found);
    co_return Ok{};
}

} // namespace

void onLookup(fuse_req_t req, fuse_ino_t parent, const char* name) {
    if (name == std::string_view(".") || name == std::string_view("..")) return onLookupByNumber(req, parent, name[1] == '.');
    Mount::of(req).nodeLimit.lookedUp();
    serve(req, lookup, parent, name);
}

void onForget(fuse_req_t req, fuse_ino_t ino, uint64_t lookups) {
    Mount::of(req).nodes.forget(ino, lookups);
    fuse_reply_none(req);
}

void onForgetMany(fuse_req_t req, size_t count, fuse_forget_data* which) {
    for (size_t i = 0; i < count; i++) Mount::of(req).nodes.forget(which[i].ino, which[i].nlookup);
    fuse_reply_none(req);
}

} // namespace skua::fuse
