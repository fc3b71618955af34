#include "client/data/edit.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include "client/data/edit_plan.h"
#include "client/data/picture.h"
#include "client/data/writer.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr int kTries = 30; // against others who edit the same file

// Short spans get the scheme of long ones, unless padding their blocks would cost more than copies do.
Policy withLeastSpace(Policy policy) {
    for (std::size_t i = 0; i + 1 < policy.scheme.size(); i++)
        policy.scheme[i].up_to = std::min(policy.scheme[i].up_to, u64{2} * kPage);
    return policy;
}

// Whether each piece lies directly on bytes of the file, and nothing else covers them.
bool overwritesOnce(const Edit& edit) {
    const auto overlap = [](const EditPiece& a, const EditPiece& b) { return a.offset + a.bytes.size() > b.offset; };
    return !edit.pieces.empty() && edit.holes.empty() && edit.append.empty() &&
           std::ranges::adjacent_find(edit.pieces, overlap) == edit.pieces.end();
}

// The pieces without the pages that the first `kept` bytes of the file already have.
Task<Result<std::vector<EditPiece>>> withoutUnchanged(FileReader& base, u64 kept, const std::vector<EditPiece>& pieces) {
    std::vector<EditPiece> changed;
    std::vector<u8> old;
    for (const EditPiece& piece : pieces)
        for (u64 done = 0; done < piece.bytes.size(); done += old.size()) {
            const u64 at = piece.offset + done;
            old.resize(std::min<u64>(piece.bytes.size() - done, kMaxPiece - at % kPage));
            CO_TRY_OK(co_await base.read(at, old));
            for (u64 i = 0, n = 0; i < old.size(); i += n) {
                n = std::min<u64>(old.size() - i, kPage - (at + i) % kPage);
                const Buffer page = piece.bytes.slice(done + i, n);
                if (at + i + n > kept || std::memcmp(page.data(), &old[i], n) != 0) changed.push_back({at + i, page});
            }
        }
    co_return changed;
}

// Divides an edit into requests that a shard takes: first the new spans from the front, then the truncation from the end.
class Steps {
public:
    Steps(std::vector<shard::SpanWithProofs> puts, u64 covered, u64 size, std::size_t most_puts)
        : puts_(std::move(puts)), covered_(covered), size_(size), mostPuts_(most_puts) {}

    std::vector<shard::SpanWithProofs> spans() const { return {puts_.data() + next_, puts_.data() + end()}; }
    u64 size() const {
        if (end() < puts_.size()) return std::max(covered_, puts_[end() - 1].span.end());
        return std::max(size_, covered_ - std::min(covered_, mostCut_));
    }
    // The step was applied. False: it was the last one.
    bool advance() {
        covered_ = size();
        next_ = end();
        mostCut_ = std::min(2 * mostCut_, kMaxFileSize);
        return next_ < puts_.size() || covered_ != size_;
    }
    // The step would replace too many rows. False: it cannot be smaller.
    bool halve() {
        if (covered_ > size() + shard::kPatchWindow) {
            mostCut_ = (covered_ - size()) / 2;
        } else if (end() - next_ > 1) {
            mostPuts_ = (end() - next_) / 2;
        } else if (end() > next_ && puts_[next_].span.hole_length > shard::kPatchWindow) {
            const SpanRecord hole = puts_[next_].span;
            const u64 middle = hole.offset + hole.hole_length / 2;
            puts_[next_].span = hole.cut(middle, hole.end());
            puts_.insert(puts_.begin() + static_cast<i64>(next_), {hole.cut(hole.offset, middle), {}});
        } else {
            return false;
        }
        return true;
    }

private:
    std::size_t end() const { return std::min(puts_.size(), next_ + mostPuts_); }

    std::vector<shard::SpanWithProofs> puts_;
    u64 covered_, size_, mostCut_ = kMaxFileSize;
    std::size_t mostPuts_, next_ = 0;
};

class Editor {
public:
    Editor(Client& client, Edit& edit, Sent& sent)
        : client_(client),
          edit_(edit),
          sent_(sent),
          policy_(edit.policy.scheme.empty() ? client.cluster.defaultPolicy() : edit.policy),
          cuts_(!client.metadata.features.lacks(Feature::kEdits)),
          patches_(cuts_ && inlineMost(policy_) >= kPage) {}

