// ShardKeys: the BlockKeys of a client, which it gets from shards. Belongs to the clock's thread.
#pragma once

#include <map>
#include "client/map/block_keys.h"
#include "client/meta/metadata.h"

namespace skua::client {

class ShardKeys final : public BlockKeys {
public:
    explicit ShardKeys(Metadata& metadata) : metadata_(metadata) {}

    Mac writeKeyOf(const BlockId& block) const override;
    ReadKey readKeyOf(ContentId content, const ReadKey& known) const override;
    Task<Result<>> renewWriteKey(BlockId block) override;
    Task<Result<>> renewReadKey(ContentId content) override;

private:
    Metadata& metadata_;
    std::map<ContentId, ReadKey> renewed_;
};

} // namespace skua::client
