#include "client/map/transfers.h"

#include <algorithm>
#include "blocks/messages.h"
#include "core/net/security/rights.h"
#include "core/net/sockets/address.h"

namespace skua::client {

namespace {

constexpr u64 kBlockBytes = 4u << 20;
constexpr u64 kLeastInFlight = u64{2} * kMaxPiece;
// A piece is answered before the disk has it, and the request that finishes a block waits behind pieces. So fewer are in flight.
constexpr u64 kReadsInFlight = 150 * kMillisecond, kPiecesInFlight = 50 * kMillisecond;
constexpr u64 kWindowPerDisk = 8 * kBlockBytes, kWindowTime = 2 * kSecond;
constexpr u64 kQuietAfter = 700 * kMillisecond;
constexpr u64 kLongestCall = 30 * kSecond;

struct Call {
    std::optional<Result<net::Message>> answer;
    Event answered;
};

Task<> runCall(net::Transport& transport, net::Address to, net::Message request, std::shared_ptr<Call> call) {
    auto answer = co_await transport.call(std::move(to), std::move(request), kLongestCall);
    call->answer.emplace(std::move(answer));
    call->answered.set();
}

bool unanswered(Code code) { return code == Code::Unavailable || code == Code::OutcomeUnknown; }

} // namespace

Transfer::Transfer(Transfers& transfers, Way way, BlockServiceId disk, u64 ticket, u64 bytes)
    : transfers_(transfers), way_(way), disk_(disk), ticket_(ticket), bytes_(bytes) {
    transfers_.direction(way_).load.plan(disk_, ticket_, bytes_);
}

Transfer::~Transfer() { transfers_.direction(way_).load.finish(disk_, ticket_, bytes_, moved, transfers_.clock_.now()); }

// A request that waits in a lane. It may be sent if `refused` is empty once it is `decided`.
struct Transfers::Turn {
    const Transfer& transfer;
    const u64 bytes;
    Error refused{};
    Event decided{};
};

Transfers::Transfers(Clock& clock, net::Transport& transport, Cluster& cluster, TaskGroup& background)
    : clock_(clock),
      transport_(transport),
      cluster_(cluster),
      background_(background),
      reads_{Load(kMaxPiece), kReadsInFlight, {}},
      writes_{Load(kBlockBytes), kPiecesInFlight, {}} {}

Transfers::Server& Transfers::serverOf(BlockServiceId disk) {
    const Service* service = cluster_.service(disk);
    return servers_[service ? service->server : ServerId{}];
}

void Transfers::admit(Direction& way, BlockServiceId disk) {
    Lane& lane = way.lanes[disk];
    const u64 most = std::max(kLeastInFlight, way.load.bytesIn(disk, way.in_flight_ns, clock_.now()));
    while (!lane.waiting.empty()) {
        Turn& turn = *lane.waiting.begin()->second;
        if (turn.transfer.unwanted && turn.transfer.unwanted()) turn.refused = Error(Code::Expired, "no longer needed");
        else if (lane.in_flight + turn.bytes <= most) lane.in_flight += turn.bytes;
        else break;
        lane.waiting.erase(lane.waiting.begin());
        turn.decided.set();
    }
}

Task<Result<net::Message>> Transfers::call(const Transfer& transfer, net::Address to, net::Message request, u64 limit_ns) {
    Direction& way = direction(transfer.way_);
    Lane& lane = way.lanes[transfer.disk_];
    u64 bytes = 0; // short reads, and all other requests, do not wait
    if (transfer.way_ == Way::kRead && transfer.bytes_ > kMaxPiece / 4) bytes = transfer.bytes_;
    if (net::isOneOf<blocks::Piece>(request.body)) bytes = request.payload.size();
    if (bytes > 0) {
        Turn turn{transfer, bytes};
        lane.waiting.emplace(transfer.ticket_, &turn);
        admit(way, transfer.disk_);
        auto decided = turn.decided.wait();
        (void)co_await decided;
        if (turn.refused.code != Code::Ok) co_return turn.refused;
    }
    auto answer = co_await send(transfer, std::move(to), std::move(request), limit_ns);
    lane.in_flight -= bytes;
    if (unanswered(answer.code())) { // otherwise each of them would wait out its own limit
        for (const auto& [ticket, turn] : std::exchange(lane.waiting, {})) {
            turn->refused = answer.error();
            turn->decided.set();
        }
    }
    admit(way, transfer.disk_);
    co_return answer;
}

Task<Result<net::Message>> Transfers::send(const Transfer& transfer, net::Address to, net::Message request, u64 limit_ns) {
    Load& load = direction(transfer.way_).load;
    Server& server = serverOf(transfer.disk_);
    const Monotonic sent = clock_.now();
    const u64 patience = limit_ns + 2 * load.timeFor(transfer.disk_, transfer.bytes_, sent);
    if (server.requests++ == 0) server.owes_since = sent;
    load.sent(transfer.disk_, sent);
    const auto call = std::make_shared<Call>();
    background_.spawn(runCall(transport_, to, std::move(request), call));
    while (!call->answer) {
        const u64 silent = clock_.now().value - std::max(sent, server.heard).value;
        if (silent >= patience) break;
        auto answered = call->answered.wait(clock_, patience - silent);
        (void)co_await answered;
    }
    load.returned(transfer.disk_, clock_.now());
    server.requests--;
    if (!call->answer)
        co_return Error(Code::OutcomeUnknown, to.text + ": no answer within " + std::to_string(patience / kSecond) + " s");
    // The transport itself may say Busy.
    if (!unanswered(call->answer->code()) && call->answer->code() != Code::Busy) server.heard = clock_.now();
    co_return std::move(*call->answer);
}

bool Transfers::quiet(BlockServiceId disk) {
    const Server& server = serverOf(disk);
    const Monotonic now = clock_.now();
    const u64 silent = now.value - std::max(server.owes_since, server.heard).value;
    if (server.requests == 0 || silent < kQuietAfter) return false;
    return silent >=
           kQuietAfter + 2 * std::max(reads_.load.timeFor(disk, kMaxPiece, now), writes_.load.timeFor(disk, kMaxPiece, now));
}

bool Transfers::heardSince(BlockServiceId disk, Monotonic since) { return serverOf(disk).heard > since; }

u64 Transfers::window(Way way) {
    if (std::exchange(remoteEdition_, cluster_.edition()) != cluster_.edition()) {
        remoteDisks_ = 0;
        for (const auto& [id, disk] : cluster_.services()) {
            const auto address = net::parseAddress(disk.address);
            remoteDisks_ += disk.up && !disk.address.text.empty() && !(address && address->loopback());
        }
    }
    return remoteDisks_ * std::min(kWindowPerDisk, load(way).typicalBytesIn(kWindowTime));
}

} // namespace skua::client
