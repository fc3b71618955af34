// Content: the bytes of one regular file as programs of this client see them: what is committed (the base),
// and over it what was written here and is not committed yet (the overlay).
//
//   fresh      a name that only this client sees: no base                              -> CommitFile
//   whole      truncated to nothing: the base does not matter any more                -> SetContent
//   otherwise  dirty bytes over the base                                              -> EditContent
//
// Reading never waits for writers. Who changes it (write, truncate, zero) or commits it holds the node's
// lock; changes happen at once, without waiting. A reader keeps the base it has until the next open, or until
// the front end hears that the file is another one.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>
#include "client/data/edit.h"
#include "client/data/reader.h"
#include "client/vfs/commit/memory.h"
#include "client/vfs/commit/stream.h"

namespace skua::vfs {

class Content {
public:
    Content(client::Client& client, Memory& memory, InodeId inode, bool fresh);

    u64 size() const { return size_; }
    bool dirty() const { return dirty_; }
    bool noBase() const { return fresh_ || whole_ || (known_ && committed_.size == 0); }
    bool whole() const { return whole_; }
    // It rises when the bytes are replaced as a whole, here or by another client. Edits and commits leave it as it is.
    u64 rewrites() const { return rewrites_; }
    u64 stored() const; // about how many bytes it has with its changes
    std::optional<Wall> mtime() const { return mtime_; }
    void setMtime(Wall mtime) { mtime_ = mtime; }
    Wall changedAt() const { return changedAt_; } // the last write or truncate here, whatever utimes() said since
    // The attributes of the base, once known.
    const Attributes* committed() const { return known_ ? &committed_ : nullptr; }

    // --- reading -----------------------------------------------------------------------------------------
    // What was just heard of the file. Ignored while there are changes.
    void opened(shard::Open::Reply reply);
    // The front end is told these: what is read from now on is as long as they say, under the changes that were made here. True:
    // it was another content until now.
    bool heard(const Attributes& now);
    // The base is known afterwards.
    Task<Result<>> ensureBase();
    // Together `length`, or up to the end. `gone`: nobody wants them any more (client/data/reader.h); outlives the call.
    // Conflict: another client has cut the file below bytes that were appended here. They need their commit first.
    Task<Result<std::vector<Buffer>>> read(u64 offset, u64 length, const client::FileReader::Gone* gone = nullptr);
    Task<Result<u64>> seek(u64 offset, bool data);

    // --- for a front end that caches bytes and size, and cannot change both at once ------------------------
    struct Former { // the file before the commits of other clients that were heard of since forgetFormer()
        std::shared_ptr<client::FileReader> base; // null: its bytes are not known
        u64 size = 0;                             // with the changes that were made here
    };
    void keepFormer() { keepsFormer_ = true; }
    bool keepsFormer() const { return keepsFormer_; }
    const std::optional<Former>& former() const { return former_; }
    void forgetFormer() { former_.reset(); }
    // As read(), but from the former version while that can be read. Under changes, it gives only what has been cut off.
    Task<Result<std::vector<Buffer>>> readFormer(u64 offset, u64 length, const client::FileReader::Gone* gone);

    // --- changing: with the node's lock, the base known (or not needed) ------------------------------------
    // `copy`: empty, or a buffer from Memory that begins with the same bytes.
    Result<> write(u64 offset, std::span<const u8> bytes, bool append, Wall now, Buffer copy = {});
    void truncate(u64 size, Wall now);
    // Makes the file longer. Unlike truncate(), it cuts off nothing that another client adds before the commit.
    void grow(u64 size, Wall now);
    void zero(u64 offset, u64 length, Wall now);
    void usesReservedSpace() { reserved_ = true; } // until the next commit
    bool inReservedSpace() const { return reserved_; }
    // Nobody wants the changes.
    void discard();

