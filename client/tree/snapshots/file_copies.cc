#include "client/tree/snapshots/file_copies.h"

#include <sys/stat.h>
#include "client/tree/replace_content.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr u64 kMedium = 256u << 10, kLarge = 8u << 20;
constexpr std::size_t kRunsAtOnce = 256;
constexpr u64 kLeastEdit = 32u << 20;

bool sameAttributes(const Attributes& a, const Attributes& b) {
    return a.mode == b.mode && a.uid == b.uid && a.gid == b.gid && a.mtime == b.mtime;
}

// As they are stored, so that access control lists stay exactly the same.
Task<Result<Xattrs>> storedXattrsOf(Metadata& metadata, shard::DirEntry entry) {
    Xattrs all;
    if (entry.xattrs) {
        for (const shard::Xattr& one : *entry.xattrs)
            if (one.name != kUndeleteXattr) all.push_back({one.name, one.value.value});
        co_return all;
    }
    CO_TRY(const auto names, co_await xattrNamesOf(metadata, entry.inode));
    for (const std::string& name : names) {
        CO_TRY(std::string value, co_await metadata.inodes.getXattr(entry.inode, name));
        all.push_back({name, std::move(value)});
    }
    co_return all;
}

Task<Result<std::string>> bytesAt(FileReader& reader, u64 offset, u64 length) {
    CO_TRY(const auto pieces, co_await reader.pieces(offset, length));
    std::string bytes;
    for (const Buffer& piece : pieces) bytes += piece.view();
    co_return bytes;
}

} // namespace

Task<> RateLimit::take(u64 bytes) {
    if (bytesPerSecond_ == 0) co_return;
    constexpr u64 kBurst = 100 * kMillisecond;
    const u64 now = clock_.now().value;
    paidUntil_ = {std::max(paidUntil_.value, now - std::min(now, kBurst)) + bytes * kSecond / bytesPerSecond_};
    if (paidUntil_.value > now) co_await sleepFor(clock_, paidUntil_.value - now);
}

class FileCopies::Turn {
public:
    explicit Turn(Semaphore* permits) : permits_(permits, [](Semaphore* held) { held->release(); }) {}

private:
    std::unique_ptr<Semaphore, void (*)(Semaphore*)> permits_;
};

class FileCopies::LimitedSource final : public Source {
public:
    LimitedSource(FileReader& reader, FileCopies& copies) : source_(reader), copies_(copies) {}
    Task<Result<Some>> next() override {
        CO_TRY(const Some some, co_await source_.next());
        copies_.tally_.bytes += some.bytes.size();
        co_await copies_.limit_.take(some.bytes.size());
        co_return some;
    }

private:
    ReaderSource source_;
    FileCopies& copies_;
};

Task<FileCopies::Turn> FileCopies::turnFor(u64 size) {
    Semaphore* const permits = size > kLarge ? &large_ : size > kMedium ? &medium_ : nullptr;
    if (permits) co_await permits->acquire();
    co_return Turn(permits);
}

Task<Result<Attributes>> FileCopies::put(InodeId dir, shard::DirEntry from, Source& bytes) {
    const Attributes a = *from.attributes;
    PutOptions options{a.mode, {a.uid, a.gid}, a.atime, a.mtime, false, {}, {}};
    CO_TRY(options.xattrs, co_await storedXattrsOf(source_.metadata(), from));
    co_return co_await target_.putFileAt(dir, from.name, options, bytes);
}

Task<Result<Attributes>> FileCopies::createFile(InodeId dir, shard::DirEntry from) {
    const Turn turn = co_await turnFor(from.attributes->size);
    CO_TRY(const auto reader, co_await source_.open(from.attributes->inode));
    LimitedSource bytes(*reader, *this);
    co_return co_await put(dir, from, bytes);
}

Task<Result<Attributes>> FileCopies::createEmpty(InodeId dir, shard::DirEntry from) {
    MemorySource nothing("");
    co_return co_await put(dir, from, nothing);
}

