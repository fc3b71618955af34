// The other half of a span being written: placement, attempts, receipts.
#include <algorithm>
#include <utility>
#include "client/data/span_job.h"
#include "core/base/backoff.h"
#include "core/base/log.h"
#include "core/data/checksum.h"
#include "core/data/fingerprint.h"

namespace skua::client {

namespace {

constexpr u64 kCallLimit = 8 * kSecond; // of a block server's silence
constexpr u64 kSlowAtLeast = 500 * kMillisecond, kSlowTimes = 3;
constexpr u64 kLookAgain = 100 * kMillisecond; // at a slow block
constexpr std::size_t kAttemptsMost = 8;       // of one block

std::vector<u64> label(const BlockJob& block, const BlockId& id, u32 first, u32 pages) {
    const BlockMix mix(id);
    std::vector<u64> sums(pages);
    for (u32 i = 0; i < pages; i++) sums[i] = block.plain[first + i] ^ mix(first + i);
    return sums;
}

Task<> sendPiece(std::shared_ptr<SpanJob> job, u32 index, std::shared_ptr<Attempt> attempt, Transfer& transfer, u32 offset,
                 u32 length) {
    const BlockJob& block = job->blocks[index];
    blocks::Piece piece{attempt->service, attempt->id, offset, label(block, attempt->id, offset / kPage, length / kPage)};
    Buffer payload = block.bytes.slice(offset, length);
    auto answer =
        co_await job->client.services.ask(attempt->service, std::move(piece), std::move(payload), kCallLimit, &transfer);
    if (answer) transfer.moved += length;
    if (!answer && attempt->error.code == Code::Ok) attempt->error = answer.error();
}

// OpenBlock, pieces as they become ready, FinishBlock.
Task<Result<Receipt>> stream(std::shared_ptr<SpanJob> job, u32 index, std::shared_ptr<Attempt> attempt, Transfer& transfer) {
    Services& services = job->client.services;
    const blocks::OpenBlock open{attempt->service, attempt->incarnation, attempt->id, job->block_length};
    CO_TRY_OK(co_await services.ask(attempt->service, open, Buffer(), kCallLimit, &transfer));
    TaskGroup pieces;
    u32 sent = 0;
    while (!transfer.unwanted()) {
        const u32 there = job->ready - sent;
        if (there >= kMaxPiece || (job->sealedAll() && there > 0)) {
            const u32 n = std::min(there, kMaxPiece);
            pieces.spawn(sendPiece(job, index, attempt, transfer, sent, n));
            sent += n;
            continue;
        }
        if (job->completed && sent == job->block_length) break;
        auto more = job->changed.wait();
        (void)co_await more;
    }
    (void)co_await pieces.all();
    // It took the block, and has given it up since: nothing was heard of us for a minute. It takes others.
    if (attempt->error.code == Code::NotFound) attempt->error = Error(Code::Unavailable, attempt->error.detail);
    if (job->abandoned || attempt->unwanted) { // its room need not wait until the service misses us
        const blocks::DropBlock drop{attempt->service, attempt->id};
        (void)co_await services.ask(attempt->service, drop, Buffer(), kCallLimit);
        co_return Error(Code::Stale, "given up");
    }
    if (attempt->error.code != Code::Ok) co_return attempt->error;
    blocks::FinishBlock finish{attempt->service, attempt->id, job->block_length, job->blockSum(index)};
    finish.fingerprint = job->checked();
    attempt->all_sent = true;
    CO_TRY(auto answer, co_await services.ask(attempt->service, finish, Buffer(), kCallLimit, &transfer));
    co_return answer.reply.receipt;
}

Task<Result<Receipt>> writeWhole(std::shared_ptr<SpanJob> job, u32 index, std::shared_ptr<Attempt> attempt, Transfer& transfer) {
    const BlockJob& block = job->blocks[index];
    blocks::WriteBlock write{attempt->service, attempt->incarnation, attempt->id, job->blockSum(index),
                             label(block, attempt->id, 0, job->block_length / kPage)};
    write.fingerprint = job->checked();
    Buffer payload = block.bytes.slice(0, job->block_length);
    Services& services = job->client.services;
    attempt->all_sent = true;
    CO_TRY(auto answer, co_await services.ask(attempt->service, std::move(write), std::move(payload), kCallLimit, &transfer));
    transfer.moved = job->block_length;
    co_return answer.reply.receipt;
}

Task<> runAttempt(std::shared_ptr<SpanJob> job, u32 index, std::shared_ptr<Attempt> attempt) {
    Transfer transfer(job->client.services.transfers(), Way::kWrite, attempt->service, job->ticket, job->block_length);
    transfer.unwanted = [&] { return job->abandoned || attempt->unwanted || attempt->error.code != Code::Ok; };
    // A block of one piece goes as one message: so wait until it is clear which it is.
    while (!job->sealedAll() && !transfer.unwanted() && job->ready <= kMaxPiece) {
        auto more = job->changed.wait();
        (void)co_await more;
    }
    Result<Receipt> receipt = Error(Code::Stale, "given up");
    if (!transfer.unwanted() && job->sealedAll() && job->block_length <= kMaxPiece) {
        receipt = co_await writeWhole(job, index, attempt, transfer);
    } else if (!transfer.unwanted()) {
        receipt = co_await stream(job, index, attempt, transfer);
    }
    if (receipt && (receipt->service != attempt->service || receipt->id != attempt->id || receipt->length != job->block_length ||
                    receipt->sum != job->blockSum(index) || receipt->fingerprint.has_value() != job->checked()))
        receipt = Error(Code::Corrupt, "a receipt for something else");
    attempt->finished = true;
    if (receipt) {
        attempt->receipt = *receipt;
        if (job->blocks[index].won && job->id.written) job->id.written->spare = true;
        job->client.wrote(job->id, BlockRef{attempt->id, attempt->service, receipt->sum, false});
        attempt->error = Error();
    } else {
        attempt->error = receipt.error();
        if (receipt.code() != Code::Stale) transfer.moved = 0;
    }
    job->changed.pulse();
}

// Services in distinct domains, away from those of the span's other blocks.
std::vector<BlockServiceId> placeBlocks(SpanJob& job, u32 count, const std::vector<BlockServiceId>& taken,
                                        const std::vector<BlockServiceId>& avoid) {
    Services& services = job.client.services;
    PlacementWish wish{.count = count, .bytes = job.block_length, .disk_class = job.diskClass(), .taken = taken, .avoid = avoid};
    std::vector<BlockServiceId> placed = services.place(wish, false);
    if (placed.size() < count) {
        wish.count = count - static_cast<u32>(placed.size());
        wish.taken.insert(wish.taken.end(), placed.begin(), placed.end());
        for (const BlockServiceId disk : services.place(wish, true)) placed.push_back(disk);
    }
    if (placed.size() < count) {
        const auto others = services.lastCandidates();
        wish.count = count - static_cast<u32>(placed.size());
        wish.taken.insert(wish.taken.end(), placed.begin(), placed.end());
        for (std::size_t i : place(others, wish, services.random())) placed.push_back(others[i].service);
    }
    return placed;
}

// Where the span's other blocks are, or may come to be.
std::vector<BlockServiceId> othersOf(const SpanJob& job, u32 index) {
    std::vector<BlockServiceId> taken;
    for (u32 i = 0; i < job.blocks.size(); i++) {
        if (i == index) continue;
        const BlockJob& b = job.blocks[i];
        if (b.won) taken.push_back(b.won->service);
        else if (b.settled) continue;
        else if (b.attempts.empty()) taken.push_back(b.first);
        else
            for (const auto& a : b.attempts) // one that has its receipt wins as soon as its driver runs
                if (!a->finished || a->error.code == Code::Ok) taken.push_back(a->service);
    }
    return taken;
}

// When a block that has no receipt yet counts as slow; 0: cannot be said yet.
u64 slowAt(const SpanJob& job) {
    if (!job.completed) return 0;
    std::vector<u64> took;
    for (const auto& b : job.blocks)
        if (b.won) took.push_back(b.took_ns);
    if (took.size() * 2 < job.blocks.size()) return 0;
    std::sort(took.begin(), took.end());
    return job.completed_at.value + std::max(kSlowAtLeast, kSlowTimes * took[took.size() / 2]);
}

bool takesNoBlocks(Code code) { return code == Code::ReadOnly || code == Code::Stale || code == Code::NotFound; }

// A connection keeps its order, so the answer to this question proves that the block has crossed the link.
Task<> ping(Services& services, std::shared_ptr<Attempt> attempt) {
    const auto answer = co_await services.askInfo(attempt->service, kCallLimit);
    if (answer) attempt->arrived = services.clock().now();
}

// A disk that would have the block clearly sooner than this slow attempt; 0: none. The other disks of the same server count only
// if the block has been waiting at that server, so that nothing is sent twice over a slow link.
BlockServiceId soonerDisk(SpanJob& job, u32 index, const std::shared_ptr<Attempt>& slow) {
    Services& services = job.client.services;
    const Monotonic now = job.client.clock.now();
    if (slow->all_sent && !std::exchange(slow->pinged, true)) services.background().spawn(ping(services, slow));
    std::vector<BlockServiceId> avoid = job.avoid;
    avoid.push_back(slow->service);
    const bool failed = services.doubtful(slow->service); // then the block is written elsewhere or left out
    const Service* disk = job.client.cluster.service(slow->service);
    if (disk && !failed && (slow->arrived.value == 0 || now.value - slow->arrived.value < kSlowAtLeast))
        for (const auto& [id, other] : job.client.cluster.services())
            if (other.server == disk->server) avoid.push_back(other.id);
    const auto placed = placeBlocks(job, 1, othersOf(job, index), avoid);
    if (placed.empty()) return {};
    if (failed || services.transfers().quiet(slow->service)) return placed[0];
    const Load& load = services.transfers().load(Way::kWrite);
    const u64 there = load.wait(placed[0], now, job.ticket) + load.timeFor(placed[0], job.block_length, now);
    const bool sooner = !services.doubtful(placed[0]) && 2 * there < load.wait(slow->service, now, job.ticket);
    return sooner ? placed[0] : BlockServiceId{};
}

// The disk for the next attempt, after all earlier ones have failed; 0: none.
BlockServiceId diskAfterFailure(SpanJob& job, u32 index) {
    const BlockJob& block = job.blocks[index];
    const Attempt& last = *block.attempts.back();
    const Code why = last.error.code;
    if (why == Code::NoSpace) job.client.services.refused(last.service, job.block_length);
    else if (takesNoBlocks(why)) job.client.services.refused(last.service, 0);
    log::debug("block not written service={} error={}", last.service.value, last.error.message());
    job.avoid.push_back(last.service);
    if (block.attempts.size() >= kAttemptsMost) return {};
    const auto placed = placeBlocks(job, 1, othersOf(job, index), job.avoid);
    return placed.empty() ? BlockServiceId{} : placed[0];
}

// Nothing may be awaited between choosing the disk and this call, or another block of the span could choose the same domain.
void startAttempt(SpanJob& job, u32 index, BlockServiceId disk) {
    BlockJob& block = job.blocks[index];
    const Service* service = job.client.cluster.service(disk);
    auto attempt = std::make_shared<Attempt>();
    attempt->service = disk;
    attempt->incarnation = service ? service->incarnation : Incarnation{};
    attempt->id = job.id.block(job.content);
    block.attempts.push_back(attempt);
    job.client.services.background().spawn(runAttempt(job.shared_from_this(), index, attempt));
}

// Starts attempts until the block has a receipt, or is left out.
Task<> makeAttempts(SpanJob& job, u32 index) {
    BlockJob& block = job.blocks[index];
    startAttempt(job, index, block.first);
    for (u64 look_at = 0, look_again = kLookAgain;;) {
        std::vector<std::shared_ptr<Attempt>> running;
        for (const auto& a : block.attempts) {
            if (a->finished && a->error.code == Code::Ok && !block.won) block.won = a;
            if (!a->finished) running.push_back(a);
        }
        if (block.won || (running.empty() && job.abandoned)) break;
        if (running.empty()) {
            const BlockServiceId next = diskAfterFailure(job, index);
            if (next.value == 0) break;
            startAttempt(job, index, next);
            continue;
        }
        const u64 slow = slowAt(job), now = job.client.clock.now().value;
        const bool watched = slow != 0 && running.size() == 1 && block.attempts.size() < kAttemptsMost && !job.abandoned;
        if (watched && now >= std::max(slow, look_at)) {
            if (const BlockServiceId sooner = soonerDisk(job, index, running[0]); sooner.value != 0) {
                job.avoid.push_back(running[0]->service);
                startAttempt(job, index, sooner);
                continue;
            }
            // With nowhere else to go it is waited for, unless its disk has failed and not answered since.
            if (job.client.services.doubtful(running[0]->service)) break;
            look_at = now + look_again;
            look_again = std::min(2 * look_again, kSecond); // each look is a whole placement
        }
        // Anything that changes the answer pulses; only the passing of time does not.
        Event::Waiter waiting(job.changed, watched ? &job.client.clock : nullptr, watched ? std::max(slow, look_at) - now : 0);
        (void)co_await waiting;
    }
    if (block.won) block.took_ns = job.client.clock.now().value - job.completed_at.value;
    for (const auto& attempt : block.attempts) attempt->unwanted = !attempt->finished;
}

Task<> driveBlock(std::shared_ptr<SpanJob> job, u32 index) {
    BlockJob& block = job->blocks[index];
    Services& services = job->client.services;
    co_await makeAttempts(*job, index);
    for (std::size_t i = 0; i < block.attempts.size(); i++) {
        const BlockServiceId disk = block.attempts[i]->service;
        co_await services.askForRoom(disk, job->block_length);
    }
    block.settled = true;
    job->changed.pulse();
}

// Too few blocks were taken: because of room, or because too few services answer?
Error whyNot(const SpanJob& job) {
    for (const auto& b : job.blocks)
        for (const auto& a : b.attempts)
            if (a->finished && a->error.code == Code::Denied) return a->error;
    if (auto enough = job.client.services.takes(job.geometry, job.block_length); !enough) return enough.error();
    // Enough seemed to be there: then what the last one said is the reason.
    Error last;
    for (const auto& b : job.blocks)
        for (const auto& a : b.attempts)
            if (a->finished && a->error.code != Code::Ok && (last.code == Code::Ok || a->error.code == Code::NoSpace))
                last = Error(a->error.code, "disk " + std::to_string(a->service.value) + ": " + a->error.message());
    return Error(last.code == Code::NoSpace ? Code::NoSpace : Code::Io, "too few blocks were written; " + last.detail);
}

constexpr u64 kWaitMin = 200 * kMillisecond, kWaitMax = 1 * kSecond; // a hard mount's, for disks

// Too few blocks were taken, but they would be if disks that are away came back. Says which those are. A hard mount waits as long
// as that takes, others a few seconds: after a sleep no disk seems to answer.
bool worthWaiting(const SpanJob& job, u32 least, std::string& why) {
    Services& services = job.client.services;
    const Services::Shortage s = services.shortage(job.block_length);
    why = s.why;
    if (s.live < least) return s.hoped >= least && (services.hard() || services.waitForMore());
    if (s.with_room < least) return false;
    for (const BlockJob& b : job.blocks)
        for (const auto& a : b.attempts)
            if (a->finished && (a->error.code == Code::Unavailable || a->error.code == Code::OutcomeUnknown))
                return services.hard() || services.waitForMore();
    return false;
}

// Places and sends the blocks that have no receipt; ends when each of them has one, or cannot.
Task<> sendBlocks(std::shared_ptr<SpanJob> job) {
    Client& client = job->client;
    std::vector<u32> wanting;
    std::vector<BlockServiceId> taken;
    for (u32 i = 0; i < job->blocks.size(); i++) {
        if (job->blocks[i].won) taken.push_back(job->blocks[i].won->service);
        else wanting.push_back(i);
    }
    const u32 all = static_cast<u32>(wanting.size()), have = static_cast<u32>(taken.size()), total = leastDomains(job->geometry);
    const u32 least = total > have ? total - have : 0;
    std::vector<BlockServiceId> placed;
    for (bool fresh = false;;) {
        placed = placeBlocks(*job, all, taken, job->avoid);
        if (placed.size() >= all) break;
        // Somebody may be back whom the hints still call silent; that is worth one question a second.
        if (placed.size() >= least) {
            if (std::exchange(fresh, true) || !client.services.mayRefresh()) break;
            (void)co_await client.cluster.refresh();
            continue;
        }
        // A cluster that is just starting, or a map that is old. Who is full does not come back by waiting.
        const Services::Shortage shortage = client.services.shortage(job->block_length);
        const bool full = shortage.live >= total;
        if (client.services.hard() && !full && shortage.hoped >= total) break; // runSpan() waits for them
        if (full ? std::exchange(fresh, true) || !client.services.mayRefresh() : !client.services.waitForMore()) break;
        (void)co_await client.cluster.refresh();
        if (full) continue;
        co_await sleepFor(client.clock, 200 * kMillisecond);
    }
    if (placed.size() < least) co_return;
    for (u32 i = 0; i < all; i++) {
        BlockJob& block = job->blocks[wanting[i]];
        if (i < placed.size()) block.first = placed[i];
        else block.settled = true;
    }
    TaskGroup drivers;
    for (u32 i = 0; i < placed.size(); i++) drivers.spawn(driveBlock(job, wanting[i]));
    (void)co_await drivers.all();
}

u32 wholeOf(const SpanJob& job) {
    return static_cast<u32>(std::ranges::count_if(job.blocks, [](const BlockJob& b) { return b.won != nullptr; }));
}

// Blocks are missing. Returns true after a pause if full disks are the reason, and they may have room soon.
Task<bool> waitForSpace(const SpanJob& job, Monotonic since) {
    SpaceWait& wait = job.client.spaceWait;
    if (wait.unwanted && wait.unwanted(job.content)) co_return false;
    if (wholeOf(job) < leastDomains(job.geometry)) {
        if (whyNot(job).code != Code::NoSpace) co_return false;
        co_return co_await wait.pause(since);
    }
    if (job.client.services.shortage(job.block_length).live < job.geometry.blocks()) co_return false;
    co_return co_await wait.pauseForParity(since);
}

} // namespace

Task<> runSpan(std::shared_ptr<SpanJob> job) {
    Client& client = job->client;
    const u32 all = job->geometry.blocks(), least = leastDomains(job->geometry);
    {
        DiskWait wait(client.services);
        std::optional<Monotonic> full_since;
        for (Backoff pauses(kWaitMin, kWaitMax);;) {
            (void)co_await sendBlocks(job);
            if (wholeOf(*job) == all || job->abandoned) break;
            if (std::string why; wholeOf(*job) < least && worthWaiting(*job, least, why)) {
                wait.waits(why.substr(std::min<std::size_t>(why.size(), 2))); // without "; "
                co_await sleepFor(client.clock, pauses.next());
                (void)co_await client.cluster.refresh();
            } else {
                if (!full_since) full_since = client.clock.now();
                const bool again = co_await waitForSpace(*job, *full_since);
                if (!again || job->abandoned) break;
            }
            if (job->completed) job->completed_at = client.clock.now(); // otherwise every disk would seem slow
            job->avoid.clear();
            for (BlockJob& b : job->blocks) {
                if (b.won) continue;
                b.settled = false;
                b.first = {};
                b.attempts.clear(); // one that still runs ends by itself; what it writes is swept
            }
        }
    }
    // `finished` says too that the coder has nothing of it any more.
    while (!job->sealedAll()) {
        auto more = job->changed.wait();
        (void)co_await more;
    }
    const u32 whole = wholeOf(*job);
    if (whole < least) {
        if (job->error.code == Code::Ok) job->error = job->abandoned ? Error(Code::Stale, "given up") : whyNot(*job);
    } else if (whole < all) {
        client.services.stats.left_out += all - whole;
        static log::OncePerSecond often;
        if (often.allow())
            log::warn("written with fewer blocks than its scheme, for want of disks blocks={} of={} content={}{}", whole, all,
                      job->content.value, often.skipped());
    }
    for (BlockJob& b : job->blocks) {
        if (b.won) b.fingerprint = b.won->receipt.fingerprint;
        else if (job->checked() && job->error.code == Code::Ok) b.fingerprint = fingerprintOf(b.bytes.span().first(job->ready));
        b.bytes = Buffer(); // attempts that still run are unwanted, and take no more of them
    }
    job->finished = true;
    job->release();
    job->changed.pulse();
}

} // namespace skua::client
