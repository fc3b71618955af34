#include "client/tree/copy/copier.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include "client/tree/copy/copy_out.h"
#include "client/tree/copy/local_source.h"
#include "client/cli/modes.h"

namespace skua::cli {

namespace {

constexpr u64 kLanes = 16; // directories walked at a time

// The last name of a path; "" for "/", "." and "..": then the contents are meant.
std::string baseName(std::string path) {
    while (path.size() > 1 && path.back() == '/') path.pop_back();
    const std::string name = path.substr(path.rfind('/') == path.npos ? 0 : path.rfind('/') + 1);
    return name == "." || name == ".." ? "" : name;
}

} // namespace

Copier::Copier(client::Process& process, CopyOptions options)
    : process_(process),
      client_(process.client()),
      fs_(client_),
      options_(options),
      progress_(process.ring()),
      buffers_(kLocalBuffer, 8),
      jobs_(options.jobs),
      lanes_(kLanes),
      root_(geteuid() == 0) {}

void Copier::failed(const std::string& message) { failures_.push_back(message); }
void Copier::failed(const Error& error) {
    if (failures_.size() < 100'000) failures_.push_back(told(error));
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

// As cp(1): an existing directory as the target is where the sources go, by their names.
Task<bool> Copier::run(std::vector<std::string> sources, std::string target) {
    progress_.start();
    bool into = false;
    std::string base = target;
    if (isRemote(target)) {
        auto path = remotePath(target);
        if (path) base = *path;
        else failed(path.error());
        if (failures_.empty()) {
            auto place = co_await client::resolve(client_.metadata, base, client::Follow::kLast);
            if (place) into = place->isDirectory();
            else failed(place.error());
        }
    } else if (target != "-") {
        struct stat st;
        into = stat(target.c_str(), &st) == 0 && S_ISDIR(st.st_mode);
    }
    if (failures_.empty() && !into && sources.size() > 1)
        failed(target + " is not a directory; several sources need an existing one");
    if (failures_.empty()) {
        for (const std::string& source : sources) {
            if (hopeless()) break;
            const std::string name = source == "-" ? "stdin" : baseName(isRemote(source) ? source.substr(5) : source);
            const std::string to = into && !name.empty() ? client::joinPath(base, name) : base;
            const std::string whole = isRemote(target) ? "skua:" + to : to;
            const auto started = co_await one(source, whole);
            if (!started) failed(started.error());
        }
    }
    co_await tasks_.all();
    co_await finishDirs();
    co_await progress_.stop();
    co_return failures_.empty();
}

Task<Result<>> Copier::one(std::string source, std::string target) {
    if (source == "-") co_return co_await fromStdin(target.substr(5));
    Job job;
    job.top = true;
    job.source = source;
    job.target = target;
    if (isRemote(source)) {
        const auto follow = options_.recursive ? client::Follow::kNotLast : client::Follow::kLast;
        CO_TRY(const std::string path, remotePath(source));
        CO_TRY(const client::Place place, co_await client::resolveExisting(client_.metadata, path, follow));
        job.source = place.path;
        job.takeSource(*place.attributes);
    } else {
        struct stat st;
        if ((options_.recursive ? lstat(source.c_str(), &st) : stat(source.c_str(), &st)) != 0) {
            failed(source + ": " + std::strerror(errno));
            co_return Ok{};
        }
        job.takeSource(st);
    }
    const bool directory = S_ISDIR(job.attributes.mode);
    std::string refusal;
    if (isRemote(target)) {
        const std::string path = target.substr(5);
        CO_TRY(const client::Place place, co_await client::resolve(client_.metadata, path, client::Follow::kLast));
        job.target = place.path;
        job.dir = place.name.empty() ? kRoot : place.dir;
        job.name = place.name;
        job.there = place.attributes;
        const bool same = job.fromSkua() && place.exists() && place.attributes->inode == job.attributes.inode;
        if (job.fromSkua() && directory && (same || job.target.starts_with(client::joinPath(job.source, ""))))
            refusal = fmt::format("{} cannot be copied into itself ({})", source, target);
        else if (same) refusal = source + " and " + target + " are the same file";
    }
    if (directory && target == "-") refusal = source + " is a directory, which cannot go to standard output";
    if (directory && !options_.recursive) refusal = source + " is a directory; use -r to copy it";
    if (!refusal.empty()) {
        failed(refusal);
    } else if (directory) {
        co_await tree(job, 0, false);
    } else {
        progress_.bytes_total += job.attributes.size;
        co_await jobs_.acquire();
        tasks_.spawn(file(job));
    }
    co_return Ok{};
}

Task<Result<>> Copier::fromStdin(std::string target) {
    LocalSource source(process_.ring(), buffers_, 0, options_.verify);
    source.counter = &progress_.bytes;
    client::PutOptions put;
    put.creator = ourCreator();
    auto made = co_await fs_.putFile(target, put, source);
    co_await source.close();
    CO_TRY_OK(made);
    progress_.files++;
    if (options_.verify) { CO_TRY_OK(co_await checkRemote(made->inode, target, source.sum.value())); }
    co_return Ok{};
}

Task<Result<Traits>> Copier::traitsOf(Job job) {
    if (!job.fromSkua()) co_return localTraits(job.source, job.attributes);
    auto xattrs = co_await client::xattrsOf(client_.metadata, job.attributes);
    if (!xattrs) co_return client::withPath(xattrs.error(), job.source);
    co_return Traits{job.attributes, std::move(*xattrs)};
}

Task<> Copier::file(Job job) {
    struct stat st;
    if (options_.update && !job.toSkua() && (S_ISREG(job.attributes.mode) ? stat : lstat)(job.target.c_str(), &st) == 0)
        job.there = attributesOf(st);
    const auto done = co_await fileOrLink(std::move(job));
    if (!done) failed(done.error());
    jobs_.release();
    co_return Ok{};
}

// Later names of a source wait for the first one, which has its permit already.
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
        if (done) (options_.update && job.there ? skipped_ : progress_.files)++;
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
        progress_.bytes += a.size;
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
    progress_.files++;
    co_return made;
}

} // namespace skua::cli
