// SmallFiles: the bytes of files that shards keep inline, and that this client has opened lately. An open still asks the shard,
// but names the version that is here, and the shard sends the bytes only if it has another one. Pure.
//
// It keeps at most kMostBytes, and drops the files first that were opened longest ago.
#pragma once

#include <list>
#include <memory>
#include <unordered_map>
#include "shard/messages.h"

namespace skua::vfs {

class SmallFiles {
public:
    static constexpr std::size_t kMostBytes = 32u << 20;
    static constexpr std::size_t kLeastFile = 1'024; // A shorter one fits into the packet of the reply anyway.

    struct Kept {
        InodeId inode;
        shard::ContentVersion version;
        Bytes bytes;
    };
    // Null: nothing is kept. The result stays valid if the file is dropped here.
    std::shared_ptr<const Kept> find(InodeId inode);
    // Takes note of a reply that has not left out any bytes.
    void opened(const shard::Open::Reply& reply);

private:
    using Order = std::list<std::shared_ptr<const Kept>>;
    void drop(InodeId inode);

    Order order_; // The last one was opened last.
    std::unordered_map<InodeId, Order::iterator> places_;
    std::size_t bytes_ = 0;
};

} // namespace skua::vfs