    Task<Result<Attributes>> run() {
        for (int attempt = 0;; attempt++) {
            auto done = co_await once();
            const bool too_many_patches = done.code() == Code::TooLarge && patches_;
            if (too_many_patches) co_await client_.folds.makeRoom(edit_.inode, policy_);
            // All bytes are here yet: where the reservation has ended meanwhile, they are written under another one.
            const bool expired = done.code() == Code::Expired && id_.from;
            if (expired) client_.metadata.reservations.drop(edit_.inode.shard(), id_.reservation());
            const bool again =
                expired || done.code() == Code::Conflict || done.code() == Code::Stale || takeOtherWay(done.code());
            if (done && id_.from) client_.committed(id_);
            if (!again || attempt >= kTries) co_return done;
            if (!sent_.begun) sent_ = {}; // not applied, and not under way
            // The next try stores all of it anew, under another id.
            client_.services.background().spawn(client_.giveUp(std::exchange(id_, NewId())));
            if (std::exchange(edit_.known, std::nullopt)) continue;
            co_await sleepFor(client_.clock,
                              kMillisecond * (1 + client_.services.random().below(10 * static_cast<u64>(attempt) + 10)));
        }
    }

    const NewId& id() const { return id_; }

private:
    bool takeOtherWay(Code refusal);
    Task<Result<Attributes>> once();
    Picture compose(u64 base_size);
    shard::EditContent requestOver(const Attributes& base, u64 size) const;
    std::optional<shard::EditContent> asPatches(const Picture& picture, const Attributes& base, bool maybe_inline) const;
    Task<Result<Attributes>> writeSpans(FileReader& base, Picture& picture);
    Task<Result<Attributes>> commit(Attributes now, Steps steps, bool cuts);
    Task<Result<Attributes>> send(shard::EditContent request);

    Client& client_;
    Edit& edit_;
    Sent& sent_;
    const Policy policy_;
    bool cuts_, patches_, small_ = true; // may be used
    NewId id_;
    std::vector<EditPiece> appended_; // `append`, where it goes this time
    std::vector<EditPiece> written_;  // not empty: the disks are full, and `pieces` has only those of these that change the file
};

bool Editor::takeOtherWay(Code refusal) {
    if (refusal == Code::TooLarge) { // only spans can be committed in steps
        patches_ = false;
        return std::exchange(small_, false);
    }
    // A database that rolls back writes the bytes that the file still has.
    if (refusal == Code::NoSpace && written_.empty() && !sent_.begun && overwritesOnce(edit_)) {
        written_ = edit_.pieces;
        return true;
    }
    if (refusal != Code::NotSupported) return false;
    client_.metadata.features.refused(Feature::kEdits);
    patches_ = false;
    return std::exchange(cuts_, false);
}

// Layers: what is there, cut, holes, pieces, what is appended.
Picture Editor::compose(u64 base_size) {
    const u64 kept = std::min(base_size, edit_.cut.value_or(base_size));
    u64 end = kept;
    for (const auto& p : edit_.pieces) end = std::max(end, p.offset + p.bytes.size());
    appended_.clear();
    if (!sent_.begun) sent_.appended_at = end;
    for (const auto& b : edit_.append) {
        appended_.push_back({end, b});
        end += b.size();
    }
    Picture picture(edit_.size.value_or(std::max(end, edit_.least_size)), kept);
    for (std::size_t i = 0; i < edit_.holes.size() && i < edit_.hole_lengths.size(); i++)
        picture.zero(edit_.holes[i].offset, edit_.holes[i].offset + std::min(edit_.hole_lengths[i], kMaxFileSize));
    for (const auto* list : {&edit_.pieces, &appended_})
        for (const auto& p : *list) picture.put(p.offset, p.bytes);
    return picture;
}

shard::EditContent Editor::requestOver(const Attributes& base, u64 size) const {
    shard::EditContent request;
    request.inode = edit_.inode;
    request.content = base.content;
    request.base = base.generation;
    request.size = size;
    request.mtime = edit_.mtime;
    request.ctime = edit_.ctime;
    return request;
}

std::optional<shard::EditContent> Editor::asPatches(const Picture& picture, const Attributes& base, bool maybe_inline) const {
    if (!patches_ || (maybe_inline && picture.size() > inlineMost(policy_))) return std::nullopt;
    shard::EditContent request = requestOver(base, picture.size());
    request.patches = picture.patches(base.size);
    if (request.patches.empty()) return std::nullopt;
    request.keeps_size = picture.size() == base.size && !edit_.size && !edit_.cut && !edit_.over && edit_.holes.empty();
    return request;
}

