// Opening, reading and removing. upload.cc has storeObject().
#include "s3/store/objects.h"

namespace skua::s3 {

namespace {

constexpr u64 kReadAtOnce = 1u << 20, kFirstHoldNs = 10 * kSecond, kNextHoldNs = 5 * kMinute;
constexpr int kMostComparisons = 20;

Fault noSuchKey() { return {Why::NoSuchKey, "The specified key does not exist."}; }

// Null: no regular file or directory stands for this key.
const Described* inodeAt(const Trail& trail, const KeyPath& path) {
    if (!trail.whole) return nullptr;
    if (path.name.empty()) return isObject(trail.last()) ? &trail.last() : nullptr;
    return trail.found && trail.found->attributes.inode.isFile() ? &*trail.found : nullptr;
}

// False: the file has changed since its ETag was compared.
Task<Outcome<bool>> removeFile(Tree& tree, const Trail& trail, std::string name, bool compared) {
    const Attributes& file = trail.found->attributes;
    CO_TRY_OK(tree.needToRemove(trail.last(), file));
    Result<> removed = Ok{};
    if (compared) removed = co_await client::unlinkIfUnchanged(tree.client, trail.dir(), name, file);
    else removed = co_await tree.files.unlinkAt(trail.dir(), name, file.inode, false);
    if (!removed && removed.code() != Code::NotFound && removed.code() != Code::Conflict) co_return removed.error();
    // If another client has replaced the object, a deletion without a condition counts as the earlier change.
    co_return removed || !compared;
}

} // namespace

Seal sealOf(const Tree& tree, const Described& inode) {
    if (inode.attributes.inode.isDirectory()) return Seal::ofMd5(digestOf(Algorithm::kMd5, ""));
    return Seal::stored(inode.xattr(kEtagXattr), tree.cluster(), inode.attributes);
}

Task<Outcome<Object>> openObject(Tree& tree, std::string bucket, std::string key) {
    CO_TRY(const KeyPath path, pathOf(key));
    CO_TRY(Trail trail, co_await tree.follow(bucket, path, true));
    const Described* const found = inodeAt(trail, path);
    if (!found) co_return noSuchKey();
    CO_TRY_OK(tree.need(*found, kMayRead));
    Description description = Description::stored(found->xattr(kHeadersXattr), found->xattr(kTagsXattr));
    Object object{*found, sealOf(tree, *found), std::move(description), std::move(trail.reader)};
    co_return std::move(object);
}

Task<Outcome<std::vector<Buffer>>> readObject(Tree& tree, Object& object, Range& range) {
    const u64 length = std::min(range.length, kReadAtOnce);
    if (length == 0) co_return std::vector<Buffer>();
    // A removed file stays for at least a minute, and a held one for half an hour. The hold ends by itself.
    const u64 now_ns = tree.client.clock.now().value;
    if (object.hold_at == Monotonic{}) object.hold_at = {now_ns + kFirstHoldNs};
    if (now_ns >= object.hold_at.value) {
        object.hold_at = {now_ns + kNextHoldNs};
        (void)co_await tree.hold(object.inode.attributes.inode);
    }
    auto pieces = co_await object.reader->pieces(range.offset, length);
    if (pieces.code() == Code::Stale)
        co_return Fault(Why::InternalError, "The file was edited while it was read. Please try again.");
    CO_TRY_OK(pieces);
    range.offset += length;
    range.length -= length;
    co_return std::move(*pieces);
}

Task<Outcome<>> describeObject(Tree& tree, const Object& object, Description description) {
    CO_TRY_OK(description.check());
    CO_TRY_OK(tree.need(object.inode, kMayWrite));
    if (description.headers != object.description.headers)
        CO_TRY_OK(co_await tree.setXattr(object.inode.attributes.inode, kHeadersXattr, description.headersValue()));
    if (description.tags != object.description.tags)
        CO_TRY_OK(co_await tree.setXattr(object.inode.attributes.inode, kTagsXattr, description.tagsValue()));
    co_return Ok{};
}

Task<Outcome<>> removeObject(Tree& tree, std::string bucket, std::string key, std::optional<std::string> if_match) {
    CO_TRY(const KeyPath path, pathOf(key));
    for (int attempt = 0; attempt < kMostComparisons; attempt++) {
        CO_TRY(const Trail trail, co_await tree.follow(bucket, path));
        // Any directory becomes implicit, so that it goes with its last key.
        const bool directory = trail.whole && path.name.empty();
        const Described* const found = inodeAt(trail, path);
        if (!found && if_match) co_return noSuchKey();
        if (!found && !directory) co_return Ok{};
        if (if_match && !hasEtag(*if_match, sealOf(tree, *found).etag)) co_return conditionFailed();
        if (directory) {
            CO_TRY_OK(tree.needToRemove(trail.steps[trail.steps.size() - 2].dir, trail.last().attributes));
            CO_TRY_OK(co_await tree.setKind(trail.dir(), Kind::kImplicit));
        } else {
            CO_TRY(const bool done, co_await removeFile(tree, trail, path.name, if_match.has_value()));
            if (!done) continue;
        }
        co_await tree.prune(trail);
        co_return Ok{};
    }
    co_return Fault(Why::ConditionalRequestConflict, "Other clients keep changing the object. Please try again.");
}

} // namespace skua::s3
