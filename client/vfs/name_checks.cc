#include "client/vfs/name_checks.h"

#include "client/vfs/vfs.h"

namespace skua::vfs {

namespace {

Error stale(const Node& node) { return Error(Code::Stale, "the name " + node.name + " may refer to another file by now"); }

Task<> check(Vfs& vfs, Name name, InodeId inode, Result<>& all) {
    auto named = co_await vfs.client.metadata.contents.checkNamed(name.dir, name.name, inode);
    if (!named && all.code() != Code::Stale) all = named;
}

// Whether all of `names` are the node's.
Task<Result<>> checkAll(Vfs& vfs, NodePtr node, std::vector<Name> names) {
    Result<> all = Ok{};
    TaskGroup checks;
    for (Name& name : names) checks.spawn(check(vfs, std::move(name), node->id, all));
    (void)co_await checks.all();
    co_return all;
}

Task<Result<shard::Open::Reply>> openChecked(Vfs& vfs, Call& call, NodePtr node, client::KnownContent known) {
    if (!call.cachesNames() || client::isAlias(node->id)) co_return co_await vfs.client.metadata.contents.open(node->id, known);
    Result<shard::Open::Reply> reply = stale(*node);
    if (auto names = vfs.nodes.usableNames(*node); names && names->empty()) {
        reply = co_await vfs.client.metadata.contents.open(node->id, known);
    } else if (names) {
        const Name one = std::move(names->back());
        names->pop_back();
        Result<> others = Ok{};
        if (!names->empty()) others = co_await checkAll(vfs, node, std::move(*names));
        if (others) reply = co_await vfs.client.metadata.contents.openNamed(one.dir, one.name, node->id, known);
        else reply = others.error();
    }
    const bool repeated = call.repeated("");
    if (repeated && (reply.code() == Code::Stale || reply.code() == Code::NotFound)) {
        reply = co_await vfs.client.metadata.contents.open(node->id, known);
    }
    // It is gone since the front end looked it up, which then looks again, and finds what is there instead.
    if (!repeated && reply.code() == Code::NotFound) reply = stale(*node);
    if (!repeated && reply.code() == Code::Stale) call.refusedAsStale("");
    co_return reply;
}

} // namespace

Task<Result<>> checkNames(Vfs& vfs, Call& call, NodePtr node, std::string target) {
    if (node->oursAlone() || !call.cachesNames()) co_return Ok{};
    Result<> named = stale(*node);
    if (auto names = vfs.nodes.usableNames(*node)) named = co_await checkAll(vfs, node, std::move(*names));
    const bool repeated = call.repeated(target);
    if (named.code() != Code::Stale) co_return named;
    if (repeated) co_return Ok{};
    call.refusedAsStale(std::move(target));
    co_return named;
}

Task<Result<>> checkNamesUnlessOpen(Vfs& vfs, Call& call, NodePtr node) {
    if (node->exclusive && node->uses.handles() > 0) co_return Ok{}; // its maker fills it in: tar, rsync
    auto named = co_await checkNames(vfs, call, node);
    if (named.code() != Code::Stale || node->uses.handles() == 0 || !call.hasOpen(*node)) co_return named;
    (void)call.repeated("");
    co_return Ok{};
}

Task<Result<shard::Open::Reply>> openByName(Vfs& vfs, Call& call, NodePtr node) {
    const auto kept = vfs.smallFiles.find(node->id);
    client::KnownContent known;
    if (kept) known = kept->version;
    CO_TRY(auto reply, co_await openChecked(vfs, call, node, known));
    if (reply.as_known && !kept) co_return Error(Code::Corrupt, "the shard has left out the bytes of " + node->name);
    if (reply.as_known) reply.inline_bytes = kept->bytes;
    else if (vfs.client.metadata.features.serversKnow(Feature::kFewerReads)) vfs.smallFiles.opened(reply);
    co_return reply;
}

} // namespace skua::vfs
