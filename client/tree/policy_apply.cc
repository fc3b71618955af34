// Files that were written before a policy was set, or before the cluster grew, are written anew as the policy says now.
#include <algorithm>
#include <set>
#include "client/tree/policy.h"
#include "client/tree/replace_content.h"
#include "core/data/disk_class.h"
#include "core/data/etag.h"
#include "core/data/generation.h"
#include "core/data/geometry.h"

namespace skua::client {

namespace {

constexpr u64 kAtOnce = 2; // files at full speed; each has a few spans in memory
constexpr int kTries = 3;  // for a file that somebody writes to

constexpr u64 kWorkNs = 50 * kMillisecond, kLongestPauseNs = 3 * kSecond;

// Leaves the cluster to other clients for three quarters of the time. Only one task may use it at a time.
class Pace {
public:
    Pace(Clock& clock, bool pauses, u64& paused_ns) : clock_(clock), pauses_(pauses), pausedNs_(paused_ns), since_(clock.now()) {}
    Task<> pauseIfDue() {
        const u64 worked = clock_.now().value - since_.value;
        if (!pauses_ || worked < kWorkNs) co_return;
        const u64 pause = std::min(3 * worked, kLongestPauseNs);
        co_await sleepFor(clock_, pause);
        pausedNs_ += pause;
        since_ = clock_.now();
    }

private:
    Clock& clock_;
    const bool pauses_;
    u64& pausedNs_;
    Monotonic since_;
};

// Pauses inside a file, too, because one file may take hours.
class PacedSource final : public Source {
public:
    PacedSource(FileReader& reader, Pace& pace) : source_(reader), pace_(pace) {}
    Task<Result<Some>> next() override {
        co_await pace_.pauseIfDue();
        co_return co_await source_.next();
    }

private:
    ReaderSource source_;
    Pace& pace_;
};

// A block of the span is on a disk of another class, and a writer could do better now.
bool isOnWrongClass(Client& client, const SpanRecord& span, const Policy& policy) {
    const std::string wanted = classFor(policy.disk_class, span.origin() + span.length);
    const auto& disks = client.cluster.services();
    const auto wrong = [&](const BlockRef& block) {
        const auto disk = disks.find(block.service.value);
        return disk != disks.end() && disk->second.disk_class != wanted;
    };
    if (wanted.empty() || std::ranges::none_of(span.blocks, wrong)) return false;
    std::set<std::string_view> domains;
    for (const Candidate& c : client.services.candidates())
        if (c.writable && c.disk_class == wanted && c.free >= geometry::blockLength(span.geometry, span.length))
            domains.insert(c.domain);
    return domains.size() >= span.blocks.size();
}

// Whether a writer would store the file so today.
Task<Result<bool>> fits(Client& client, FileReader& reader, const Policy& policy) {
    if (reader.size() == 0) co_return true;
    if (reader.inlineBytes()) co_return reader.size() <= inlineMost(policy);
    if (reader.size() <= inlineMost(policy)) co_return false;
    const Geometry full = geometry::choose(policy, geometry::maxSpan(policy));
    for (u64 at = 0; at < reader.size();) {
        CO_TRY(const SpanRecord* const span, co_await reader.spanAt(at));
        at = span->end();
        if (span->geometry.hole()) continue;
        // The last span of a long file is often stored as the others.
        const Geometry own = geometry::choose(policy, std::min(span->length, geometry::maxSpan(policy)));
        const auto as = [&](const Geometry& g) { return g.data == span->geometry.data && g.parity == span->geometry.parity; };
        if ((!as(own) && !as(full)) || isOnWrongClass(client, *span, policy)) co_return false;
    }
    co_return true;
}

// Ends the retention of the old copy. This is not the default, because earlier backups know only the blocks of that copy.
Task<> forget(Client& client, InodeId inode, ContentId old) {
    const auto past = co_await client.metadata.past.contentsOf(inode);
    if (!past) co_return;
    for (const shard::PastContent& one : *past)
        if (one.content == old) (void)co_await client.metadata.past.purgeContent(inode, one.until);
}

// The bytes are the same, so S3's clients should keep seeing the same ETag. If this fails, they see another one.
Task<> renewEtag(Client& client, Attributes old, ContentId anew) {
    const ClusterId cluster = client.cluster.map().cluster;
    const std::string name = kEtagXattr, state = etagState(cluster, old.content, old.generation);
    auto value = co_await client.metadata.inodes.getXattr(old.inode, name);
    if (!value || !value->starts_with(state)) co_return;
    value->replace(0, state.size(), etagState(cluster, anew, kFirstGeneration));
    (void)co_await client.metadata.inodes.setXattr(old.inode, name, *value, shard::XattrMode::kReplace);
}

struct Applying {
    FileSystem& fs;
    const ApplyOptions& options;
    Tally& seen;
    Applied& result;
    const bool paced = !options.full_speed && !options.dry;
    Pace pace{fs.client().clock, paced, result.paused_ns};
    std::set<u64> linked{}; // files with several names, seen before
    Semaphore permits{paced ? 1 : kAtOnce};
};

// True: it was written anew. Conflict, Stale: somebody has changed it meanwhile.
Task<Result<bool>> rewrite(Applying& all, InodeId inode, InodeId dir) {
    Client& client = all.fs.client();
    // Not Policies::of(): its limit for small files is lower while a metadata disk is filling up.
    CO_TRY(const auto set, co_await client.metadata.policies.stored(dir));
    const Policy policy = geometry::inherit(set.resolved, client.cluster.defaultPolicy());
    CO_TRY(const auto reader, co_await all.fs.open(inode));
    CO_TRY(const bool fine, co_await fits(client, *reader, policy));
    if (fine) co_return false;
    if (all.options.dry) co_return true;
    FileWriter writer(client, policy, inode.shard());
    PacedSource source(*reader, all.pace);
    const shard::SetContent request{inode, {}, {}, reader->attributes().mtime, reader->content(), reader->generation()};
    const auto done = co_await replaceContent(client, writer, source, request, dir);
    if (!done && done.code() != Code::OutcomeUnknown) co_await writer.giveUp();
    CO_TRY_OK(done);
    co_await renewEtag(client, reader->attributes(), writer.content());
    const ContentId old = reader->content();
    if (all.options.purge) co_await forget(client, inode, old);
    co_return true;
}

Task<Result<>> applyTo(Applying& all, Walked file) {
    const Attributes& a = file.attributes;
    if (!a.inode.isFile() || (a.nlink > 1 && !all.linked.insert(a.inode.value).second)) co_return Ok{};
    co_await all.permits.acquire();
    co_await all.pace.pauseIfDue();
    Result<bool> done = false;
    for (int i = 0; i < kTries; i++) {
        done = co_await rewrite(all, a.inode, file.dir);
        if (done.code() != Code::Conflict && done.code() != Code::Stale) break;
    }
    all.permits.release();
    all.seen.files++;
    all.seen.bytes += a.size;
    if (done && *done) {
        all.result.changed++;
        all.result.bytes += a.size;
    }
    if (done || done.code() == Code::NotFound) co_return Ok{};
    if (done.code() == Code::Conflict || done.code() == Code::Stale) {
        all.result.busy++;
        all.options.busy(file.path);
        co_return Ok{};
    }
    if (done.code() == Code::NoSpace) co_return withPath(done.error(), file.path); // the others would fail, too
    all.result.failed++;
    all.options.failed(withPath(done.error(), file.path));
    co_return Ok{};
}

} // namespace

Task<Result<>> applyPolicy(FileSystem& fs, std::string path, const ApplyOptions& options, Tally& seen, Applied& result) {
    Applying all{fs, options, seen, result};
    Walk walk{options.failed};
    walk.after = [&](const Walked& file) { return applyTo(all, file); };
    const auto done = co_await walkTree(fs, path, walk);
    result.unreadable = static_cast<u64>(walk.failures);
    co_return done;
}

} // namespace skua::client
