// storeObject(): makes the directories of a key, and commits its file in one step.
#include "core/async/sync.h"
#include "s3/store/objects.h"

namespace skua::s3 {

namespace {

constexpr int kMostAttempts = 20;
constexpr u64 kHoldAgainNs = 10 * kSecond; // A shard ends the hold on a directory after 30 s.

Fault takenByDirectory() { return {Why::KeyConflict, "A directory has the name of this key. Delete the keys below it first."}; }

// Before the body is read, so that the client need not send it in vain.
Task<Outcome<>> clearName(Tree& tree, const NewObject& object, Attributes dir, std::string name) {
    CO_TRY(const auto old, co_await tree.find(dir, name));
    if (!old) co_return co_await tree.need(dir, kMayWrite | kMaySearch);
    if (!old->inode.isDirectory()) {
        if (!object.replaces) co_return conditionFailed();
        co_return co_await tree.needToRemove(dir, *old);
    }
    CO_TRY(const std::string kind, co_await tree.xattr(old->inode, kKindXattr));
    if (kindIn(kind) != Kind::kImplicit) co_return takenByDirectory();
    CO_TRY(const bool removed, co_await tree.removeIfBare(dir, name, *old));
    if (!removed) co_return takenByDirectory();
    co_return Ok{};
}

// Gives an upload to the file's writer.
class UploadSource final : public client::Source {
public:
    UploadSource(Tree& tree, const NewObject& object, const Attributes& dir, std::string name, Upload& upload)
        : tree_(tree), object_(object), dir_(dir), name_(std::move(name)), upload_(upload) {}
    u64 knownData() const override { return object_.size; }
    Task<Result<Some>> next() override {
        const Outcome<> read = co_await readPiece();
        if (read) co_return Some{piece_.span()};
        fault = read.error();
        co_return Code::Invalid;
    }

    std::optional<Fault> fault;

private:
    // The client decides how long an upload takes, and meanwhile another user's file may get its name.
    Task<Outcome<>> readPiece() {
        CO_TRY(piece_, co_await upload_.next());
        if (piece_.empty()) CO_TRY_OK(co_await clearName(tree_, object_, dir_, name_));
        co_return Ok{};
    }

