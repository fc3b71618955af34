// Sizes: how the kernel learns that another client has changed an open file, so that its size and its pages never disagree.
//
// The kernel fills a page with zeros behind a short answer to a READ, and a read() returns all that lies below the size that the
// kernel has. It takes a larger size before it drops the old pages. It takes a smaller one from a short answer, too. But it
// ignores any answer's size if a notification or another answer has come in between.
//
// So pages and size stay those of the former version (vfs::Content::former) until reveal() changes both:
//
//   1. New calls of read() wait for their GETATTR, and those under way get time to finish.
//   2. From now on, READ brings the new version.
//   3. If that is longer, the old pages are dropped, and then the size is raised. If it is not, the answer to GETATTR does both.
#pragma once

#include <sys/stat.h>
#include <set>
#include "fuse/cache/kernel_node.h"

namespace skua::fuse {

class Mount;

// Of a file whose pages are being read or changed.
struct PageWork {
    std::multiset<u64> reads; // the offsets of those under way
    Event readEnded;
    Semaphore revealing{1};
    u64 reveals = 0;
    u64 invalidations = 0; // of the kernel's attributes
};

class Sizes {
public:
    explicit Sizes(Mount& mount) : mount_(mount) {}

    // The kernel is not to know the newest version of the file yet.
    static bool behind(const Node& node) { return node.content && node.content->former(); }
    struct stat statOf(const Node& node) const; // for the kernel

    enum class Pages : u8 {
        kLeave, // The kernel is about to drop them by itself.
        kDrop,
        kUnknown, // They and the size may be of any version, because nobody has had the file open for reading.
    };
    // Afterwards the kernel gets the version that the mount knew at the call, or a later one. Io: it still has old pages.
    Task<Result<>> reveal(NodePtr node, Pages pages);

    // Lives as long as a READ for the page cache is under way.
    class Filling {
    public:
        Filling(Clock& clock, NodePtr node, u64 offset);
        ~Filling();
        Filling(const Filling&) = delete;
        // Before an answer that has fewer bytes than were asked for. Io: the kernel must ask again.
        Task<Result<>> endsAfter(u64 bytes);

    private:
        Clock& clock_;
        const NodePtr node_;
        const std::shared_ptr<PageWork> work_;
        const std::multiset<u64>::iterator offset_;
        const u64 size_, invalidations_; // when it came
    };

private:
    Task<Result<>> change(NodePtr node, PageWork& work, Pages pages);
    Task<> awaitReaders(NodePtr node, PageWork& work);
    Task<> raise(NodePtr node);

    Mount& mount_;
};

} // namespace skua::fuse
