// Diary: changes a small tree in all the ways that there are, one atomic step at a time, and tells what a tree has.
//
// A snapshot that is taken during a step must equal the tree before that step or after it. Unit tests and the simulator share it.
#pragma once

#include <fmt/format.h>
#include <xxhash.h>
#include "client/data/edit.h"
#include "client/tree/snapshots/snapshots.h"
#include "client/vfs/paths/files.h"
#include "core/data/geometry.h"

namespace skua::test {

// By path below its top: a letter for the type, and all that a mirror must keep.
using Tree = std::map<std::string, std::string>;

// Describes the first difference, or returns an empty string if the trees are equal.
inline std::string differenceOf(const Tree& wanted, const Tree& found) {
    const auto [left, right] = std::ranges::mismatch(wanted, found);
    const auto text = [](const Tree& tree, auto at) { return at == tree.end() ? "nothing" : at->first + " " + at->second; };
    return wanted == found ? "" : "wanted " + text(wanted, left) + ", found " + text(found, right);
}

class TreeReader {
public:
    enum class Bytes : u8 { kRead, kSkipped };
    // Corrupt: a name has no inode, or a directory has two names.
    static Task<Result<Tree>> read(client::Client& client, std::string path, Bytes bytes = Bytes::kRead) {
        TreeReader reader(client, bytes);
        CO_TRY(const Attributes top, co_await reader.fs_.stat(path));
        const shard::DirEntry entry{0, "", top.inode, top};
        CO_TRY_OK(co_await reader.add("", entry));
        co_return std::move(reader.tree_);
    }

private:
    TreeReader(client::Client& client, Bytes bytes) : fs_(client), bytes_(bytes) {}

    Task<Result<std::string>> contentOf(Attributes a) {
        if (S_ISLNK(a.mode)) co_return co_await fs_.metadata().inodes.readLink(a.inode);
        if (!a.inode.isFile()) co_return std::string();
        if (bytes_ == Bytes::kSkipped) co_return std::to_string(a.size);
        CO_TRY(const auto reader, co_await fs_.open(a.inode));
        CO_TRY(const auto pieces, co_await reader->pieces(0, reader->size()));
        std::string all;
        for (const Buffer& piece : pieces) all += piece.view();
        co_return fmt::format("{} {:x}", all.size(), XXH3_64bits(all.data(), all.size()));
    }
    Task<Result<>> add(std::string path, shard::DirEntry entry) {
        if (!entry.attributes) co_return Error(Code::Corrupt, path + " has no inode");
        const Attributes a = *entry.attributes;
        const auto first = firstName_.emplace(a.inode, path);
        if (!first.second && a.inode.isDirectory()) co_return Error(Code::Corrupt, path + " is also " + first.first->second);
        CO_TRY_AT(path, const std::string content, co_await contentOf(a));
        const char type = a.inode.isDirectory() ? 'd' : a.inode.isFile() ? 'f' : 'l';
        tree_[path] = fmt::format("{} {} {:o} {} {} {}", type, first.first->second, a.mode, a.uid, a.mtime.value, content);
        CO_TRY(const auto names, co_await fs_.metadata().inodes.listXattr(a.inode));
        for (const std::string& name : names) {
            CO_TRY(const std::string value, co_await fs_.metadata().inodes.getXattr(a.inode, name));
            tree_[path] += fmt::format(" {}={}", name, value);
        }
        if (!a.inode.isDirectory()) co_return Ok{};
        CO_TRY(auto entries, co_await client::entriesOf(fs_.metadata(), a.inode));
        std::ranges::sort(entries, {}, &shard::DirEntry::name);
        for (const shard::DirEntry& one : entries) {
            const std::string below = path + "/" + one.name;
            CO_TRY_OK(co_await add(below, one));
        }
        co_return Ok{};
    }

    client::FileSystem fs_;
    const Bytes bytes_;
    Tree tree_;
    std::map<InodeId, std::string> firstName_;
};

class Diary {
public:
    Diary(client::Client& client, std::string top, u64 seed) : fs_(client), top_(std::move(top)), random_(seed) {
        policy_.scheme = {{~0ull, 2, 1}};
        policy_.cell = 2 * kPage;
        policy_.span = 12 * kPage;
        policy_.inline_most = kPage + 1;
    }

    // `tree` is what the top has now. Many steps are refused, as a file system must refuse them.
    Task<Result<>> step(Tree tree) {
        const std::string file = anyOf(tree, "f"), any = anyOf(tree, "dfl"), name = anyName(tree);
        const u64 kind = random_.below(24);
        if (kind < 3 || file == top_) co_return co_await put(name);
        if (kind < 13) co_return co_await changeBytes(file);
        if (kind < 15) co_return co_await changeAttributes(any);
        if (kind < 17) co_return co_await changePast(name);
        if (kind < 20) co_return co_await addName(file, name);
        if (kind < 22 && any != top_) {
            const client::RenameFlags flags{.exchange = tree.contains(name.substr(top_.size())) && random_.oneIn(2)};
            co_return co_await fs_.rename(any, name, flags);
        }
        if (any == top_) co_return Ok{};
        const bool now = random_.oneIn(2);
        const bool directory = tree.at(any.substr(top_.size())).starts_with('d');
        if (directory) co_return co_await fs_.rmdir(any, now);
        co_return co_await fs_.unlink(any, now);
    }

private:
    static constexpr u64 kLongest = 150'000;
    static constexpr std::size_t kMostNames = 16;

