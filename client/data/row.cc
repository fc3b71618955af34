#include "client/data/row.h"

#include <bit>
#include "client/data/block_choice.h"
#include "core/async/loops.h"
#include "core/base/log.h"
#include "core/data/checksum.h"
#include "core/data/erasure.h"
#include "core/data/fingerprint.h"
#include "core/data/geometry.h"
#include "core/net/frame.h"

namespace skua::client {

namespace {

constexpr u64 kCallLimit = 5 * kSecond; // of a block server's silence
// A block is late if it will take twice as long as expected, plus kLateAtLeast. Then others are asked, with a permit. They are
// asked without one if it will take kLateAtMost longer, and they are four times as fast.
constexpr u64 kLateAtLeast = 30 * kMillisecond, kLateAtMost = 700 * kMillisecond;
// The gain that is worth decoding. In a local cluster, the disks share one device, and the servers need the processors.
constexpr u64 kMargin = 20 * kMillisecond, kLocalMargin = 300 * kMillisecond;

// Shared with the tasks that ask, which may outlive the reader's interest.
struct RowJob {
    Client& client;
    Row row;
    std::vector<Buffer> cells;
    u64 asked = 0, good = 0, bad = 0; // by block; asked includes the other two
    u64 missing = 0;
    u64 late = 0;       // asked, and not waited for any more
    bool away = false;  // a service could not be reached
    bool wrong = false; // bytes were not what was written
    Error outdated;     // a server must be upgraded before this client can use it
    Error denied;       // the client's key was refused
    bool over = false;  // the row is read: late answers are let go
    const u64 ticket;
    struct Asked {
        u64 at = 0, expected_ns = 0;
    };
    std::vector<Asked> asks; // by block
    Event changed;

