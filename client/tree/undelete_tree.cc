// A tree comes back: one walk chooses the moment, and a second one restores the names.
#include <fmt/format.h>
#include <sstream>
#include "client/tree/past_walk.h"
#include "client/tree/removal.h"
#include "client/tree/undelete.h"
#include "client/vfs/paths/path_error.h"

namespace skua::client {

namespace {

// What to restore. The top directory keeps it, because the names that an interrupted run has left would suggest another moment.
struct TreePlan {
    Removal removal;
    bool given = false; // the user chose the moment
    bool finished = false;

    std::string text() const {
        return fmt::format("{} {} {} {:d} {:d} {}", removal.began.wall, removal.began.in_batch, removal.ended.value, given,
                           finished, removal.program);
    }
    static std::optional<TreePlan> parse(const std::string& text) {
        TreePlan plan;
        Removal& r = plan.removal;
        std::istringstream words(text);
        if (!(words >> r.began.wall >> r.began.in_batch >> r.ended.value >> plan.given >> plan.finished)) return std::nullopt;
        std::getline(words.ignore(), r.program);
        return plan;
    }
};

class TreeRestore {
public:
    TreeRestore(FileSystem& fs, UndeleteRequest wanted, Undeleted& result)
        : fs_(fs), metadata_(fs.client().metadata), wanted_(std::move(wanted)), result_(result) {}

    Task<Result<>> run() {
        const Result<Place> to = co_await targetOf(metadata_, wanted_);
        Result<ChosenVersion> chosen = Code::NotFound;
        if (!to || !to->name.empty()) chosen = co_await chooseVersion(fs_, wanted_); // the root has no versions
        if (to && to->isDirectory() && (chosen || chosen.code() == Code::NotFound)) {
            CO_TRY_OK(co_await planInPlace(*to, chosen));
            co_return co_await restoreBelow(to->attributes->inode, to->path);
        }
        CO_TRY_OK(chosen);
        CO_TRY_OK(to);
        const Version& version = chosen->version;
        if (version.directory && !to->exists()) {
            CO_TRY_OK(co_await planRemoved(chosen->place, version));
            CO_TRY_OK(co_await storePlan(version.inode));
        } else if (wanted_.number > 0 && wanted_.at) {
            co_return pathError(Code::Invalid,
                                chosen->place.path + ": a number and a time each choose a version of a file; use only one");
        }
        CO_TRY(const std::string path, co_await undelete(fs_, wanted_));
        result_.restored++;
        if (!version.directory) co_return Ok{};
        co_return co_await restoreBelow(version.inode, path);
    }

private:
    void planGiven() { plan_ = {{{wanted_.at->value, 0}, fs_.client().clock.wall(), ""}, true, false}; }

    Task<Result<>> planRemoved(Place from, Version version) {
        if (wanted_.at) {
            planGiven();
            co_return Ok{};
        }
        shard::ListPast request{from.dir, from.name, {version.until.value + 1}, 1, true};
        CO_TRY(const auto own, co_await metadata_.past.page(request));
        if (own.entries.empty() || own.entries[0].inode != version.inode) co_return Error(Code::NotFound, from.path);
        RemovedName top = RemovedName::of(own.entries[0]);
        top.made = {}; // the directory may have got this name after it was emptied
        finder_.add(std::move(top));
        const Wall all;
        CO_TRY_OK(co_await findRemoved(version.inode, from.path, all));
        plan_.removal = *finder_.last();
        co_return Ok{};
    }

    // The directory exists: it was emptied, or an earlier call has restored it.
    Task<Result<>> planInPlace(Place place, Result<ChosenVersion> chosen) {
        const InodeId dir = place.attributes->inode;
        const std::string name = kUndeleteXattr;
        const auto stored = co_await metadata_.inodes.getXattr(dir, name);
        if (!stored && stored.code() != Code::NoAttribute) co_return withPath(stored.error(), place.path);
        const std::optional<TreePlan> earlier = TreePlan::parse(stored ? *stored : "");
        const bool interrupted = earlier && !earlier->finished;
        const Error exists = withPath(Error::exists(dir), place.path);
        if (!interrupted && (!wanted_.to.empty() || wanted_.number > 0)) co_return exists;
        // The name was removed and made again, and the directory that had it before is meant.
        const bool remade = !earlier && chosen && chosen->version.directory;
        if (wanted_.at) {
            if (remade) co_return exists;
            planGiven();
            co_return co_await storePlan(dir);
        }
        const Wall after = earlier && !earlier->given ? earlier->removal.ended : Wall{};
        if (!interrupted) { CO_TRY_OK(co_await findRemoved(dir, place.path, after)); }
        const std::optional<Removal> removal = finder_.last();
        if (!removal && earlier) {
            plan_ = *earlier;
            co_return Ok{};
        }
        if (remade && (!removal || removal->ended < chosen->version.until)) co_return exists;
        if (!removal) co_return pathError(Code::NotFound, place.path + " exists, and no removed name below it is kept");
        plan_.removal = *removal;
        result_.moment = Wall{removal->began.wall};
        CO_TRY(const bool emptied, co_await hasOnlyHiddenNames(dir));
        if (!emptied && !onlyRemoves(removal->program)) co_return Error(Code::Conflict, place.path);
        co_return co_await storePlan(dir);
    }

