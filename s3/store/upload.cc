// storeObject(): makes the directories of a key, and commits its file in one step.
#include "core/async/sync.h"
#include "s3/store/naming.h"

namespace skua::s3 {

namespace {

constexpr int kMostAttempts = 20;
constexpr u64 kHoldAgainNs = 10 * kSecond; // A shard ends the hold on a directory after 30 s.

Task<> keepHeld(Tree& tree, InodeId dir, Event& done) {
    for (;;) {
        auto due = done.wait(tree.client.clock, kHoldAgainNs);
        const bool ended = co_await due;
        if (ended) co_return;
        (void)co_await tree.hold(dir);
    }
}

// None: the directory was removed before any byte was read.
Task<Outcome<std::optional<Attributes>>> streamInto(Tree& tree, InodeId dir, std::string name, Naming& naming,
                                                    UploadSource& source) {
    CO_TRY_OK(co_await tree.hold(dir));
    const auto still = co_await tree.client.metadata.inodes.getAttr(dir);
    if (still ? still->nlink == 0 : still.code() == Code::NotFound) co_return std::optional<Attributes>();
    Event done;
    TaskGroup holding;
    holding.spawn(keepHeld(tree, dir, done));
    naming.forget();
    const client::PutOptions options = naming.options();
    const auto made = co_await tree.files.putFileAt(dir, name, options, source);
    done.set();
    co_await holding.all();
    if (source.fault) co_return *source.fault;
    if (made.code() == Code::NotFound)
        co_return Fault(Why::SlowDown, "The directory of the key was removed during the upload. Please try again.");
    if (!made) co_return naming.faultOf(made.error());
    co_return std::optional(*made);
}

// None: the caller must make the directories again.
Task<Outcome<std::optional<Attributes>>> storeFile(Tree& tree, const NewObject& object, const Trail& trail, std::string name,
                                                   Upload& upload, const std::optional<std::string>& small) {
    Naming naming(tree, object, trail, name, [&] { return upload.seal(); });
    CO_TRY_OK(co_await naming.clear()); // before the body is read, so that the client need not send it in vain
    if (!small) {
        UploadSource source(upload, object.size);
        tree.beginWriting(trail.dir());
        const auto made = co_await streamInto(tree, trail.dir(), name, naming, source);
        co_await tree.endWriting(trail.dir());
        co_return made;
    }
    client::MemorySource source(*small);
    const client::PutOptions options = naming.options();
    const auto made = co_await tree.files.putFileAt(trail.dir(), name, options, source);
    if (made.code() == Code::NotFound) co_return std::optional<Attributes>();
    if (!made) co_return naming.faultOf(made.error());
    co_return std::optional(*made);
}

// None: as above.
Task<Outcome<std::optional<Attributes>>> storeMarker(Tree& tree, const NewObject& object, const Trail& trail) {
    const InodeId dir = trail.dir();
    CO_TRY_OK(tree.need(trail.last(), kMayWrite));
    auto marked = co_await tree.setXattr(dir, kHeadersXattr, object.description.headersValue());
    if (marked) marked = co_await tree.setXattr(dir, kTagsXattr, object.description.tagsValue());
    if (marked) marked = co_await tree.setKind(dir, Kind::kMarker);
    if (!marked && !marked.is(Why::NoSuchKey)) co_return marked.error();
    const auto now = co_await tree.client.metadata.inodes.getAttr(dir);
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
    if (path.name.empty() && (!object.replaces || object.if_match))
        co_return Fault(Why::NotImplemented, "The gateway has no conditional writes of directories.");
    std::optional<std::string> small;
    if (object.size <= kSmallObject) { CO_TRY(small, co_await allOf(upload)); }
    for (int attempt = 0; attempt < kMostAttempts; attempt++) {
        CO_TRY(const Trail trail, co_await tree.make(object.bucket, path));
        Outcome<std::optional<Attributes>> stored = std::optional<Attributes>();
        if (path.name.empty()) stored = co_await storeMarker(tree, object, trail);
        else stored = co_await storeFile(tree, object, trail, path.name, upload, small);
        if (!stored) {
            co_await tree.prune(trail);
            co_return stored.error();
        }
        if (*stored) co_return **stored;
    }
    co_return Fault(Why::SlowDown, "Other clients keep removing the directories of this key.");
}

} // namespace skua::s3