    std::string anyOf(const Tree& tree, std::string_view types) {
        std::vector<std::string> paths;
        for (const auto& [path, text] : tree)
            if (types.contains(text[0])) paths.push_back(path);
        return paths.empty() ? top_ : top_ + paths[random_.below(paths.size())];
    }
    std::string anyName(const Tree& tree) {
        if (tree.size() > kMostNames) return anyOf(tree, "fl");
        const std::string dir = anyOf(tree, "d"); // Compilers differ in the order in which they evaluate operands.
        return dir + "/" + static_cast<char>('a' + random_.below(4));
    }
    std::string anyBytes(u64 most) {
        std::string bytes(random_.below(most), '\0');
        const u64 stride = random_.next() | 1;
        for (std::size_t n = 0; n < bytes.size(); n++) bytes[n] = static_cast<char>((n + 1) * stride >> 40);
        return bytes;
    }

    Task<Result<>> put(std::string path) {
        const std::string bytes = anyBytes(random_.oneIn(3) ? 2 * kPage : kLongest);
        client::MemorySource source(bytes);
        const client::PutOptions options;
        CO_TRY_OK(co_await fs_.putFile(path, options, source));
        co_return Ok{};
    }
    Task<Result<>> replaceContent(InodeId file) {
        const std::string bytes = anyBytes(random_.oneIn(3) ? kPage : kLongest);
        client::MemorySource source(bytes);
        client::FileWriter writer(fs_.client(), policy_, file.shard());
        CO_TRY_OK(co_await client::appendAll(writer, source));
        shard::SetContent set;
        set.inode = file;
        CO_TRY(set.content, co_await writer.finish());
        set.reservation = writer.reservation();
        CO_TRY_OK(co_await fs_.metadata().contents.setContent(set, InodeId()));
        fs_.client().committed(writer.id());
        co_return Ok{};
    }
    client::Edit anyEdit(const Attributes& file) {
        client::Edit edit;
        edit.inode = file.inode;
        edit.policy = policy_;
        const u64 offset = random_.below(std::min(file.size + 3 * kPage, kLongest));
        switch (random_.below(8)) {
            case 0: edit.cut = edit.size = random_.oneIn(4) ? random_.below(kPage) : offset; break;
            case 1: edit.size = edit.least_size = std::max(file.size, random_.below(kLongest)); break;
            case 2:
                edit.holes.push_back({std::min(offset, file.size), {}});
                edit.hole_lengths.push_back(random_.below(file.size - std::min(offset, file.size) + 1));
                break;
            case 3: edit.policy.inline_most = 1; [[fallthrough]]; // partial spans instead of patches
            default: edit.pieces.push_back({offset, Buffer::copyOf("x" + anyBytes(random_.oneIn(3) ? kLongest / 2 : kPage))});
        }
        return edit;
    }
    Task<Result<>> changeBytes(std::string path) {
        CO_TRY(const Attributes file, co_await fs_.stat(path));
        if (random_.oneIn(10)) co_return co_await replaceContent(file.inode);
        if (random_.oneIn(5)) {
            CO_TRY_OK(co_await client::foldWindow(fs_.client(), file.inode, policy_, 0));
            co_return Ok{};
        }
        const client::Edit edit = anyEdit(file);
        CO_TRY_OK(co_await client::editFile(fs_.client(), edit));
        co_return Ok{};
    }
    Task<Result<>> changeAttributes(std::string path) {
        CO_TRY(const Attributes a, co_await fs_.stat(path, client::Follow::kNotLast));
        const std::string name = "user." + std::to_string(random_.below(2)), value = std::to_string(random_.below(100));
        if (random_.oneIn(3)) co_return co_await fs_.metadata().inodes.setXattr(a.inode, name, value, shard::XattrMode::kAny);
        if (random_.oneIn(3)) co_return co_await fs_.metadata().inodes.removeXattr(a.inode, name);
        shard::SetAttr set;
        set.inode = a.inode;
        set.uid = static_cast<u32>(random_.below(3));
        if (!S_ISLNK(a.mode)) set.mode = 0700 + static_cast<u32>(random_.below(0100));
        CO_TRY_OK(co_await fs_.metadata().inodes.setAttr(set));
        co_return Ok{};
    }
    Task<Result<>> addName(std::string file, std::string path) {
        const client::Owner root;
        if (random_.oneIn(3)) co_return co_await fs_.link(file, path);
        if (random_.oneIn(4)) {
            const std::string target = "/nowhere/" + std::to_string(random_.below(100));
            CO_TRY_OK(co_await fs_.symlink(target, path, root));
        } else {
            CO_TRY_OK(co_await fs_.mkdir(path, 0755, root));
        }
        co_return Ok{};
    }
    Task<Result<>> changePast(std::string path) {
        const std::string above = path.substr(0, path.rfind('/')) + "/";
        CO_TRY(const Attributes dir, co_await fs_.stat(above));
        CO_TRY(const auto versions, co_await fs_.versions(path));
        if (versions.empty()) co_return Ok{};
        const client::Version one = versions[random_.below(versions.size())];
        client::Metadata& metadata = fs_.metadata();
        const bool purge = random_.oneIn(3);
        if (one.kind == client::Version::Kind::kContent) {
            if (purge) co_return co_await metadata.past.purgeContent(one.inode, one.until);
            CO_TRY_OK(co_await metadata.past.restoreContent(one.inode, one.until, InodeId()));
        } else {
            if (purge) co_return co_await metadata.past.purgeEntry(dir.inode, one.name, one.until);
            const std::string name(1, static_cast<char>('a' + random_.below(5)));
            CO_TRY_OK(co_await metadata.past.undelete(dir.inode, one.name, one.until, one.inode, dir.inode, name));
        }
        co_return Ok{};
    }

    client::FileSystem fs_;
    const std::string top_;
    Random random_;
    Policy policy_;
};

} // namespace skua::test