    // As after `rm -r DIR/*`.
    Task<Result<bool>> hasOnlyHiddenNames(InodeId dir) {
        CO_TRY(const auto some, co_await metadata_.inodes.readDir(dir, 0, 1'024));
        co_return std::ranges::all_of(some.entries, [](const shard::DirEntry& entry) { return entry.name.starts_with('.'); });
    }

    Task<Result<>> findRemoved(InodeId dir, std::string path, Wall after) {
        PastWalk walk;
        walk.choose = [after](const shard::PastEntry& version, bool has_one) { return !has_one && version.until > after; };
        walk.visit = [this](PastName name) { return note(std::move(name)); };
        co_return co_await walkPast(metadata_, dir, path, walk);
    }

    Task<Result<bool>> note(PastName name) {
        const bool removed = !name.taken && !name.version.ending.replaced;
        if (removed) finder_.add(RemovedName::of(name.version, name.previous));
        co_return removed;
    }

    // If the directory's attributes leave no room for it, only a repeated call is affected.
    Task<Result<>> storePlan(InodeId dir) {
        const std::string name = kUndeleteXattr, text = plan_.text();
        const auto stored = co_await storeXattr(metadata_, dir, name, text);
        if (!stored && stored.code() != Code::NoSpace) co_return withPath(stored.error(), wanted_.path);
        co_return Ok{};
    }

    Task<Result<>> restoreBelow(InodeId dir, std::string path) {
        const Wall moment{plan_.removal.began.wall};
        result_.moment = moment;
        PastWalk walk;
        walk.choose = [this, moment](const shard::PastEntry& version, bool has_one) {
            if (plan_.given) return version.until >= moment;
            return !has_one && !version.ending.replaced && plan_.removal.includes(RemovedName::of(version));
        };
        walk.visit = [this](PastName name) { return restoreName(std::move(name)); };
        CO_TRY_OK(co_await walkPast(metadata_, dir, path, walk));
        result_.left += walk.passed;
        plan_.finished = true;
        co_return co_await storePlan(dir);
    }

    Task<Result<bool>> restoreName(PastName name) {
        const shard::PastEntry& version = name.version;
        Result<bool> existed = true;
        if (plan_.given) existed = co_await turnBack(name.dir, version, !name.taken);
        if (existed && !*existed) {
            result_.left += !name.taken;
            co_return false;
        }
        Result<InodeId> back = existed ? Error(Code::Exists) : existed.error();
        if (existed && !name.taken)
            back = co_await metadata_.past.undelete(name.dir, version.name, version.until, version.inode, name.dir, version.name);
        result_.restored += back.has_value();
        result_.taken += back.code() == Code::Exists;
        if (!back && back.code() != Code::Exists && back.code() != Code::NotFound) co_return back.error();
        co_return back.has_value();
    }

    // False: the inode was made after the given moment. With `content`, a file without names gets the content that it had then.
    // An inode that was renamed since comes back under its later name, because a rename leaves no past version.
    Task<Result<bool>> turnBack(InodeId dir, shard::PastEntry version, bool content) {
        if (!version.attributes) { CO_TRY(version.attributes, co_await metadata_.inodes.getAttr(version.inode)); }
        const Attributes& now = *version.attributes;
        const Wall moment{plan_.removal.began.wall};
        if (now.birth > moment) co_return false;
        if (!content || !version.inode.isFile() || now.nlink > 0 || now.mtime <= moment) co_return true;
        CO_TRY(const auto past, co_await metadata_.past.contentsOf(version.inode));
        Wall until;
        for (const shard::PastContent& one : past)
            if (one.until >= moment) until = one.until;
        if (until != Wall{}) { CO_TRY_OK(co_await metadata_.past.restoreContent(version.inode, until, dir)); }
        co_return true;
    }

    FileSystem& fs_;
    Metadata& metadata_;
    const UndeleteRequest wanted_;
    Undeleted& result_;
    RemovalFinder finder_;
    TreePlan plan_;
};

} // namespace

Task<Result<>> undeleteTree(FileSystem& fs, UndeleteRequest wanted, Undeleted& result) {
    TreeRestore restore(fs, std::move(wanted), result);
    co_return co_await restore.run();
}

} // namespace skua::client
