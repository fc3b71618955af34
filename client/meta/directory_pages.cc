#include "client/meta/directory_pages.h"

namespace skua::client {

Task<Result<std::vector<shard::DirEntry>>> DirectoryPages::next(u32 most) {
    CO_TRY(auto page, co_await inodes_.readDir(dir_, cookie_, std::min(most, atOnce_), detail_));
    for (const shard::DirEntry& entry : page.entries) cookie_ = std::max(cookie_, entry.cookie);
    ended_ = page.end || page.entries.empty();
    co_return std::move(page.entries);
}

Task<Result<>> DirectoryPages::rest(std::vector<shard::DirEntry>& entries) {
    while (!ended_) {
        CO_TRY(auto page, co_await next());
        std::ranges::move(page, std::back_inserter(entries));
    }
    co_return Ok{};
}

} // namespace skua::client
