// NameRequests: makes, moves and removes names. It decides who is asked: the directory's shard, or the coordinator for what
// touches two shards. It checks names before it sends them.
#pragma once

#include "client/meta/content_requests.h"
#include "client/meta/inode_requests.h"
#include "client/meta/quotas.h"
#include "client/meta/spread.h"

namespace skua::client {

struct Owner {
    u32 uid = 0, gid = 0;
};

inline const Remover kUnknownRemover;
inline const shard::DirectoryTraits kNoTraits;

struct RenameFlags {
    bool no_replace = false;
    bool exchange = false;
    bool hold = false; // the replaced one is open here
};

class NameRequests {
public:
    struct Uses {
        Leases& leases;
        Reservations& reservations;
        Features& features;
        Quotas& quotas;
        Spread& spread;
        Policies& policies;
        InodeRequests& inodes;
    };
    NameRequests(ClientId client, const Uses& uses) : salt_(client.value), uses_(uses) {}

    // Stands for this process of the client's machine in past versions.
    Remover remover(u32 pid, std::string program) const { return {salt_ ^ pid, std::move(program)}; }

    // `traits`, `if_unused` and `version` are as in the shard's requests, and need Feature::kObjects.
    Task<Result<Attributes>> mkdir(InodeId dir, std::string name, u32 mode, Owner owner,
                                   shard::DirectoryTraits traits = kNoTraits);
    Task<Result<>> rmdir(InodeId dir, std::string name, Remover remover = kUnknownRemover,
                         std::optional<shard::Xattr> if_unused = std::nullopt);
    // The reply has the time that names the past entry.
    Task<Result<shard::Unlink::Reply>> unlink(InodeId dir, std::string name, InodeId expected = {}, bool hold = false,
                                              Remover remover = kUnknownRemover, KnownContent version = std::nullopt);
    // `moved` may be none (then it is looked up). The replaced inode, if there was one.
    Task<Result<InodeId>> rename(InodeId from_dir, std::string from_name, InodeId to_dir, std::string to_name, InodeId moved,
                                 RenameFlags flags = {});
    Task<Result<Attributes>> link(InodeId inode, InodeId dir, std::string name);
    Task<Result<Attributes>> symlink(InodeId dir, std::string name, std::string target, Owner owner);
    Task<Result<Attributes>> makeNode(InodeId dir, std::string name, u32 mode, u64 device, Owner owner);

private:
    // Sends a request that makes an inode, with a new id. It takes another one if the reservation has expired.
    template <class R>
    Task<Result<Attributes>> makeHere(R request, InodeType type);
    Task<> touchMoved(InodeId moved);

    const u64 salt_; // differs between clients
    const Uses uses_;
};

} // namespace skua::client