    // --- committing: with the node's lock --------------------------------------------------------------------
    void follow(InodeId inode, bool whole); // a fresh one turned out to be laid over this inode
    // Reads evicted bytes back: before edit(), or where they go into one message.
    Task<Result<>> restore();
    client::Edit edit(Policy policy) const;
    // Nobody heard what became of this commit. What it appended must not go behind the end a second time (the rest may be done
    // again), so whoever commits next asks first, by learn(): the file as it is, if all of ours is in it. None: edit() has what
    // is left to do. OutcomeUnknown: others have changed it since, and nobody can say.
    void unconfirmed(client::Sent sent);
    bool appends() const { return appendFrom_.has_value(); } // bytes that get their place only with the commit
    bool unconfirmed() const { return !unconfirmed_.empty() && appendFrom_.has_value(); }
    // Of a commit with all bytes where they are here.
    client::Sent sentAsHere(ContentId content, Generation generation) const {
        return {content, generation, size_, appendFrom_.value_or(size_)};
    }
    Task<Result<std::optional<Attributes>>> learn();
    // The same of a whole content: it is there if the file has that content by now, and nothing was changed here since.
    void unconfirmedWhole(ContentId sent) { unconfirmedWhole_ = {sent, changes_}; }
    ContentId unconfirmedWhole() const { return unconfirmedWhole_.second == changes_ ? unconfirmedWhole_.first : ContentId(); }
    // All of it. `patches`: if the commit consisted of these, so that the base need not be asked for again.
    void committed(const Attributes& attributes, const std::vector<Patch>& patches = {});
    // Where its spans go; made when there is a policy and an id.
    const std::shared_ptr<Stream>& stream() const { return stream_; }
    const Overlay& overlay() const { return overlay_; }
    void beginStream(Policy policy, client::NewId id) {
        stream_ = std::make_shared<Stream>(client_, overlay_, std::move(policy), id);
    }
    void resetStream() {
        if (!stream_) return;
        stream_->stop();
        spent_.push_back(stream_->id());
        stream_.reset();
    }
    // Ids of streams that wrote what is in nobody's file, once nothing is read from there any more: after a commit, or discard().
    std::vector<client::NewId> spent() { return std::exchange(spent_, {}); }

private:
    void adopt(const Attributes& now);
    Task<Result<std::vector<Buffer>>> readNow(client::FileReader* base, u64 offset, u64 length,
                                              const client::FileReader::Gone* gone);
    void fitToBase();
    void changed(Wall now) {
        dirty_ = true;
        changes_++;
        mtime_ = changedAt_ = now;
    }

    client::Client& client_;
    Memory& memory_;
    InodeId inode_;
    Overlay overlay_;
    std::shared_ptr<Stream> stream_;
    std::vector<client::NewId> spent_;
    std::shared_ptr<client::FileReader> base_;
    std::optional<Former> former_;
    bool keepsFormer_ = false, cutBelowAppends_ = false;
    Attributes committed_;
    bool known_ = false; // committed_ is
    u64 leastSize_ = 0;  // to which it has grown without bytes
    bool fresh_, whole_ = false, dirty_ = false, sized_ = false, reserved_ = false;
    u64 size_ = 0, kept_ = 0; // bytes of the base that still count
    u64 commits_ = 0;
    u64 rewrites_ = 0;
    std::optional<u64> cut_, appendFrom_;
    struct Unconfirmed {
        client::Sent sent;
        u64 end = 0, changes = 0; // ours then
        Wall mtime;
    };
    enum class Fate : u8 { kApplied, kNotYet, kNever, kNobodyKnows };
    Fate fateOf(const Unconfirmed& u, const Attributes& now) const;
    void forgetUnconfirmed() {
        unconfirmed_.clear();
        unconfirmedWhole_ = {};
        over_.reset();
    }
    std::vector<Unconfirmed> unconfirmed_;
    std::pair<ContentId, u64> unconfirmedWhole_;
    std::optional<std::pair<ContentId, Generation>> over_; // when last asked: none of them was applied over this
    u64 changes_ = 0;
    std::optional<Wall> mtime_;
    Wall changedAt_;
};

} // namespace skua::vfs
