// BlockKeys: the read keys and write keys that block servers demand (blocks/access.h), as Services needs them.
//
// Shards give these keys. They stop working when an administrator retires the cluster key from which they came, so a refused
// request asks for a new one.
#pragma once

#include "core/async/task.h"
#include "core/base/result.h"
#include "core/data/rows.h"

namespace skua::client {

class BlockKeys {
public:
    // Zeros if the client's key needs none.
    virtual Mac writeKeyOf(const BlockId& block) const = 0;
    // Returns `known`, unless that was renewed.
    virtual ReadKey readKeyOf(ContentId content, const ReadKey& known) const = 0;
    virtual Task<Result<>> renewWriteKey(BlockId block) = 0;
    virtual Task<Result<>> renewReadKey(ContentId content) = 0;

protected:
    ~BlockKeys() = default;
};

} // namespace skua::client
