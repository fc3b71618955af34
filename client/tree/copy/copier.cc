#include "client/tree/copy/copier.h"

#include <fmt/format.h>
#include <cerrno>
#include <cstring>

namespace skua::client {

namespace {

// The last name of a path; "" for "/", "." and "..": then the contents are meant.
std::string baseName(const std::string& path) {
    const std::string name = lastName(path);
    return name == "." || name == ".." ? "" : name;
}

} // namespace

Copier::Copier(Client& client, Ring& ring, CopyOptions options, Tally& tally)
    : metadata_(client.metadata), ring_(ring), fs_(client), options_(std::move(options)), tally_(tally) {}

void Copier::failed(const Error& error) {
    if (failures_.size() < 100'000) failures_.emplace_back(error);
    // Not Denied: that is one local file. Who has the wrong key for the cluster does not come this far.
    if (error.code == Code::Unavailable || error.code == Code::NoSpace || error.code == Code::OverQuota) hopeless_ = true;
}

void Copier::Job::takeSource(const struct stat& st) {
    attributes = attributesOf(st);
    identity = {st.st_dev, st.st_ino};
}

void Copier::Job::takeSource(const Attributes& a) {
    attributes = a;
    identity = {~u64{0}, a.inode.value};
}

Task<> Copier::run(std::vector<std::string> sources, std::string target) {
    const auto started = co_await startAll(std::move(sources), std::move(target));
    if (!started) failed(started.error());
    co_await tasks_.all();
    co_await finishDirs();
}

// As cp(1): an existing directory as the target is where the sources go, by their names.
Task<Result<>> Copier::startAll(std::vector<std::string> sources, std::string target) {
    std::string base = target;
    struct stat st;
    bool into = !isRemote(target) && target != "-" && stat(target.c_str(), &st) == 0 && S_ISDIR(st.st_mode);
    if (isRemote(target)) {
        CO_TRY(base, remotePath(target));
        CO_TRY(const Place place, co_await resolve(metadata_, base, Follow::kLast));
        into = place.isDirectory();
    }
    if (!into && sources.size() > 1) {
        failures_.emplace_back(target + " is not a directory; several sources need an existing one");
        co_return Ok{};
    }
    for (const std::string& source : sources) {
        if (hopeless_) break;
        const std::string name = source == "-" ? "stdin" : baseName(isRemote(source) ? source.substr(5) : source);
        const std::string to = into && !name.empty() ? joinPath(base, name) : base;
        const std::string whole = isRemote(target) ? "skua:" + to : to;
        const auto started = co_await one(source, whole);
        if (!started) failed(started.error());
    }
    co_return Ok{};
}

Task<Result<>> Copier::one(std::string source, std::string target) {
    if (source == "-") co_return co_await fromStdin(target.substr(5));
    Job job;
    job.top = true;
    job.source = source;
    job.target = target;
    if (isRemote(source)) {
        const auto follow = options_.recursive ? Follow::kNotLast : Follow::kLast;
        CO_TRY(const std::string path, remotePath(source));
        CO_TRY(const Place place, co_await resolveExisting(metadata_, path, follow));
        job.source = place.path;
        job.takeSource(*place.attributes);
    } else {
        struct stat st;
        if ((options_.recursive ? lstat(source.c_str(), &st) : stat(source.c_str(), &st)) != 0) {
            failures_.emplace_back(source + ": " + std::strerror(errno));
            co_return Ok{};
        }
        job.takeSource(st);
    }
    const bool directory = S_ISDIR(job.attributes.mode);
    std::string refusal;
    if (isRemote(target)) {
        const std::string path = target.substr(5);
        CO_TRY(const Place place, co_await resolve(metadata_, path, Follow::kLast));
        job.target = place.path;
        job.dir = place.name.empty() ? metadata_.root() : place.dir;
        job.name = place.name;
        job.there = place.attributes;
        const bool same = job.fromSkua() && place.exists() && place.attributes->inode == job.attributes.inode;
        if (job.fromSkua() && directory && (same || job.target.starts_with(joinPath(job.source, ""))))
            refusal = fmt::format("{} cannot be copied into itself ({})", source, target);
        else if (same) refusal = source + " and " + target + " are the same file";
    }
    if (directory && target == "-") refusal = source + " is a directory, which cannot go to standard output";
    if (directory && !options_.recursive) refusal = source + " is a directory; use -r to copy it";
    if (!refusal.empty()) {
        failures_.emplace_back(refusal);
    } else if (directory) {
        co_return co_await tree(job, 0);
    } else {
        tally_.bytes_total += job.attributes.size;
        co_await start(job, 0);
    }
    co_return Ok{};
}

Task<Result<>> Copier::fromStdin(std::string target) {
    LocalSource source(ring_, buffers_, 0, options_.verify);
    source.counter = &tally_.bytes;
    PutOptions put;
    put.creator = options_.creator;
    auto made = co_await fs_.putFile(target, put, source);
    co_await source.close();
    CO_TRY_OK(made);
    tally_.files++;
    if (options_.verify) { CO_TRY_OK(co_await checkRemote(made->inode, target, source.sum.value())); }
    co_return Ok{};
}

Task<Result<Traits>> Copier::traitsOf(Job job) {
    if (!job.fromSkua()) co_return localTraits(job.source, job.attributes);
    CO_TRY_AT(job.source, auto xattrs, co_await xattrsOf(metadata_, job.attributes));
    co_return Traits{job.attributes, std::move(xattrs)};
}

Task<> Copier::start(Job job, u32 depth) {
    if (S_ISDIR(job.attributes.mode)) return walker_.descend(tasks_, goOnAfter(tree(std::move(job), depth)));
    return walker_.visit(tasks_, goOnAfter(file(std::move(job))));
}

Task<Result<>> Copier::goOnAfter(Walker::Work work) {
    const auto done = co_await std::move(work);
    if (!done) failed(done.error());
    co_return Ok{};
}

// The coroutines for each kind of file are noinline. Otherwise clang makes all their frames a part of this one, which is then too
// large for the allocator's cache.
Task<Result<>> Copier::file(Job job) {
    struct stat st;
    if (options_.update && !job.toSkua() && (S_ISREG(job.attributes.mode) ? stat : lstat)(job.target.c_str(), &st) == 0)
        job.there = attributesOf(st);
    CO_TRY_OK(co_await fileOrLink(std::move(job)));
    co_return Ok{};
}

// Later names of a source wait for the first one, which has its turn already.
Task<Result<InodeId>> Copier::fileOrLink(Job job) {
    const bool changed_since = options_.update && job.there && job.there->mtime > job.attributes.mtime;
    const bool linked = job.attributes.nlink > 1 && (options_.recursive || S_ISREG(job.attributes.mode));
    if (!linked || changed_since) co_return co_await copyUnlessCurrent(std::move(job));
    const auto [place, is_first] = linked_.try_emplace(job.identity);
    FirstName& first = place->second;
    if (is_first) {
        first.target = job.target;
        first.inode = co_await copyUnlessCurrent(std::move(job));
        first.copied.set();
        co_return first.inode;
    }
    auto copied = first.copied.wait();
    (void)co_await copied;
    if (first.inode) {
        Result<> done = Ok{};
        if (job.toSkua()) done = co_await linkIn(job, *first.inode);
        else done = linkOut(job, first.target);
        if (done) (options_.update && job.there ? skipped_ : tally_.files)++;
        if (done) co_return first.inode;
        unkept_.add(job.target, "the hard link", std::string(text(done.code())));
    }
    co_return co_await copyUnlessCurrent(std::move(job));
}

Task<Result<InodeId>> Copier::copyUnlessCurrent(Job job) {
    const Attributes& a = job.attributes;
    if (options_.update && job.there && (job.there->mode & S_IFMT) == (a.mode & S_IFMT) && job.there->size == a.size &&
        job.there->mtime >= a.mtime) {
        skipped_++;
        tally_.bytes += a.size;
        co_return job.there->inode;
    }
    if (job.toSkua() && job.there && job.there->inode.isDirectory()) co_return Error(Code::IsDirectory, job.target);
    InodeId made;
    if (!job.toSkua()) {
        CO_TRY_OK(co_await fileOut(job));
    } else if (S_ISREG(a.mode) || (!job.fromSkua() && !options_.recursive)) { // without -r, a local FIFO or device is read
        CO_TRY(made, co_await regularIn(job));
    } else {
        CO_TRY(made, co_await otherIn(job));
    }
    tally_.files++;
    co_return made;
}

} // namespace skua::client