    RowJob(Client& c, Row r)
        : client(c),
          row(std::move(r)),
          cells(row.span.blocks.size()),
          ticket(c.services.transfers().ticket()),
          asks(row.span.blocks.size()) {}
    bool unwanted() const { return over || (row.unwanted && row.unwanted()); }
    u64 running() const { return asked & ~good & ~bad; }
    u32 length() const { return row.to - row.from; }
    u32 blocks() const { return static_cast<u32>(cells.size()); }
};

Task<bool> isRight(const RowJob& job, const BlockRef& ref, const Services::Answer<blocks::ReadBlock>& answer) {
    const auto& sums = answer.reply.sums;
    if (answer.payload.size() != job.length() || sums.size() != job.length() / kPage) co_return false;
    std::size_t bad = 0;
    std::function<void()> check = [&] { bad = firstBadPage(ref.id, job.row.from / kPage, answer.payload.data(), sums); };
    co_await computeOn(job.client.loops, job.length(), std::move(check));
    co_return bad == sums.size();
}

Task<> askBlock(std::shared_ptr<RowJob> job, u32 index) {
    const BlockRef ref = job->row.span.blocks[index];
    Services& services = job->client.services;
    const blocks::ReadBlock request{ref.service, ref.id, job->row.from, job->length(), job->row.key};
    const u64 bit = 1ull << index;
    Transfer transfer(services.transfers(), Way::kRead, ref.service, job->ticket, job->length());
    transfer.unwanted = [&] { return job->unwanted() || job->late & bit; };
    const Monotonic now = job->client.clock.now();
    job->asks[index] = {now.value, services.transfers().load(Way::kRead).wait(ref.service, now, job->ticket)};
    auto answer = co_await services.ask(ref.service, request, Buffer(), kCallLimit, &transfer);
    if (answer) transfer.moved = job->length();
    // Wrong bytes may have become so on their way from the disk: only the same again is reported.
    bool right = false;
    if (answer && !job->over) right = co_await isRight(*job, ref, *answer);
    if (answer && !right && !job->over) {
        answer = co_await services.ask(ref.service, request, Buffer(), kCallLimit, &transfer);
        if (answer) right = co_await isRight(*job, ref, *answer);
    }
    if (job->over) co_return;
    job->late &= ~bit;
    if (answer && !right)
        log::warn("wrong bytes service={} content={} block={} offset={}", ref.service.value, ref.id.content.value, index,
                  job->row.from);
    const Code code = answer && !right ? Code::Corrupt : answer.code();
    if (code == Code::Ok) {
        job->cells[index] = answer->payload;
        job->good |= bit;
    } else if (code == Code::Expired) {
        job->asked &= ~bit; // it was not sent, and may be needed after all
    } else {
        job->bad |= bit;
        if (code == Code::Corrupt) {
            services.reportBad(ref.service, ref.id);
            job->wrong = true;
        } else if (code == Code::NotFound || code == Code::Stale) {
            job->missing |= bit;
        } else if (code == Code::Denied) {
            job->denied = answer.error();
        } else {
            job->away = true;
            if (code == Code::NotSupported) job->outdated = answer.error();
        }
    }
    job->changed.pulse();
}

void ask(const std::shared_ptr<RowJob>& job, u64 blocks) {
    job->asked |= blocks;
    for (u32 i = 0; i < job->blocks(); i++)
        if (blocks & 1ull << i) job->client.services.background().spawn(askBlock(job, i));
}

// The blocks that a row can be read from.
struct Sources {
    u64 usable = 0, doubtful = 0, last = 0; // last: said to be bad; better than nothing, sums tell
    std::vector<u64> finish_ns;             // by block: how long a new request would take
};
Sources sourcesOf(Client& client, const SpanRecord& span, u64 bytes, u64 ticket, u64 among = ~u64{0}) {
    Transfers& transfers = client.services.transfers();
    const Load& load = transfers.load(Way::kRead);
    const Monotonic now = client.clock.now();
    Sources s;
    s.finish_ns.resize(span.blocks.size());
    for (u32 i = 0; i < span.blocks.size(); i++) {
        const BlockRef& ref = span.blocks[i];
        if (ref.service.value == 0 || !(among & 1ull << i)) continue;
        if (ref.bad) s.last |= 1ull << i;
        else if (client.services.doubtful(ref.service) || transfers.quiet(ref.service)) s.doubtful |= 1ull << i;
        else s.usable |= 1ull << i;
        s.finish_ns[i] = load.wait(ref.service, now, ticket) + load.timeFor(ref.service, bytes, now);
    }
    return s;
}

// How many more blocks must be asked, so that the wanted ones arrive or can be decoded.
u32 lacking(const RowJob& job, u64 coming) {
    const u32 data = job.row.span.geometry.data;
    return (job.row.want & ~coming) == 0 ? 0 : data - std::min(data, static_cast<u32>(std::popcount(coming)));
}

// Asks others in place of the blocks that have failed or are late.
void askForMore(const std::shared_ptr<RowJob>& job) {
    u64 coming = job->asked & ~job->bad & ~job->late;
    if (lacking(*job, coming) == 0) return;
    const Sources sources = sourcesOf(job->client, job->row.span, job->length(), job->ticket);
    for (const u64 among : {sources.usable, sources.doubtful, sources.last}) {
        const u64 more = soonest(among & ~job->asked, lacking(*job, coming), sources.finish_ns);
        coming |= more;
        ask(job, more);
    }
}

// Whether this block is not to be waited for any more: its server may be dead, or others would be clearly sooner.
bool isLate(RowJob& job, u32 index) {
    Services& services = job.client.services;
    const BlockServiceId disk = job.row.span.blocks[index].service;
    const Monotonic now = job.client.clock.now();
    const u64 waited = now.value - job.asks[index].at, allowed = 2 * job.asks[index].expected_ns;
    if (waited < kLateAtLeast) return false;
    if (services.transfers().quiet(disk)) return true;
    const u64 left = services.transfers().load(Way::kRead).wait(disk, now, job.ticket);
    if (waited + left < allowed + kLateAtLeast) return false;
    const bool cheap = parityIsKnownRight(job.row.span);
    const u64 bytes = job.length() + (cheap ? 0 : geometry::blockLength(job.row.span.geometry, job.row.span.length));
    const Sources sources = sourcesOf(job.client, job.row.span, bytes, job.ticket);
    const u32 needed = lacking(job, job.asked & ~job.bad & ~job.late & ~(1ull << index));
    const u64 others = soonest(sources.usable & ~job.asked, needed, sources.finish_ns);
    if (static_cast<u32>(std::popcount(others)) < needed || 2 * lastOf(others, sources.finish_ns) >= left) return false;
    const bool far_behind = waited + left >= allowed + kLateAtMost && 4 * lastOf(others, sources.finish_ns) < left;
    return far_behind || (cheap && services.mayHedge());
}

// Marks at most one block as late, because that changes which others are still free.
bool markLate(RowJob& job) {
    for (u32 i = 0; i < job.blocks(); i++) {
        if (!(job.running() & ~job.late & 1ull << i) || !isLate(job, i)) continue;
        job.late |= 1ull << i;
        return true;
    }
    return false;
}

// Enough blocks have arrived, or are expected from servers that have not failed.
bool hopeful(RowJob& job) {
    u64 coming = job.good;
    for (u32 i = 0; i < job.blocks(); i++)
        if (job.running() & 1ull << i && !job.client.services.doubtful(job.row.span.blocks[i].service)) coming |= 1ull << i;
    return lacking(job, coming) == 0;
}

Error whyNot(const RowJob& job) {
    if (job.denied.code != Code::Ok && !job.away) return job.denied;
    if (job.outdated.code != Code::Ok) return {Code::Unavailable, job.outdated.detail};
    if (job.away && (job.wrong || job.missing != 0))
        return {Code::Unavailable, "blocks are damaged or gone on disks that respond"};
    if (job.away) return {Code::Unavailable, "requests for the blocks have failed"};
    if (job.missing != 0) return {Code::NotFound, "too few blocks are where the metadata says"};
    return {Code::Corrupt, job.wrong ? "too few undamaged blocks are left" : "too few blocks are left"};
}

// Ends when the wanted blocks have arrived, or enough others.
Task<Result<>> gather(std::shared_ptr<RowJob> job) {
    Clock& clock = job->client.clock;
    const u64 began = clock.now().value;
    while (lacking(*job, job->good) > 0) {
        if (job->unwanted()) co_return Error(Code::Expired, "no longer needed");
        const u64 before = job->good | job->bad;
        askForMore(job);
        if ((job->good | job->bad) != before || markLate(*job)) continue; // some were answered at once, or others are needed
        if (job->running() == 0) co_return whyNot(*job);
        const Monotonic now = clock.now();
        if (now >= job->row.until && !hopeful(*job)) co_return Error(Code::Unavailable, "too few blocks have arrived in time");
        auto waiting = job->changed.wait(clock, std::clamp((now.value - began) / 8, kLateAtLeast, kLateAtMost / 4));
        (void)co_await waiting;
    }
    co_return Ok{};
}

Task<Result<>> decodeRow(RowJob& job, u64 lost) {
    const Geometry& g = job.row.span.geometry;
    if (g.data == 1) {
        job.cells[0] = job.cells[static_cast<u32>(std::countr_zero(job.good))];
        co_return Ok{};
    }
    std::vector<u8*> cells(job.blocks(), nullptr);
    for (u32 i = 0; i < job.blocks(); i++) {
        if (lost & 1ull << i) job.cells[i] = net::takePayload(job.length());
        if ((lost | job.good) & 1ull << i) cells[i] = job.cells[i].data();
    }
    bool right = false;
    std::function<void()> decode = [&] {
        right = Erasure::of(g.data, g.parity).decode(job.good, lost, cells.data(), job.length()) &&
                computedRight(g, job.good, lost, cells.data(), job.length());
    };
    co_await computeOn(job.client.loops, job.length(), std::move(decode));
    if (!right) co_return Error(Code::Corrupt, "this machine has computed missing bytes wrongly; test its memory");
    co_return Ok{};
}

} // namespace

bool tooFewLeft(Client& client, const SpanRecord& span, bool (Services::*gone)(BlockServiceId)) {
    const auto left = [&](const BlockRef& b) { return b.service.value != 0 && !(client.services.*gone)(b.service); };
    return std::ranges::count_if(span.blocks, left) < span.geometry.data;
}

u64 blocksFor(Client& client, const Row& row, u64 bytes) {
    if (row.span.blocks.size() > 64) return 0;
    const u64 margin = client.services.transfers().window(Way::kRead) == 0 ? kLocalMargin : kMargin;
    // Most small reads find their one disk ready, and need not look at the others.
    const Sources wanted = sourcesOf(client, row.span, bytes, Load::kLastTicket, row.want);
    if (wanted.usable == row.want && lastOf(row.want, wanted.finish_ns) <= margin) return row.want;
    // Parity that nobody has checked costs the reading of whole blocks (verified_row.h), so it never saves time.
    if (wanted.usable == row.want && !parityIsKnownRight(row.span)) return row.want;
    const Sources sources = sourcesOf(client, row.span, bytes, Load::kLastTicket);
    return chooseBlocks({row.span.geometry.data, row.want, sources.usable, sources.finish_ns, margin});
}

Task<Result<RowCells>> fetchRow(Client& client, Row row) {
    auto job = std::make_shared<RowJob>(client, std::move(row));
    if (job->blocks() != job->row.span.geometry.blocks() || job->blocks() > 64)
        co_return Error(Code::Corrupt, "a span whose blocks do not fit its scheme");
    // Those that were waited for in vain are not asked again by everybody: they are being probed.
    if (tooFewLeft(client, job->row.span, &Services::away)) co_return Error(Code::Unavailable, "too few block servers respond");
    ask(job, job->row.first != 0 ? job->row.first : blocksFor(client, job->row, job->length()));
    const auto gathered = co_await gather(job);
    job->over = true;
    CO_TRY_OK(gathered);
    const u64 lost = job->row.want & ~job->good;
    if (lost != 0) {
        client.services.stats.degraded++;
        CO_TRY_OK(co_await decodeRow(*job, lost));
    }
    // Who still waits for a silent service must not keep the cells of the others in memory.
    RowCells got{.cells = std::move(job->cells), .missing = job->missing, .computed = lost, .sources = job->good};
    for (u32 i = 0; i < got.cells.size(); i++)
        if (!(job->row.want & 1ull << i)) got.cells[i] = Buffer();
    co_return got;
}

} // namespace skua::client