Task<Result<Attributes>> Editor::once() {
    if (edit_.known && !edit_.over) {
        auto request = asPatches(compose(edit_.known->size), *edit_.known, edit_.known->size <= kMaxInline);
        if (request) co_return co_await send(std::move(*request));
    }
    CO_TRY(auto opened, co_await client_.metadata.contents.open(edit_.inode));
    FileReader base(client_, std::move(opened));
    base.setReadAhead(0);
    if (edit_.over && *edit_.over != std::pair(base.content(), base.generation()))
        co_return Error(Code::OutcomeUnknown, "the file has changed since it was asked what became of an earlier commit");
    if (!written_.empty()) {
        const u64 kept = std::min(base.size(), edit_.cut.value_or(base.size()));
        CO_TRY(edit_.pieces, co_await withoutUnchanged(base, kept, written_));
    }
    Picture picture = compose(base.size());
    picture.setBase(base);
    if (picture.size() > kMaxFileSize) co_return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    auto request = asPatches(picture, base.attributes(), base.inlineBytes().has_value());
    if (!request && small_ && picture.size() <= inlineMost(policy_)) {
        CO_TRY(const auto bytes, co_await picture.read(0, picture.size()));
        request = requestOver(base.attributes(), picture.size());
        request->inline_bytes.emplace();
        for (const Buffer& b : bytes) request->inline_bytes->value += b.view();
    }
    if (request) co_return co_await send(std::move(*request));
    co_return co_await writeSpans(base, picture);
}

Task<Result<Attributes>> Editor::writeSpans(FileReader& base, Picture& picture) {
    const u64 covered = base.inlineBytes() ? 0 : base.size();
    // Below the level of patches, this read is NotSupported before any block is written in vain.
    // No content has this id, so the answer is empty.
    const ContentId nothing = ContentId::make(0, edit_.inode.shard());
    if (cuts_ && covered > 0) { CO_TRY_OK(co_await client_.metadata.contents.patched(nothing)); }
    const EditPlan plan{picture.changed(), picture.size(), geometry::maxSpan(policy_), cuts_ && covered > 0};
    Ranges ranges;
    ranges.add(0, picture.size());
    if (covered > 0) { CO_TRY(ranges, co_await rangesToWrite(base, plan)); }
    // A reservation covers neither the neighbouring bytes in `ranges`, nor the extra copies of short spans.
    bool affordable = true;
    const FullSpan span(policy_);
    if (edit_.reserved && plan.cuts) affordable = co_await client_.claims.takeSpare(2 * ranges.bytes(), span);
    if (!affordable) ranges = plan.changed;
    CO_TRY(id_, co_await client_.metadata.reservations.take(edit_.inode.shard()));
    SpanQueue queue(client_, id_, base.content(), affordable ? policy_ : withLeastSpace(policy_));
    CO_TRY(auto puts, co_await picture.write(queue, ranges));
    Steps steps(std::move(puts), covered, picture.size(), plan.cuts ? shard::kMostSpansPerEdit : kMaxSpansPerCommit);
    co_return co_await commit(base.attributes(), std::move(steps), plan.cuts);
}

// In one request if it fits. Other clients may see the file between two steps.
Task<Result<Attributes>> Editor::commit(Attributes now, Steps steps, bool cuts) {
    for (;;) {
        shard::EditContent request = requestOver(now, steps.size());
        request.reservation = id_.reservation();
        request.spans = steps.spans();
        request.cuts = cuts;
        auto done = co_await send(std::move(request));
        if (done.code() == Code::TooLarge && cuts && steps.halve()) continue;
        if (!done || !steps.advance()) co_return done;
        now = *done;
        sent_.begun = true;
        // What was appended has its place now; doing it again must not append it again.
        for (auto& p : appended_) edit_.pieces.push_back(p);
        edit_.append.clear();
        appended_.clear();
    }
}

Task<Result<Attributes>> Editor::send(shard::EditContent request) {
    sent_.content = request.content;
    sent_.generation = Generation{request.base.value + 1};
    sent_.size = request.size;
    sent_.patches = request.patches;
    CO_TRY(const auto reply, co_await client_.metadata.contents.edit(std::move(request)));
    client_.folds.edited(reply, policy_);
    co_return reply.attributes;
}

} // namespace

Task<Result<Attributes>> editFile(Client& client, Edit edit, Sent* sent) {
    Sent unasked;
    Editor editor(client, edit, sent ? *sent : unasked);
    auto done = co_await editor.run();
    if (!done) co_await client.giveUp(editor.id());
    co_return done;
}

} // namespace skua::client
