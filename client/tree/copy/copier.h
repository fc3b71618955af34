// Copier: what `skua cp` does: files and trees, into skua, out of it and within it; `jobs` files at a time.
//
//   Copier copier(process, options);
//   const bool all = process.run(copier.run(sources, target));
//
// Goes on after a failure; failures() has them all. Nothing has its name before it is whole, and nobody has more
// access to a copy than to its original, at any moment (copy_traits.h).
//   copier.cc       which source goes where          copy_in.cc    into skua
//   copy_tree.cc    directories                      copy_files.cc out of skua
#pragma once

#include <sys/stat.h>
#include <string>
#include <vector>
#include "client/cli/command.h"
#include "client/tree/copy/copy_traits.h"
#include "client/cli/progress.h"
#include "client/vfs/paths/file_time.h"
#include "core/async/buffer.h"

namespace skua::cli {

using client::timeOf;
using client::wallOf;

struct CopyOptions {
    bool recursive = false, verify = false, update = false;
    u32 jobs = 16;
};

class Copier {
public:
    Copier(client::Process& process, CopyOptions options);
    // False: something failed.
    Task<bool> run(std::vector<std::string> sources, std::string target);
    const std::vector<std::string>& failures() const { return failures_; }
    const Progress& progress() const { return progress_; }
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
    // A source and where it goes: exactly there, no directory is appended any more.
    Task<Result<>> one(std::string source, std::string target);
    Task<Result<>> fromStdin(std::string target);
    // Anything but a directory. The caller has acquired a permit of `jobs_`.
    Task<> file(Job job);
    // These give the copy's inode if it is in skua.
    Task<Result<InodeId>> fileOrLink(Job job);
    Task<Result<InodeId>> copyUnlessCurrent(Job job);
    Task<Result<Traits>> traitsOf(Job job);

    // --- directories -----------------------------------------------------------------------------------
    Task<> tree(Job job, u32 depth, bool lane);
    Task<Result<>> treeNow(Job job, u32 depth);
    Task<Result<std::vector<Job>>> jobsIn(Job job, InodeId made);
    Task<Result<InodeId>> makeRemoteDir(Job job);
    Task<Result<>> mergeRemoteDir(Job job, Traits traits, Attributes there);
    Task<Result<>> makeLocalDir(Job job);
    Task<> finishDirs();
    Task<> finishDir(std::size_t n);

    // --- into skua -------------------------------------------------------------------------------------
    Task<Result<Traits>> traitsInSkua(Job job);
    Task<Result<InodeId>> regularIn(Job job);
    Task<Result<InodeId>> otherIn(Job job); // a symlink, FIFO or device
    Task<Result<>> setTraits(InodeId inode, Traits traits);
    Task<Result<>> linkIn(Job job, InodeId first);
    Task<Result<>> checkRemote(InodeId inode, std::string path, std::array<u64, 2> sum);

    // --- out of skua -----------------------------------------------------------------------------------
    Task<Result<>> fileOut(Job job);
    Task<Result<>> regularOut(Job job, bool exists);
    Task<Result<>> otherOut(Job job);
    Task<Result<>> streamOut(Job job);
    Result<> linkOut(const Job& job, const std::string& first);

    void failed(const Error& error);
    void failed(const std::string& message);
    // Nothing will go better: the cluster is away, or full.
    bool hopeless() const { return hopeless_; }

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
    client::Process& process_;
    Client& client_;
    FileSystem fs_;
    const CopyOptions options_;
    Progress progress_;
    BufferPool buffers_;
    Semaphore jobs_, lanes_;
    TaskGroup tasks_;
    std::vector<LateDir> late_;
    std::map<std::pair<u64, u64>, FirstName> linked_;
    Unkept unkept_;
    std::vector<std::string> failures_;
    u64 skipped_ = 0;
    bool hopeless_ = false, root_ = false;
};

} // namespace skua::cli
