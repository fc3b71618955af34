#include "client/meta/past_requests.h"

#include <algorithm>
#include <set>
#include "cdc/messages.h"
#include "core/data/names.h"

namespace skua::client {

Task<Result<std::vector<Version>>> PastRequests::versions(InodeId dir, std::string name) {
    CO_TRY_OK(checkName(name));
    shard::Versions request{dir, name};
    CO_TRY(auto past, co_await leases_.query(groupOf(dir.shard()), request));
    std::vector<Version> all;
    std::set<InodeId> files;
    for (auto& e : past.entries) {
        if (!e.attributes) {
            const auto elsewhere = co_await inodes_.getAttr(e.inode);
            if (elsewhere) e.attributes = *elsewhere;
        }
        const Attributes had = e.attributes.value_or(Attributes());
        all.push_back({Version::Kind::kEntry, e.name, e.inode, e.until, e.purge, had.mtime, had.size, e.inode.isDirectory()});
        if (e.inode.isFile()) files.insert(e.inode);
    }
    shard::Lookup now{dir, name};
    auto current = co_await leases_.query(groupOf(dir.shard()), now);
    if (!current && current.code() != Code::NotFound) co_return current.error();
    if (current && current->inode.isFile()) files.insert(current->inode);
    for (InodeId file : files) {
        auto contents = co_await contentsOf(file);
        if (contents.code() == Code::NotFound) continue;
        if (!contents) co_return contents.error();
        for (auto& c : *contents) all.push_back({Version::Kind::kContent, name, file, c.until, c.purge, c.mtime, c.size});
    }
    std::sort(all.begin(), all.end(), [](const Version& a, const Version& b) { return b.until < a.until; });
    co_return all;
}

Task<Result<std::vector<shard::PastEntry>>> PastRequests::list(InodeId dir) {
    std::vector<shard::PastEntry> all;
    for (shard::ListPast request{dir, "", {}, 1024};;) {
        CO_TRY(auto some, co_await page(request));
        std::ranges::move(some.entries, std::back_inserter(all));
        if (some.end || some.entries.empty()) co_return all;
        request.after_name = all.back().name;
        request.after_until = all.back().until;
    }
}

Task<Result<shard::ListPast::Reply>> PastRequests::page(shard::ListPast& request) {
    const GroupId group = groupOf(request.dir.shard());
    auto some = co_await leases_.query(group, request);
    if (request.endings && (some.code() == Code::NotSupported || some.code() == Code::Invalid)) { // an earlier release
        request.endings = false;
        some = co_await leases_.query(group, request);
    }
    co_return some;
}

Task<Result<std::vector<shard::PastContent>>> PastRequests::contentsOf(InodeId file) {
    const shard::PastContents request{file};
    CO_TRY(auto reply, co_await leases_.query(groupOf(file.shard()), request));
    co_return std::move(reply.contents);
}

Task<Result<InodeId>> PastRequests::undelete(InodeId dir, std::string name, Wall until, InodeId inode, InodeId to_dir,
                                             std::string to_name) {
    CO_TRY_OK(checkName(name));
    CO_TRY_OK(checkName(to_name));
    if (inode.isDirectory()) {
        cdc::UndeleteDir request{dir, name, until, inode, to_dir, to_name};
        CO_TRY_OK(co_await leases_.mutate(kCoordinatorGroup, request));
        co_return inode;
    }
    if (dir != to_dir) co_return Error(Code::NotSupported, "a file comes back in the directory where it was; move it afterwards");
    shard::Undelete request{dir, name, until, to_name};
    CO_TRY(auto reply, co_await leases_.mutate(groupOf(dir.shard()), request));
    co_return reply.inode;
}

Task<Result<Attributes>> PastRequests::restoreContent(InodeId inode, Wall until, InodeId dir) {
    shard::RestoreContent request{inode, until};
    CO_TRY(const NewId any, co_await reservations_.take(inode.shard()));
    CO_TRY(request.kept, co_await policies_.keptAsIn(dir, any.from));
    CO_TRY(auto reply, co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return reply.attributes;
}

Task<Result<>> PastRequests::purgeEntry(InodeId dir, std::string name, Wall until) {
    CO_TRY_OK(checkName(name));
    shard::PurgeNow request{dir, name, until};
    CO_TRY_OK(co_await leases_.mutate(groupOf(dir.shard()), request));
    co_return Ok{};
}

Task<Result<>> PastRequests::purgeContent(InodeId inode, Wall until) {
    shard::PurgeNow request{inode, "", until};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

} // namespace skua::client