Task<Result<Attributes>> FileCopies::create(InodeId dir, shard::DirEntry from) {
    const Attributes a = *from.attributes;
    const Owner owner{a.uid, a.gid};
    Metadata& metadata = target_.metadata();
    if (a.inode.isDirectory()) co_return co_await metadata.names.mkdir(dir, from.name, 0700, owner);
    Result<Attributes> made = Code::Invalid;
    if (a.inode.isFile()) {
        made = co_await createFile(dir, from);
    } else if (S_ISLNK(a.mode)) {
        CO_TRY(const std::string target, co_await source_.metadata().inodes.readLink(a.inode));
        made = co_await metadata.names.symlink(dir, from.name, target, owner);
    } else {
        made = co_await metadata.names.makeNode(dir, from.name, a.mode, a.device, owner);
    }
    CO_TRY_OK(made);
    tally_.files++;
    if (a.inode.isFile() && made->mtime == a.mtime) co_return made; // A commit cannot bring the time 0.
    const shard::DirEntry to{0, from.name, made->inode, *made};
    CO_TRY_OK(co_await copyTraits(from, to));
    co_return made;
}

Task<Result<Attributes>> FileCopies::replace(InodeId dir, InodeId to, Source& bytes, std::optional<Wall> mtime) {
    CO_TRY(const Policy policy, co_await target_.metadata().policies.of(dir));
    FileWriter writer(target_.client(), policy, to.shard());
    const shard::SetContent set{to, {}, {}, mtime, {}, {}};
    const auto done = co_await replaceContent(target_.client(), writer, bytes, set, dir);
    if (!done) co_await writer.giveUp();
    co_return done;
}

Task<Result<Attributes>> FileCopies::replaceBytes(InodeId dir, Attributes from, InodeId to) {
    const Turn turn = co_await turnFor(from.size);
    CO_TRY(const auto reader, co_await source_.open(from.inode));
    LimitedSource bytes(*reader, *this);
    const auto done = co_await replace(dir, to, bytes, from.mtime);
    tally_.files += done ? 1 : 0;
    co_return done;
}

// Commits one edit at a time in the background, so that the link to the source stays busy meanwhile.
class FileCopies::Commits {
public:
    Commits(Client& target, CopyProgress* progress) : target_(target), progress_(progress) {}

    // All bytes before `reached` are right after this edit.
    Task<Result<>> add(Edit edit, u64 reached) {
        co_await running_.all();
        CO_TRY_OK(last_);
        running_.spawn(commit(std::move(edit), reached));
        co_return Ok{};
    }
    Task<Result<Attributes>> finish() {
        co_await running_.all();
        if (last_.code() != Code::OutcomeUnknown) co_return last_;
        co_return Error(last_.code(), "the target did not answer a write, or somebody else has changed the copy; try again");
    }

private:
    Task<> commit(Edit edit, u64 reached) {
        if (progress_) progress_->prepare(edit);
        last_ = co_await editFile(target_, std::move(edit));
        if (progress_ && last_) progress_->reached(reached, *last_);
    }

    Client& target_;
    CopyProgress* const progress_; // may be null
    Result<Attributes> last_ = Attributes();
    TaskGroup running_;
};

Task<Result<Attributes>> FileCopies::copyRanges(InodeId dir, Attributes from, InodeId to, Ranges ranges) {
    const Turn turn = co_await turnFor(ranges.bytes());
    co_return co_await editRanges(dir, from, to, std::move(ranges), nullptr);
}

// The copy stays as it is until its turn has come, so that a promotion has few files to undo.
Task<Result<Attributes>> FileCopies::copyLarge(InodeId dir, Attributes from, Attributes to, std::optional<Ranges> ranges,
                                               CopyProgress& progress) {
    const Turn turn = co_await turnFor(kMaxFileSize);
    if (!progress.resume(to)) {
        MemorySource nothing("");
        if (!ranges && to.size > 0) { CO_TRY(to, co_await replace(dir, to.inode, nothing, std::nullopt)); }
        CO_TRY_OK(progress.begin(to));
    }
    if (!ranges) ranges.emplace().add(0, from.size);
    ranges->remove(0, progress.done());
    co_return co_await editRanges(dir, from, to.inode, std::move(*ranges), &progress);
}

Task<Result<Attributes>> FileCopies::editRanges(InodeId dir, Attributes from, InodeId to, Ranges ranges, CopyProgress* progress) {
    Commits commits(target_.client(), progress);
    const Result<> read = co_await readRanges(dir, from, to, std::move(ranges), commits);
    CO_TRY(const Attributes made, co_await commits.finish());
    CO_TRY_OK(read);
    tally_.files++;
    co_return made;
}

