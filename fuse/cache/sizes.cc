#include "fuse/cache/sizes.h"

#include "fuse/mount.h"

namespace skua::fuse {

namespace {

constexpr u64 kKernelActs = kMillisecond; // on an answer, unless its processors are busy
constexpr u64 kReadersWithin = 100 * kMillisecond;
constexpr u64 kLastByteWithin = kSecond;

std::shared_ptr<PageWork> workOn(const NodePtr& node) {
    std::shared_ptr<PageWork> work = kernel(node).pageWork.lock();
    if (!work) kernel(node).pageWork = work = std::make_shared<PageWork>();
    return work;
}

u64 shownSize(const vfs::Content& content) { return content.former() ? content.former()->size : content.size(); }

} // namespace

struct stat Sizes::statOf(const Node& node) const {
    struct stat st = mount_.vfs.attributes.statOf(node);
    // A READ may have brought a later version than the attributes have.
    if (node.content && node.content->keepsFormer() && node.content->committed())
        st.st_size = static_cast<off_t>(shownSize(*node.content));
    return st;
}

Task<Result<>> Sizes::reveal(NodePtr node, Pages pages) {
    if (pages == Pages::kLeave && !behind(*node) && kernel(node).pageWork.expired()) co_return Ok{};
    const std::shared_ptr<PageWork> work = workOn(node);
    const u64 before = work->reveals;
    auto turn = work->revealing.acquire();
    co_await turn;
    Result<> done = Ok{};
    if (pages != Pages::kLeave || work->reveals == before) done = co_await change(node, *work, pages);
    work->revealing.release();
    co_return done;
}

Task<Result<>> Sizes::change(NodePtr node, PageWork& work, Pages pages) {
    const std::shared_ptr<vfs::Content> content = node->content;
    if (!mount_.notifier || (!content && pages != Pages::kDrop)) co_return Ok{};
    if (!content) co_return co_await mount_.notifier->dropPages(node->ino); // The file was closed meanwhile, but its pages stay.
    if (shownSize(*content) != content->size()) co_await awaitReaders(node, work);
    // Otherwise the first READ could bring yet another version.
    if (content->former() || pages == Pages::kUnknown) (void)co_await content->ensureBase();
    const u64 shown = shownSize(*content);
    // The kernel may have got the new mtime already, and would then notice nothing.
    const bool edited = content->former() && content->size() == shown;
    content->forgetFormer();
    work.reveals++;
    if (content->size() != shown) kernel(node).resize();
    const bool longer = content->size() > shown || pages == Pages::kUnknown;
    if (!longer && !edited && pages == Pages::kLeave) co_return Ok{};
    const Attributes version = content->committed() ? *content->committed() : Attributes();
    work.invalidations++;
    CO_TRY_OK(co_await mount_.notifier->dropPages(node->ino));
    kernel(node).show(version);
    if (longer) co_await raise(node);
    co_return Ok{};
}

Task<> Sizes::awaitReaders(NodePtr node, PageWork& work) {
    Clock& clock = mount_.clock;
    if (clock.now().value < kernel(node).cachedUntil) mount_.caches.forgetAttributes(*node);
    const u64 until = clock.now().value + kReadersWithin;
    do { co_await sleepFor(clock, kKernelActs); } while (!work.reads.empty() && clock.now().value < until);
}

// Dropping the pages has made the kernel ignore the answers that it waits for, and copy_file_range() does not ask at all.
// The kernel takes a size without asking only together with the last byte.
Task<> Sizes::raise(NodePtr node) {
    const std::shared_ptr<vfs::Content> content = node->content;
    const u64 size = content ? shownSize(*content) : 0;
    // A program may have changed that byte through a mapping, which the driver does not see.
    if (size == 0 || kernel(node).editors > 0) co_return;
    const Wall changed = content->changedAt();
    const u64 until = mount_.clock.now().value + kLastByteWithin;
    const client::FileReader::Gone late = [&] { return mount_.clock.now().value >= until; };
    const auto last = co_await content->readFormer(size - 1, 1, &late);
    if (!last || last->empty() || shownSize(*content) < size || kernel(node).editors > 0) co_return;
    const u8 byte = *last->front().data();
    auto store =
        mount_.notifier->run([this, ino = node->ino, size, byte] { mount_.notifier->session.storeByte(ino, size - 1, byte); });
    co_await store;
    if (content->changedAt() != changed)
        (void)co_await mount_.notifier->dropPages(node->ino); // a program may have written that byte
}

Sizes::Filling::Filling(Clock& clock, NodePtr node, u64 offset)
    : clock_(clock),
      node_(std::move(node)),
      work_(workOn(node_)),
      offset_(work_->reads.insert(offset)),
      size_(shownSize(*node_->content)),
      invalidations_(work_->invalidations) {}

Sizes::Filling::~Filling() {
    work_->reads.erase(offset_);
    work_->readEnded.pulse();
}

Task<Result<>> Sizes::Filling::endsAfter(u64 bytes) {
    // The kernel takes the first short answer for the end of the file, and an empty one may lie far behind that.
    for (bool first = bytes > 0; !first;) {
        while (*work_->reads.begin() < *offset_) {
            auto ended = work_->readEnded.wait();
            (void)co_await ended;
        }
        co_await sleepFor(clock_, kKernelActs);
        first = *work_->reads.begin() == *offset_;
    }
    // The former version could not be read any more. After an error, the kernel asks again for the pages that a program needs.
    if (behind(*node_) && *offset_ + bytes < size_ && work_->invalidations != invalidations_)
        co_return Error(Code::Io, "the kernel would not notice that the file has been cut");
    co_return Ok{};
}

} // namespace skua::fuse
