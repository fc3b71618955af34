#include "client/vfs/commit/content.h"

#include <algorithm>
#include <cstring>
#include "core/data/generation.h"

namespace skua::vfs {

namespace {
constexpr int kReopen = 8; // edits by others that one read survives

u64 sizeOf(const std::vector<Buffer>& pieces) {
    u64 sum = 0;
    for (const Buffer& piece : pieces) sum += piece.size();
    return sum;
}
} // namespace

Content::Content(client::Client& client, Memory& memory, InodeId inode, bool fresh)
    : client_(client),
      memory_(memory),
      inode_(inode),
      overlay_([&memory](std::size_t size) { return memory.allocate(size); }),
      fresh_(fresh) {}

u64 Content::stored() const { return noBase() ? overlay_.bytes() : std::max(committed_.stored, overlay_.bytes()); }

// --- reading ------------------------------------------------------------------------------------------------

void Content::adopt(const Attributes& now) {
    if (known_ && now.content != committed_.content) rewrites_++;
    const bool other = known_ && (now.content != committed_.content || now.generation != committed_.generation);
    if (other && keepsFormer_ && !former_) former_ = Former{base_, size_};
    committed_ = now;
}

// The changes lie over a new base.
void Content::fitToBase() {
    kept_ = std::min(committed_.size, cut_.value_or(committed_.size));
    const auto last = overlay_.extents().rbegin();
    if (!sized_) size_ = std::max({kept_, leastSize_, overlay_.empty() ? 0 : last->first + last->second.length});
}

void Content::opened(shard::Open::Reply reply) {
    if (dirty_ || fresh_) return;
    adopt(reply.attributes);
    known_ = true;
    size_ = kept_ = committed_.size;
    const bool same = base_ && base_->content() == committed_.content && base_->generation() == committed_.generation;
    if (!same) base_ = std::make_shared<client::FileReader>(client_, std::move(reply));
}

bool Content::heard(const Attributes& now) {
    if (fresh_ || !known_) return false;
    if (now.content == committed_.content && now.generation == committed_.generation) return false;
    // Appended bytes get their place with the commit, and a content without a base is committed in another way.
    if (dirty_ && (noBase() || now.size == 0 || appendFrom_)) return false;
    if (dirty_ && now.content == committed_.content && now.generation < committed_.generation) return false;
    adopt(now);
    fitToBase();
    base_.reset();
    return true;
}

Task<Result<>> Content::ensureBase() {
    if (base_ || noBase()) co_return Ok{};
    CO_TRY(auto reply, co_await client_.metadata.contents.open(inode_));
    if (base_ || noBase()) co_return Ok{};
    if (!dirty_) {
        opened(std::move(reply));
        co_return Ok{};
    }
    adopt(reply.attributes);
    if (!known_) {
        kept_ = std::min(committed_.size, cut_.value_or(committed_.size));
        if (!sized_) size_ = std::max(size_, committed_.size);
    } else if (appendFrom_) { // They keep their place until the commit, and so does what they were made over.
        cutBelowAppends_ = cutBelowAppends_ || committed_.size < kept_;
        kept_ = std::min(kept_, committed_.size);
    } else {
        fitToBase();
    }
    known_ = true;
    base_ = std::make_shared<client::FileReader>(client_, std::move(reply));
    co_return Ok{};
}

Task<Result<std::vector<Buffer>>> Content::read(u64 offset, u64 length, const client::FileReader::Gone* gone) {
    for (int reopened = 0;;) {
        if (!dirty_ || !noBase()) { CO_TRY_OK(co_await ensureBase()); }
        if (!base_ && !noBase()) continue; // another one was heard of meanwhile
        if (cutBelowAppends_ && appendFrom_)
            co_return Error(Code::Conflict, "the file was cut below the bytes that are appended");
        const u64 before = commits_;
        const std::shared_ptr<client::FileReader> base = base_;
        auto got = co_await readNow(base.get(), offset, length, gone);
        if (got.code() == Code::Stale && reopened++ < kReopen) {
            if (base_ == base) base_.reset();
            continue;
        }
        // Bytes that were sent and evicted are elsewhere after a commit, and where they were they may be erased.
        if (got || commits_ == before) co_return got;
    }
}

Task<Result<std::vector<Buffer>>> Content::readFormer(u64 offset, u64 length, const client::FileReader::Gone* gone) {
    for (;;) {
        std::vector<Buffer> out;
        if (!former_ || !former_->base || dirty_) {
            CO_TRY(out, co_await read(offset, length, gone));
            if (!former_) co_return out;
        }
        const std::shared_ptr<client::FileReader> base = former_->base;
        if (base && !dirty_) out.clear();
        const u64 from = offset + sizeOf(out), to = std::min(offset + length, former_->size);
        if (from >= to) co_return out;
        if (!base) { // The front end hears of the new end by this answer.
            former_->size = std::min(former_->size, size_);
            co_return out;
        }
        const auto rest = co_await base->pieces(from, to - from, gone);
        if (rest) {
            out.insert(out.end(), rest->begin(), rest->end());
            co_return out;
        }
        if (gone && (*gone)()) co_return rest.error();
        if (former_ && former_->base == base) former_->base.reset();
    }
}

// All bytes are of `base`, whatever is heard meanwhile. The caller keeps it alive.
Task<Result<std::vector<Buffer>>> Content::readNow(client::FileReader* base, u64 offset, u64 length,
                                                   const client::FileReader::Gone* gone) {
    length = std::min(length, size_ - std::min(size_, offset));
    const u64 kept = noBase() ? 0 : std::min(kept_, base->size());
    if (overlay_.empty() && length > 0 && offset + length <= kept) return base->pieces(offset, length, gone);
    // What is ours is taken now; what is not is read meanwhile.
    return readPieces(overlay_.pieces(offset, offset + length), base, kept, gone);
}

Task<Result<u64>> Content::seek(u64 offset, bool data) {
    if (!dirty_ || !noBase()) { CO_TRY_OK(co_await ensureBase()); }
    if (offset >= size_) co_return Error(Code::NoAttribute, "behind the end");
    int reopened = 0;
    for (u64 at = offset; at < size_;) {
        if (!noBase() && !base_) { // another one was heard of meanwhile
            CO_TRY_OK(co_await ensureBase());
            continue;
        }
        const Overlay::Run run = overlay_.at(at, size_);
        const u64 of_base = noBase() || !base_ ? 0 : std::min(kept_, base_->size());
        u64 end = run.end;
        bool is_data = run.extent && !run.extent->zero();
        if (!run.extent && at < of_base) { // what is there already shows
            const std::shared_ptr<client::FileReader> base = base_;
            end = std::min(end, of_base);
            auto next = co_await base->seekData(at);
            is_data = next && *next == at;
            if (is_data) next = co_await base->seekHole(at);
            if (next.code() == Code::Stale && reopened++ < kReopen) {
                if (base_ == base) base_.reset();
                continue;
            }
            if (!next && (is_data || next.code() != Code::NoAttribute)) co_return next.error();
            if (next) end = std::min(end, *next);
        }
        if (is_data == data) co_return at;
        at = end;
    }
    if (data) co_return Error(Code::NoAttribute, "no data behind it");
    co_return size_;
}

// --- changing -----------------------------------------------------------------------------------------------

Result<> Content::write(u64 offset, std::span<const u8> bytes, bool append, Wall now, Buffer copy) {
    if (bytes.empty()) return Ok{};
    if (offset > kMaxFileSize || bytes.size() > kMaxFileSize - offset)
        return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    const u64 end = offset + bytes.size();
    if (append && offset == size_ && !sized_ && leastSize_ == 0) {
        if (!appendFrom_ && !whole_) appendFrom_ = offset; // a fresh one may turn out to be laid over another
    } else if (appendFrom_ && end > *appendFrom_) {
        appendFrom_.reset(); // the tail has a place of its own now
    }
    if (stream_) stream_->touched(offset, end);
    changed(now);
    auto written = overlay_.write(offset, bytes, std::move(copy));
    // What was written before memory ran out counts only if the program hears of it; it does not.
    if (!written) return written;
    size_ = std::max(size_, end);
    if (former_) former_->size = std::max(former_->size, end);
    return Ok{};
}

void Content::truncate(u64 size, Wall now) {
    changed(now);
    appendFrom_.reset();
    former_.reset();
    if (size == 0) rewrites_++;
    if (size == 0 && !fresh_) {
        whole_ = true;
        base_.reset();
        kept_ = 0;
        cut_.reset();
    }
    if (size < size_) {
        if (stream_) stream_->touched(size, size_);
        overlay_.truncate(size);
        kept_ = std::min(kept_, size);
        cut_ = std::min(cut_.value_or(size), size);
    }
    size_ = size;
    leastSize_ = 0;
    sized_ = !whole_ && !fresh_;
}

void Content::grow(u64 size, Wall now) {
    changed(now);
    appendFrom_.reset();
    former_.reset();
    size_ = leastSize_ = size;
}

void Content::zero(u64 offset, u64 length, Wall now) {
    if (offset >= size_) return;
    length = std::min(length, size_ - offset);
    changed(now);
    if (stream_) stream_->touched(offset, offset + length);
    if (appendFrom_ && offset + length > *appendFrom_) appendFrom_.reset();
    if (offset + length == size_) leastSize_ = size_; // zeros alone do not say how far it reaches
    overlay_.zero(offset, length);
}

void Content::discard() {
    rewrites_++;
    resetStream();
    overlay_.clear();
    former_.reset();
    dirty_ = sized_ = whole_ = reserved_ = cutBelowAppends_ = false;
    leastSize_ = 0;
    cut_.reset();
    appendFrom_.reset();
    forgetUnconfirmed();
    mtime_.reset();
    base_.reset();
    known_ = false;
}

// --- committing ---------------------------------------------------------------------------------------------

void Content::follow(InodeId inode, bool whole) {
    inode_ = inode;
    fresh_ = false;
    if (whole) appendFrom_.reset();
    whole_ = whole;
    known_ = false;
    kept_ = 0;
    sized_ = false;
    resetStream();
}

Task<Result<>> Content::restore() {
    while (overlay_.anySent()) {
        const auto first = std::ranges::find_if(overlay_.extents(), [](const auto& one) { return one.second.sent(); });
        const u64 offset = first->first, length = first->second.length;
        const std::shared_ptr<Source> source = first->second.source;
        CO_TRY(Buffer bytes, memory_.allocate(length));
        CO_TRY(auto read, co_await source->read(offset, length));
        u64 done = 0;
        for (const Buffer& b : read) {
            std::memcpy(bytes.data() + done, b.data(), b.size());
            done += b.size();
        }
        CHECK(done == length);
        overlay_.restore(offset, std::move(bytes));
    }
    co_return Ok{};
}

client::Edit Content::edit(Policy policy) const {
    client::Edit edit;
    edit.inode = inode_;
    edit.policy = std::move(policy);
    edit.mtime = mtime_;
    edit.reserved = reserved_;
    if (unconfirmed()) edit.over = over_;
    if (known_) edit.known = committed_;
    edit.cut = whole_ ? std::optional<u64>(0) : cut_;
    if (sized_ || whole_) edit.size = size_;
    edit.least_size = leastSize_;
    for (const auto& [offset, e] : overlay_.extents()) {
        if (e.zero()) {
            edit.holes.push_back({offset, Buffer()});
            edit.hole_lengths.push_back(e.length);
            continue;
        }
        const u64 end = offset + e.length;
        const u64 place = appendFrom_ ? std::clamp(*appendFrom_, offset, end) : end;
        if (place > offset) edit.pieces.push_back({offset, e.lend(0, place - offset)});
        if (end > place) edit.append.push_back(e.lend(place - offset, end - place));
    }
    return edit;
}

void Content::unconfirmed(client::Sent sent) {
    if (!appendFrom_) return;
    unconfirmed_.push_back({sent, size_, changes_, mtime_.value_or(Wall{})});
}

Content::Fate Content::fateOf(const Unconfirmed& u, const Attributes& now) const {
    const client::Sent& sent = u.sent;
    if (sent.begun) return Fate::kApplied;
    if (sent.generation.value == 0) return now.content == sent.content ? Fate::kApplied : Fate::kNotYet;
    if (now.content != sent.content) return Fate::kNever; // by now it comes too late, or what it did is gone
    if (now.generation < sent.generation) return Fate::kNotYet;
    // The first edit after a recovery gets a number that ends with so many zeros, whatever it was made over.
    const bool raised = now.generation.value % kRaisedGenerations == 0;
    if (now.generation > sent.generation && !raised) return Fate::kNobodyKnows;
    if (now.size != sent.size) return Fate::kNever; // another one was first
    return now.mtime == u.mtime ? Fate::kApplied : Fate::kNobodyKnows;
}

Task<Result<std::optional<Attributes>>> Content::learn() {
    CO_TRY(auto reply, co_await client_.metadata.contents.open(inode_));
    const Attributes now = reply.attributes;
    const Error cannot_say(Code::OutcomeUnknown, "an earlier commit may have been applied, and the file was changed since");
    std::optional<Unconfirmed> applied;
    bool known = true;
    for (const Unconfirmed& u : unconfirmed_) {
        const Fate fate = fateOf(u, now);
        if (fate == Fate::kApplied) applied = u;
        known = known && fate != Fate::kNobodyKnows;
    }
    if (!applied) {
        if (!known) co_return cannot_say;
        // Those that may come yet are over this generation, as the next one is: all but one of them come too late.
        std::erase_if(unconfirmed_, [&](const Unconfirmed& u) { return fateOf(u, now) == Fate::kNever; });
        over_.emplace(now.content, now.generation);
        co_return std::optional<Attributes>();
    }
    if (!applied->sent.begun && applied->changes == changes_) co_return std::optional<Attributes>(now);
    if (applied->sent.appended_at != *appendFrom_) co_return cannot_say; // ours stands elsewhere than here
    if (size_ > applied->end) appendFrom_ = applied->end;
    else appendFrom_.reset();
    forgetUnconfirmed();
    co_return std::optional<Attributes>();
}

void Content::committed(const Attributes& attributes, const std::vector<Patch>& patches) {
    if (stream_ && !stream_->anyInVain()) {
        stream_->stop();
        client_.committed(stream_->id());
        stream_.reset(); // all of it is in the file
    }
    const std::shared_ptr<client::FileReader> base = std::move(base_);
    const u64 shown = former_ ? former_->size : size_;
    discard();
    rewrites_--; // The bytes stay the same.
    if (keepsFormer_ && attributes.size != shown) former_ = Former{nullptr, shown};
    if (base.use_count() == 1 && base->follow(attributes, patches)) base_ = base;
    commits_++;
    fresh_ = false;
    inode_ = attributes.inode; // a new file may have got another id since
    committed_ = attributes;
    known_ = true;
    size_ = kept_ = attributes.size;
}

} // namespace skua::vfs
