// Copier: copies files and trees into SkuaFS, out of it and within it, `jobs` files at a time.
//
//   Copier copier(client, ring, options, tally);
//   co_await copier.run(sources, target);
//
// "skua:/path" is in SkuaFS, "-" is standard input or output, and anything else is local. At least one side of each copy must be
// in SkuaFS. A Copier runs once, on the thread of the ring and the client; these and the tally outlive it.
//
// Goes on after a failure; failures() has them all. Nothing has its name before it is whole, and nobody has more
// access to a copy than to its original, at any moment (copy_traits.h).
//   copier.cc       which source goes where          copy_in.cc    into skua
//   copy_tree.cc    directories                      copy_files.cc out of skua
#pragma once

#include <unistd.h>
#include <variant>
#include "client/tree/copy/copy_traits.h"
#include "client/tree/copy/local_files.h"
#include "client/tree/copy/local_source.h"
#include "client/tree/walk.h"
#include "client/tree/walker.h"

namespace skua::client {

struct CopyOptions {
    bool recursive = false, verify = false, update = false;
    u32 jobs = 16;
    Creator creator;                  // the user who runs this process
    std::function<void()> pipeClosed; // as in copy_out.h
};
// A sentence stands for a failure that no error code describes.
using CopyFailure = std::variant<Error, std::string>;

class Copier {
public:
    Copier(Client& client, Ring& ring, CopyOptions options, Tally& tally);
    Task<> run(std::vector<std::string> sources, std::string target);
    const std::vector<CopyFailure>& failures() const { return failures_; }
    const Unkept& unkept() const { return unkept_; }
    u64 skipped() const { return skipped_; }

private:
    // One name to copy. A side that is in skua has an inode or a directory.
    struct Job {
        std::string source, target; // paths
        Attributes attributes;      // of the source
        std::pair<u64, u64> identity;
        InodeId dir; // where the target's name is
        std::string name;
        std::optional<Attributes> there; // with --update: what has that name
        bool top = false;                // named on the command line
        bool fromSkua() const { return !attributes.inode.none(); }
        bool toSkua() const { return !dir.none(); }
        void takeSource(const struct stat& st);
        void takeSource(const Attributes& a);
    };
    Task<Result<>> startAll(std::vector<std::string> sources, std::string target);
    // A source and where it goes: exactly there, no directory is appended any more.
    Task<Result<>> one(std::string source, std::string target);
    Task<Result<>> fromStdin(std::string target);
    // Starts to copy a file, or a directory with all that is in it.
    Task<> start(Job job, u32 depth);
    Task<Result<>> goOnAfter(Walker::Work work); // notes its failure, and returns Ok
    Task<Result<>> file(Job job);                // anything but a directory
    // These give the copy's inode if it is in skua.
    Task<Result<InodeId>> fileOrLink(Job job);
    Task<Result<InodeId>> copyUnlessCurrent(Job job);
    Task<Result<Traits>> traitsOf(Job job);

    // --- directories -----------------------------------------------------------------------------------
    Task<Result<>> tree(Job job, u32 depth);
    Task<Result<std::vector<Job>>> jobsIn(Job job, InodeId made);
    Task<Result<InodeId>> makeRemoteDir(Job job);
    Task<Result<>> mergeRemoteDir(Job job, Traits traits, Attributes there);
    Task<Result<>> makeLocalDir(Job job);
    Task<> finishDirs();
    Task<Result<>> finishDir(std::size_t n);

    // --- into skua -------------------------------------------------------------------------------------
    Task<Result<Traits>> traitsInSkua(Job job);
    Task<Result<InodeId>> regularIn(Job job);
    Task<Result<InodeId>> otherIn(Job job); // a symlink, FIFO or device
    Task<Result<>> setTraits(InodeId inode, Traits traits);
    Task<Result<>> linkIn(Job job, InodeId first);
    Task<Result<>> checkRemote(InodeId inode, std::string path, Sum::Value sum);

    // --- out of skua -----------------------------------------------------------------------------------
    Task<Result<>> fileOut(Job job);
    Task<Result<>> regularOut(Job job, bool exists);
    Task<Result<>> checkLocal(int fd, std::string path, Sum::Value sum);
    Task<Result<>> otherOut(Job job);
    Task<Result<>> streamOut(Job job);
    Result<> linkOut(const Job& job, const std::string& first);

    void failed(const Error& error);

    struct LateDir { // is finished when all in it is done: in skua its times, else all its traits
        InodeId inode;
        std::string path;
        Traits traits;
    };
    struct FirstName { // of a source with several names
        Event copied;
        Result<InodeId> inode = Code::NotFound;
        std::string target;
    };
    Metadata& metadata_;
    Ring& ring_;
    FileSystem fs_;
    const CopyOptions options_;
    Tally& tally_;
    BufferPool buffers_{kLocalBuffer, 8};
    Walker walker_{16, options_.jobs};
    TaskGroup tasks_;
    std::vector<LateDir> late_;
    std::map<std::pair<u64, u64>, FirstName> linked_;
    Unkept unkept_;
    std::vector<CopyFailure> failures_;
    u64 skipped_ = 0;
    bool hopeless_ = false; // Nothing will go better: the cluster is away, or full.
    const bool root_ = ::geteuid() == 0;
};

} // namespace skua::client