Task<Result<>> FileCopies::readRanges(InodeId dir, Attributes from, InodeId to, Ranges ranges, Commits& commits) {
    Edit empty;
    empty.inode = to;
    empty.size = from.size;
    CO_TRY(empty.policy, co_await target_.metadata().policies.of(dir));
    CO_TRY(const auto reader, co_await source_.open(from.inode));
    if (ranges.count() != 1 || ranges.begin()->second != from.size) reader->setReadAhead(0); // It would fetch unwanted bytes.
    Edit edit = empty;
    const u64 span = geometry::maxSpan(empty.policy), most = editBytes_.value_or((kLeastEdit + span - 1) / span * span);
    u64 gathered = 0, runs = 0;
    for (const auto& range : ranges) {
        for (u64 at = range.first; at < range.second;) {
            CO_TRY(const Run run, co_await reader->runAt(at));
            const u64 length = std::min({run.end - at, range.second - at, run.hole ? kMaxFileSize : most - gathered});
            if (run.hole) {
                edit.holes.push_back({at, {}});
                edit.hole_lengths.push_back(length);
                at += length;
            } else {
                CO_TRY(const auto pieces, co_await reader->pieces(at, length));
                for (const Buffer& piece : pieces) edit.pieces.push_back({std::exchange(at, at + piece.size()), piece});
                gathered += length;
                tally_.bytes += length;
                co_await limit_.take(length);
            }
            if (gathered < most && ++runs < kRunsAtOnce) continue;
            CO_TRY_OK(co_await commits.add(edit, at));
            edit = empty;
            gathered = runs = 0;
        }
    }
    edit.mtime = from.mtime; // Only now, so that a comparison does not take a half-copied file for equal.
    co_return co_await commits.add(edit, from.size);
}

Task<Result<>> FileCopies::copyTraits(shard::DirEntry from, shard::DirEntry to) {
    Metadata& metadata = target_.metadata();
    CO_TRY(const Xattrs wanted, co_await storedXattrsOf(source_.metadata(), from));
    CO_TRY(const Xattrs there, co_await storedXattrsOf(metadata, to));
    for (const Xattr& one : there) // first, because all of them together have a limit
        if (std::ranges::count(wanted, one) == 0) { CO_TRY_OK(co_await metadata.inodes.removeXattr(to.inode, one.name)); }
    for (const Xattr& one : wanted)
        if (std::ranges::count(there, one) == 0) { CO_TRY_OK(co_await storeXattr(metadata, to.inode, one.name, one.value)); }
    const Attributes &a = *from.attributes, &b = *to.attributes;
    if (sameAttributes(a, b)) co_return Ok{};
    const shard::SetAttr set{to.inode, a.mode & 07777, a.uid, a.gid, a.atime, a.mtime};
    CO_TRY_OK(co_await metadata.inodes.setAttr(set));
    co_return Ok{};
}

Task<Result<bool>> FileCopies::sameTraits(shard::DirEntry from, shard::DirEntry to) {
    if (!sameAttributes(*from.attributes, *to.attributes)) co_return false;
    CO_TRY(const Xattrs wanted, co_await storedXattrsOf(source_.metadata(), from));
    CO_TRY(const Xattrs there, co_await storedXattrsOf(target_.metadata(), to));
    co_return std::ranges::is_permutation(wanted, there);
}

Task<Result<bool>> FileCopies::sameBytes(Attributes from, InodeId to) {
    const Turn turn = co_await turnFor(from.size);
    CO_TRY(const auto original, co_await source_.open(from.inode));
    CO_TRY(const auto copy, co_await target_.open(to));
    if (original->size() != copy->size()) co_return false;
    for (u64 at = 0, end = 0; at < from.size; at = end) {
        CO_TRY(const Run first, co_await original->runAt(at));
        CO_TRY(const Run second, co_await copy->runAt(at));
        end = first.hole && second.hole ? std::min(first.end, second.end) : std::min(from.size, at + kLarge);
        if (first.hole && second.hole) continue;
        CO_TRY(const std::string wanted, co_await bytesAt(*original, at, end - at));
        const auto there = co_await bytesAt(*copy, at, end - at);
        if (there ? *there != wanted : there.code() == Code::Corrupt || there.code() == Code::Io) co_return false;
        CO_TRY_OK(there);
        co_await limit_.take(end - at);
    }
    co_return true;
}

} // namespace skua::client
