// Opening, reading and removing. upload.cc has storeObject().
#include "s3/store/objects.h"

#include "core/async/sync.h"

namespace skua::s3 {

namespace {

constexpr u64 kReadAtOnce = 1u << 20, kFirstHoldNs = 10 * kSecond, kNextHoldNs = 5 * kMinute;

Fault noSuchKey() { return {Why::NoSuchKey, "The specified key does not exist."}; }

Task<> fetchXattr(Tree& tree, InodeId inode, const char* name, Outcome<std::string>& into) {
    into = co_await tree.xattr(inode, name);
    co_return Ok{};
}

// A PUT makes a new inode, so all that is asked about this one belongs together.
Task<Outcome<Object>> openInode(Tree& tree, Attributes found) {
    const bool file = found.inode.isFile();
    Outcome<std::string> headers = std::string(), tags = headers, seal_or_kind = headers;
    TaskGroup asked;
    asked.spawn(fetchXattr(tree, found.inode, kHeadersXattr, headers));
    asked.spawn(fetchXattr(tree, found.inode, kTagsXattr, tags));
    asked.spawn(fetchXattr(tree, found.inode, file ? kEtagXattr : kKindXattr, seal_or_kind));
    Result<std::unique_ptr<client::FileReader>> reader = std::unique_ptr<client::FileReader>();
    if (file) reader = co_await tree.files.open(found.inode);
    co_await asked.all();
    if (!reader) co_return reader.error();
    for (const auto* value : {&headers, &tags, &seal_or_kind}) CO_TRY_OK(*value);
    Object object{found, sealOfDirectory(), Description::stored(*headers, *tags), std::move(*reader)};
    if (!file && !isObject(kindIn(*seal_or_kind), found)) co_return noSuchKey();
    if (file) {
        object.attributes = object.reader->attributes();
        object.seal = Seal::stored(*seal_or_kind, tree.cluster(), object.attributes);
    }
    co_return std::move(object);
}

// None: no regular file or directory stands for this key.
Task<Outcome<std::optional<Attributes>>> inodeAt(Tree& tree, const Trail& trail, const std::string& name) {
    std::optional<Attributes> found;
    if (!trail.whole) co_return found;
    if (name.empty()) co_return std::optional(trail.last());
    CO_TRY(found, co_await tree.find(trail.last(), name));
    if (found && !found->inode.isFile()) found.reset();
    co_return found;
}

Task<Outcome<>> unmark(Tree& tree, const Trail& trail) {
    CO_TRY_OK(co_await tree.needToRemove(trail.steps[trail.steps.size() - 2].dir, trail.last()));
    CO_TRY_OK(co_await tree.setKind(trail.last().inode, Kind::kImplicit));
    co_return Ok{};
}

} // namespace

Seal sealOfDirectory() { return Seal::ofMd5(digestOf(Algorithm::kMd5, "")); }

Task<Outcome<Object>> openObject(Tree& tree, std::string bucket, std::string key) {
    CO_TRY(const KeyPath path, pathOf(key));
    CO_TRY(const Trail trail, co_await tree.follow(bucket, path.directories));
    CO_TRY(const auto found, co_await inodeAt(tree, trail, path.name));
    if (!found) co_return noSuchKey();
    CO_TRY_OK(co_await tree.need(*found, kMayRead));
    co_return co_await openInode(tree, *found);
}

Task<Outcome<std::vector<Buffer>>> readObject(Tree& tree, Object& object, Range& range) {
    const u64 length = std::min(range.length, kReadAtOnce);
    if (length == 0) co_return std::vector<Buffer>();
    // A removed file stays for at least a minute, and a held one for half an hour. The hold ends by itself.
    const u64 now_ns = tree.client.clock.now().value;
    if (object.hold_at == Monotonic{}) object.hold_at = {now_ns + kFirstHoldNs};
    if (now_ns >= object.hold_at.value) {
        object.hold_at = {now_ns + kNextHoldNs};
        (void)co_await tree.hold(object.attributes.inode);
    }
    CO_TRY(auto pieces, co_await object.reader->pieces(range.offset, length));
    range.offset += length;
    range.length -= length;
    // Beyond what it got when it was opened, the reader may have seen later edits.
    if (range.length == 0 && !object.reader->inlineBytes()) {
        const auto now = co_await tree.client.metadata.getAttr(object.attributes.inode);
        if (!now && now.code() != Code::NotFound) co_return now.error();
        if (now && now->content == object.attributes.content && now->generation != object.attributes.generation)
            co_return Fault(Why::InternalError, "The file was edited while it was read. Please try again.");
    }
    co_return pieces;
}

Task<Outcome<>> describeObject(Tree& tree, const Object& object, Description description) {
    CO_TRY_OK(description.check());
    CO_TRY_OK(co_await tree.need(object.attributes, kMayWrite));
    if (description.headers != object.description.headers)
        CO_TRY_OK(co_await tree.setXattr(object.attributes.inode, kHeadersXattr, description.headersValue()));
    if (description.tags != object.description.tags)
        CO_TRY_OK(co_await tree.setXattr(object.attributes.inode, kTagsXattr, description.tagsValue()));
    co_return Ok{};
}

Task<Outcome<>> removeObject(Tree& tree, std::string bucket, std::string key, std::optional<std::string> if_match) {
    CO_TRY(const KeyPath path, pathOf(key));
    CO_TRY(const Trail trail, co_await tree.follow(bucket, path.directories));
    for (;;) {
        CO_TRY(const auto found, co_await inodeAt(tree, trail, path.name));
        if (!found && if_match) co_return noSuchKey();
        if (!found) co_return Ok{};
        if (if_match) {
            CO_TRY(const Object object, co_await openInode(tree, *found));
            if (!hasEtag(*if_match, object.seal.etag)) co_return conditionFailed();
        }
        if (path.name.empty()) {
            CO_TRY_OK(co_await unmark(tree, trail));
            break;
        }
        CO_TRY_OK(co_await tree.needToRemove(trail.last(), *found));
        const auto removed = co_await tree.files.unlinkAt(trail.last().inode, path.name, found->inode, false);
        if (!removed && removed.code() != Code::NotFound) co_return removed.error();
        // If another client has replaced the object, this deletion counts as the earlier change. But a condition must be checked
        // again.
        if (removed || !if_match) break;
    }
    co_await tree.prune(trail);
    co_return Ok{};
}

} // namespace skua::s3
