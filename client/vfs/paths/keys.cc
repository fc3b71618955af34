#include "client/vfs/paths/keys.h"

#include <sys/stat.h>
#include "client/vfs/paths/privileges.h"

namespace skua::client {

namespace {

constexpr u32 kUmask = 022;
constexpr u64 kOrderedWithin = 20 * kSecond, kAskForOrderEvery = 50 * kMillisecond;

Remover gatewayOf(const Client& client) { return client.metadata.names.remover(0, "skua-s3"); }

} // namespace

Task<Result<Reached>> followNames(Client& client, InodeId from, std::vector<std::string> names, bool open) {
    Reached reached;
    for (shard::OpenPath ask{from, std::move(names), open};;) {
        auto reply = co_await client.metadata.leases.query(groupOf(ask.inode.shard()), ask);
        if (reply.code() == Code::NotFound && !reached.steps.empty()) co_return std::move(reached);
        CO_TRY_OK(reply);
        const auto followed = static_cast<std::ptrdiff_t>(std::min(reply->steps.size(), ask.names.size()));
        std::ranges::move(reply->steps, std::back_inserter(reached.steps));
        if (reached.steps.empty()) co_return Error(Code::Io, "a shard has answered OpenPath without an inode");
        if (reply->opened) {
            reached.reader = std::make_unique<FileReader>(client, std::move(*reply->opened));
            reached.reader->setExact();
        }
        if (reply->next.none() || followed == 0) co_return std::move(reached);
        ask.inode = reply->next;
        ask.names.erase(ask.names.begin(), ask.names.begin() + followed);
    }
}

Task<Result<Described>> describe(Client& client, InodeId inode) {
    const std::vector<std::string> none;
    CO_TRY(Reached reached, co_await followNames(client, inode, none, false));
    co_return std::move(reached.steps.front());
}

Task<Result<KeyQuery::Reply>> listInOrder(Client& client, KeyQuery query) {
    for (const u64 until = client.clock.now().value + kOrderedWithin; client.clock.now().value < until;) {
        auto reply = co_await client.metadata.leases.query(groupOf(query.dir.shard()), query);
        if (!reply || !reply->ordering) co_return reply;
        co_await sleepFor(client.clock, kAskForOrderEvery);
    }
    co_return Error(Code::Busy, "the names of a large directory are still being sorted, which happens only once; try again");
}

Task<Result<>> unlinkIfUnchanged(Client& client, InodeId dir, std::string name, Attributes file) {
    const Remover remover = gatewayOf(client);
    const KnownContent version = expecting(file).version;
    CO_TRY_OK(co_await client.metadata.names.unlink(dir, name, file.inode, false, remover, version));
    co_return Ok{};
}

void inheritAccess(PutOptions& options, Owner creator, const Described& dir, const std::optional<Described>& replaced) {
    Access access = inheritFrom(dir.attributes, dir.xattr(kDefaultAcl), creator, S_IFREG | 0666, kUmask);
    if (replaced && replaced->attributes.inode.isFile()) {
        const Attributes& was = replaced->attributes;
        access = {{was.uid, was.gid}, withoutPrivileges(was.mode, true), {}};
        if (auto acl = Acl::parse(replaced->xattr(kAccessAcl))) {
            acl->setMode(was.mode);
            access.acls.push_back({kAccessAcl, acl->bytes()});
        }
    }
    options.owner = access.owner;
    options.mode = access.mode;
    options.xattrs = std::move(access.acls);
}

Task<Result<Described>> makeOrderedDirectory(Client& client, Described parent, std::string name, Owner creator, Xattrs xattrs) {
    const Access access = inheritFrom(parent.attributes, parent.xattr(kDefaultAcl), creator, S_IFDIR | 0777, kUmask);
    xattrs.insert(xattrs.end(), access.acls.begin(), access.acls.end());
    const shard::DirectoryTraits traits{rowsOf(xattrs), true};
    CO_TRY(const Attributes made,
           co_await client.metadata.names.mkdir(parent.attributes.inode, name, access.mode, access.owner, traits));
    co_return Described{made, traits.xattrs};
}

Task<Result<>> removeUnusedDirectory(Client& client, InodeId dir, std::string name, Xattr xattr) {
    return client.metadata.names.rmdir(dir, std::move(name), gatewayOf(client), shard::Xattr{xattr.name, {xattr.value}});
}

} // namespace skua::client
