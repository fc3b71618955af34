#include "client/client.h"

#include "client/data/mend.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/log.h"

namespace skua::client {

namespace {

Task<> reportBadBlock(Metadata& metadata, BlockServiceId service, BlockId block) {
    auto told = co_await metadata.contents.reportBad(service, block);
    static log::OncePerSecond often;
    if (often.allow())
        log::warn("bad block reported service={} content={} told={}{}", service.value, block.content.value, told.has_value(),
                  often.skipped());
}

constexpr std::size_t kRememberedMost = 64u << 10; // blocks of one content; more are left to the sweep
constexpr std::size_t kAbandonedTogether = 1024;
constexpr u64 kGiveUpFor = 2 * kSecond;

// All are of one reservation; of one content, or few.
Task<> abandonAll(Metadata& metadata, std::vector<BlockRef> blocks, std::shared_ptr<Event> done) {
    for (std::size_t from = 0; from < blocks.size();) {
        shard::AbandonBlocks request;
        request.reservation = blocks[from].id.reservation;
        request.content = blocks[from].id.content;
        while (from < blocks.size() && request.blocks.size() < kAbandonedTogether && blocks[from].id.content == request.content)
            request.blocks.push_back(blocks[from++]);
        auto told = co_await metadata.contents.abandonBlocks(std::move(request));
        if (!told) break; // swept when the reservation has ended
    }
    done->set();
}

} // namespace

Client::Client(Clock& clock_, net::Transport& transport, ClientOptions options_)
    : clock(clock_),
      options(std::move(options_)),
      cluster(clock_, transport, options.registry, Random(options.seed * 4 + 1)),
      services(clock_, transport, cluster, Random(options.seed * 4 + 2), options.patience),
      metadata(clock_, transport, cluster, options.client, Random(options.seed * 4 + 3), options.limits),
      blocks(kPooledBlock, (options.span_budget + options.span_budget_more) / kPooledBlock),
      spanBudget(options.span_budget),
      readAheadBudget(options.read_ahead_budget) {
    metadata.reservations.setLife(options.reservation_s);
    services.setKeys(blockKeys);
    services.setReport([this](BlockServiceId service, BlockId block) { return reportBadBlock(metadata, service, block); });
    metadata.contents.setMend(
        [this](ReservationId reservation, ContentId content, InodeId edited, std::vector<shard::SpanWithProofs>& spans) {
            return mendSpans(*this, reservation, content, edited, spans);
        });
}

Task<Result<>> Client::start(u64 limit_ns) {
    cluster.start();
    co_return co_await cluster.waitForMap(limit_ns);
}

Task<Result<>> Client::learnLimits() {
    const registry::GetOwnKey ask;
    CO_TRY(const auto own, co_await metadata.caller.query(kRegistryGroup, ask));
    if (own.limits) metadata.setLimits(std::make_shared<const net::Limits>(*own.limits));
    co_return Ok{};
}

void Client::stop() {
    claims.stop();
    spaceWait.stop();
    cluster.stop();
    folds.stop();
    metadata.stop();
    services.end();
}

Task<> Client::stopped() {
    (void)co_await metadata.stopped();
    (void)co_await cluster.stopped();
    (void)co_await services.background().all();
}

void Client::wrote(const NewId& id, const BlockRef& block) {
    if (!id.written) return;
    if (!id.written->given_up) {
        if (id.written->blocks.size() < kRememberedMost) id.written->blocks.push_back(block);
        return;
    }
    // It came late.
    services.background().spawn(abandonAll(metadata, std::vector<BlockRef>{block}, std::make_shared<Event>()));
}

void Client::committed(const NewId& id) {
    if (!id.written) return;
    if (id.written->spare) services.background().spawn(giveUp(id));
    id.written->given_up = true; // what comes late is nobody's
    if (!id.written->spare) id.written->blocks.clear();
}

Task<> Client::giveUp(NewId id) {
    if (!id.written) co_return;
    id.written->given_up = true;
    std::vector<BlockRef> all = std::exchange(id.written->blocks, {});
    if (all.empty()) co_return;
    auto done = std::make_shared<Event>();
    services.background().spawn(abandonAll(metadata, std::move(all), done));
    auto waiting = done->wait(clock, kGiveUpFor);
    (void)co_await waiting;
}

Buffer Client::blockBuffer(std::size_t size) {
    // A small block does not take a pooled buffer away from a large one.
    if (size > kPooledBlock || size <= kPooledBlock / 4) return Buffer::allocate(size);
    Buffer whole = blocks.take();
    whole.shrink(size);
    return whole;
}

Error withPath(const Error& error, std::string_view path) {
    const std::string& said = error.detail;
    const bool begins_with_path = said.starts_with(path) && (said.size() == path.size() || path.ends_with('/') ||
                                                             std::string_view(": /").contains(said[path.size()]));
    if (path.empty() || begins_with_path || said.starts_with("...")) return error;
    // A shard knows no paths, and says "name x" instead.
    const bool only_name = error.detail.starts_with("name ") && path.contains("/" + error.detail.substr(5));
    const std::string reason = error.detail.empty() || only_name ? "" : ": " + error.detail;
    constexpr std::size_t kLeastOfPath = 32;
    const std::size_t room = kMaxDetail - std::min(reason.size(), kMaxDetail - kLeastOfPath);
    Error e = error;
    e.detail = (lastBytes(path, room) + reason).substr(0, kMaxDetail);
    return e;
}

} // namespace skua::client