    Tree& tree_;
    const NewObject& object_;
    const Attributes dir_;
    const std::string name_;
    Upload& upload_;
    Buffer piece_;
};

Task<> keepHeld(Tree& tree, InodeId dir, Event& done) {
    for (;;) {
        auto due = done.wait(tree.client.clock, kHoldAgainNs);
        const bool ended = co_await due;
        if (ended) co_return Ok{};
        (void)co_await tree.hold(dir);
    }
}

// A file that replaces another keeps that one's owner, mode and ACL, so that nobody gains access.
Task<Outcome<Attributes>> commitObject(Tree& tree, const NewObject& object, InodeId dir, std::string name, client::Source& source,
                                       Upload& upload) {
    client::PutOptions options;
    options.creator = tree.creator();
    options.replace = object.replaces;
    options.describe = [&](ContentId content, client::Xattrs& xattrs) {
        std::erase_if(xattrs, [](const client::Xattr& one) { return one.name.starts_with("user."); });
        xattrs.push_back({kEtagXattr, upload.seal().value(tree.cluster(), content)});
        if (!object.description.headers.empty()) xattrs.push_back({kHeadersXattr, object.description.headersValue()});
        if (!object.description.tags.empty()) xattrs.push_back({kTagsXattr, object.description.tagsValue()});
    };
    const auto made = co_await tree.files.putFileAt(dir, name, options, source);
    if (made) co_return *made;
    if (made.code() == Code::Exists && !made.error().inode.isDirectory()) co_return conditionFailed();
    if (made.code() == Code::Exists || made.code() == Code::IsDirectory) co_return takenByDirectory();
    co_return made.error();
}

// None: the directory was removed before any byte was read.
Task<Outcome<std::optional<Attributes>>> streamInto(Tree& tree, const NewObject& object, Attributes dir, std::string name,
                                                    Upload& upload) {
    CO_TRY_OK(co_await tree.hold(dir.inode));
    const auto still = co_await tree.client.metadata.getAttr(dir.inode);
    if (still ? still->nlink == 0 : still.code() == Code::NotFound) co_return std::optional<Attributes>();
    UploadSource source(tree, object, dir, name, upload);
    Event done;
    TaskGroup holding;
    holding.spawn(keepHeld(tree, dir.inode, done));
    const auto made = co_await commitObject(tree, object, dir.inode, name, source, upload);
    done.set();
    co_await holding.all();
    if (source.fault) co_return *source.fault;
    if (made.is(Why::NoSuchKey))
        co_return Fault(Why::SlowDown, "The directory of the key was removed during the upload. Please try again.");
    CO_TRY_OK(made);
    co_return std::optional(*made);
}

// None: the caller must make the directories again.
Task<Outcome<std::optional<Attributes>>> storeFile(Tree& tree, const NewObject& object, Attributes dir, std::string name,
                                                   Upload& upload, const std::optional<std::string>& small) {
    CO_TRY_OK(co_await clearName(tree, object, dir, name));
    if (!small) {
        tree.beginWriting(dir.inode);
        const auto made = co_await streamInto(tree, object, dir, name, upload);
        co_await tree.endWriting(dir.inode);
        co_return made;
    }
    client::MemorySource source(*small);
    const auto made = co_await commitObject(tree, object, dir.inode, name, source, upload);
    if (made.is(Why::NoSuchKey)) co_return std::optional<Attributes>();
    CO_TRY_OK(made);
    co_return std::optional(*made);
}

// None: as above.
Task<Outcome<std::optional<Attributes>>> storeMarker(Tree& tree, const NewObject& object, const Trail& trail) {
    const InodeId dir = trail.last().inode;
    CO_TRY_OK(co_await tree.need(trail.last(), kMayWrite));
    auto marked = co_await tree.setXattr(dir, kHeadersXattr, object.description.headersValue());
    if (marked) marked = co_await tree.setXattr(dir, kTagsXattr, object.description.tagsValue());
    if (marked) marked = co_await tree.setKind(dir, Kind::kMarker);
    if (!marked && !marked.is(Why::NoSuchKey)) co_return marked.error();
    const auto now = co_await tree.client.metadata.getAttr(dir);
    if (now ? now->nlink == 0 : now.code() == Code::NotFound) co_return std::optional<Attributes>();
    CO_TRY_OK(now);
    co_return std::optional(*now);
}

} // namespace

Task<Outcome<std::string>> allOf(Upload& upload) {
    for (std::string bytes;;) {
        CO_TRY(const Buffer piece, co_await upload.next());
        if (piece.empty()) co_return bytes;
        bytes += piece.view();
    }
}

Task<Outcome<Attributes>> storeObject(Tree& tree, NewObject object, Upload& upload) {
    CO_TRY(const KeyPath path, pathOf(object.key));
    if (path.name.empty() && object.size > 0)
        co_return Fault(Why::InvalidArgument, "A key that ends with '/' is a directory, and cannot have any bytes.");
    if (path.name.empty() && !object.replaces)
        co_return Fault(Why::NotImplemented, "The gateway has no conditional writes of directories.");
    std::optional<std::string> small;
    if (object.size <= kSmallObject) { CO_TRY(small, co_await allOf(upload)); }
    for (int attempt = 0; attempt < kMostAttempts; attempt++) {
        CO_TRY(const Trail trail, co_await tree.make(object.bucket, path.directories));
        Outcome<std::optional<Attributes>> stored = std::optional<Attributes>();
        if (path.name.empty()) stored = co_await storeMarker(tree, object, trail);
        else stored = co_await storeFile(tree, object, trail.last(), path.name, upload, small);
        if (!stored) {
            co_await tree.prune(trail);
            co_return stored.error();
        }
        if (*stored) co_return **stored;
    }
    co_return Fault(Why::SlowDown, "Other clients keep removing the directories of this key.");
}

} // namespace skua::s3
