#include "client/meta/shard_keys.h"

namespace skua::client {

Mac ShardKeys::writeKeyOf(const BlockId& block) const {
    if (!metadata_.limits()) return {};
    const auto reservation = metadata_.reservations.find(block.content.shard(), block.reservation);
    return reservation ? reservation->keys.write_key : Mac{};
}

ReadKey ShardKeys::readKeyOf(ContentId content, const ReadKey& known) const {
    const auto renewed = renewed_.find(content);
    return renewed == renewed_.end() ? known : renewed->second;
}

Task<Result<>> ShardKeys::renewWriteKey(BlockId block) {
    const auto reservation = metadata_.reservations.find(block.content.shard(), block.reservation);
    if (!reservation) co_return Error(Code::Expired, "the reservation of this block is gone");
    co_return co_await metadata_.reservations.fetchKeys(reservation);
}

Task<Result<>> ShardKeys::renewReadKey(ContentId content) {
    constexpr std::size_t kMostRenewed = 4096;
    const Generation none;
    CO_TRY(const auto reply, co_await metadata_.contents.spans(content, none, 0, 0)); // no span: the key alone
    if (renewed_.size() >= kMostRenewed) renewed_.clear();
    renewed_[content] = reply.read_key;
    co_return Ok{};
}

} // namespace skua::client
