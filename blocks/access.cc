#include "blocks/access.h"

#include "core/data/receipt.h"

namespace skua::blocks {

namespace {

// A request without a rule here does not compile.
struct Rules {
    const net::Keys& keys;
    const net::Peer& peer;
    const net::Limits* limits = peer.limits.get();

    Result<> operator()(const Among<OpenBlock, Piece, FinishBlock, WriteBlock, DropBlock> auto& request) const {
        if (!limits) return Ok{};
        TRY_OK(limits->need(net::Right::kWrite));
        const auto gave = [&](const net::Generation& one) {
            const Mac right = writeKeyOf(one.readKeyKey(), request.id.content.shard(), request.id.reservation);
            return equalConstantTime(right, request.write_key);
        };
        if (keys.any(gave)) return Ok{};
        return limits->refusal("has no valid write key for this block");
    }
    Result<> operator()(const ReadBlock& request) const {
        const InodeId volume = limits ? limits->volume : InodeId{};
        const auto gave = [&](const net::Generation& one) {
            return readKeyHolds(one.readKeyKey(), request.id.content, request.key, volume);
        };
        if (keys.any(gave)) return Ok{};
        return Error(Code::Denied, "the read key is not of this content");
    }
    Result<> operator()(const Info&) const { return Ok{}; } // writers ask it how much room there is
    Result<> operator()(const Among<HaveBlocks, Troubles, GetPaces> auto&) const {
        if (!limits) return Ok{};
        return limits->needAllVolumes();
    }
    Result<> operator()(const Among<ListBlocks, RebuildBlock, VerifyBlocks, CheckParity> auto&) const {
        if (peer.role == net::Role::kServer) return Ok{};
        return net::needsClusterKey();
    }
};

} // namespace

Result<> checkAccess(const net::Keys& keys, const net::Peer& peer, const Request& request) {
    return std::visit(Rules{keys, peer}, request);
}

} // namespace skua::blocks
