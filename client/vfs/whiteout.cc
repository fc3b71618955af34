#include "client/vfs/whiteout.h"

#include <stdio.h>
#include <sys/stat.h>
#include "client/vfs/vfs.h"
#include "core/base/config.h"

namespace skua::vfs {

namespace {
constexpr u64 kSurelyLeft = kMinute;
const std::string kHiddenWhiteout = ".skua-whiteout-", kHiddenLink = ".skua-moving-"; // and the moved inode's id

bool isWhiteout(const Attributes& a) { return S_ISCHR(a.mode) && a.device == 0; }
} // namespace

bool Whiteout::hidden(const shard::DirEntry& entry) {
    if (entry.name == kHiddenLink + toHex(entry.inode.value)) return true;
    return entry.name.starts_with(kHiddenWhiteout) && entry.attributes && isWhiteout(*entry.attributes);
}

bool Whiteout::left(const shard::DirEntry& entry, Wall now) {
    return hidden(entry) && entry.attributes && entry.attributes->ctime.value + kSurelyLeft < now.value;
}

// Exists: one that is left from an earlier attempt serves as well.
Task<Result<InodeId>> Whiteout::make(NodePtr dir, std::string name) {
    const client::Owner root;
    auto made = co_await vfs_.client.metadata.names.makeNode(dir->id, name, S_IFCHR, 0, root);
    if (made) co_return made->inode;
    if (made.code() != Code::Exists) co_return made.error();
    CO_TRY(const client::Entry there, co_await vfs_.client.metadata.inodes.lookup(dir->id, name));
    if (!isWhiteout(there.attributes)) co_return made.error();
    co_return there.inode;
}

Task<Result<>> Whiteout::prepare(NodePtr to_dir, std::string to, std::string& from, unsigned& flags) {
    toDir_ = std::move(to_dir);
    to_ = std::move(to);
    CO_TRY(const client::Entry entry, co_await vfs_.client.metadata.inodes.lookup(dir_->id, name_));
    moved_ = entry.inode;
    if (moved_.isDirectory()) co_return co_await prepareDirectory(flags);
    CO_TRY(whiteout_, co_await make(dir_, kHiddenWhiteout + toHex(moved_.value)));
    const std::string link = kHiddenLink + toHex(moved_.value);
    auto linked = co_await vfs_.client.metadata.names.link(moved_, dir_->id, link);
    if (!linked && !(linked.code() == Code::Exists && linked.error().inode == moved_)) {
        (void)co_await finish(linked.error());
        co_return linked.error();
    }
    from = link;
    if (const NodePtr node = vfs_.nodes.find(moved_)) { // the kernel will know it by its new name only
        vfs_.nodes.unhint(node);
        vfs_.nodes.hint(node, dir_->id, link);
    }
    co_return Ok{};
}

Task<Result<>> Whiteout::prepareDirectory(unsigned& flags) {
    auto there = co_await vfs_.client.metadata.inodes.lookup(toDir_->id, to_);
    if (!there && there.code() != Code::NotFound) co_return there.error();
    if (there && (flags & RENAME_NOREPLACE)) co_return Error(Code::Exists, to_);
    if (there && there->inode.isDirectory()) {
        CO_TRY_OK(co_await vfs_.client.metadata.names.rmdir(toDir_->id, to_));
    } else if (there && !isWhiteout(there->attributes)) co_return Error(Code::NotDirectory, to_);
    CO_TRY(whiteout_, co_await make(toDir_, to_));
    flags = RENAME_EXCHANGE;
    co_return Ok{};
}

Task<Result<>> Whiteout::finish(Result<> moved) {
    auto& metadata = vfs_.client.metadata;
    if (moved_.isDirectory()) {
        if (!moved) (void)co_await metadata.names.unlink(toDir_->id, to_, whiteout_);
        co_return moved;
    }
    const std::string hidden = kHiddenWhiteout + toHex(moved_.value);
    if (!moved) {
        (void)co_await metadata.names.unlink(dir_->id, kHiddenLink + toHex(moved_.value), moved_);
        (void)co_await metadata.names.unlink(dir_->id, hidden, whiteout_);
        co_return moved;
    }
    auto done = co_await metadata.names.rename(dir_->id, hidden, dir_->id, name_, whiteout_);
    vfs_.attributes.changed(dir_);
    if (const NodePtr node = vfs_.nodes.find(moved_)) vfs_.attributes.changed(node);
    if (!done) co_return done.error();
    co_return Ok{};
}

} // namespace skua::vfs
