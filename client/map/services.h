// Services: talks to block services, and remembers how well each of them does.
//
//   CO_TRY(auto answer, co_await services.ask(id, request, {}, 5 * kSecond));     answer.reply, answer.payload
//
// Failures are kept per disk; transfers.h keeps queues and speeds. One that failed is doubtful until it answers again (it is
// probed in the background, after 1 s, doubling to 30 s): readers take others at once, writers place elsewhere. Answers such as
// NotFound or Corrupt are answers, not failures. Busy is repeated here until the limit. One that stays away is worth waiting for
// only so long (Patience): then it is `away`, and who needs it fails at once; a hard mount waits as long as nobody has said that
// it is dead (DiskWait). What outlives its caller (hedged reads, slow writes, reports) runs in background(): whoever spawns there
// owns its state by shared_ptr.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <vector>
#include "blocks/messages.h"
#include "client/map/block_keys.h"
#include "client/map/cluster.h"
#include "client/map/transfers.h"
#include "core/data/placement.h"
#include "core/wire/level.h"

namespace skua::client {

// Failure domains that a span is written to at the least: one more of its blocks can be lost.
inline u32 leastDomains(const Geometry& g) { return std::min<u32>(g.blocks(), g.data + 1u); }

class Services {
public:
    // How long one that fails may still come back: one that refuses connections, and one that says nothing.
    struct Patience {
        u64 refused_ns = 4 * kSecond, silent_ns = 10 * kSecond;
        u64 place_ns = 5 * kSecond; // writers, for more disks than answer
        bool hard = false;          // whoever is not lost() is waited for, however long that takes
    };
    Services(Clock& clock, net::Transport& transport, Cluster& cluster, Random random, Patience patience);

    template <class R>
    struct Answer {
        typename R::Reply reply;
        Buffer payload;
    };
    // NotFound with the service's id: not in the map. Unavailable, OutcomeUnknown: it failed.
    // A request that belongs to a `transfer` goes through transfers(), with its time limits and errors.
    template <class R>
    Task<Result<Answer<R>>> ask(BlockServiceId service, R request, Buffer payload, u64 limit_ns,
                                const Transfer* transfer = nullptr) {
        Result<net::Message> got = Code::Denied;
        for (bool again = true, first = true; again; first = false) {
            addKey(request);
            std::string body = net::encodeRequest(request);
            got = co_await call(service, std::move(body), wire::levelOf(request), payload, limit_ns, transfer);
            again = false;
            if constexpr (requires { request.id; }) {
                if (first && keys_ && got.code() == Code::Denied)
                    again = co_await renewKey(request.id, Among<R, blocks::ReadBlock>);
            }
        }
        CO_TRY(net::Message message, std::move(got));
        Answer<R> answer;
        if (!wire::decode(message.body, answer.reply)) co_return Error(Code::Corrupt, "a block service's reply does not decode");
        answer.payload = std::move(message.payload);
        co_return answer;
    }

    Task<Result<Answer<blocks::Info>>> askInfo(BlockServiceId service, u64 limit_ns);

    // Not to be asked if there are others: it failed lately, or the map says that it is gone.
    bool doubtful(BlockServiceId service);
    // Doubtful for longer than patience lasts, or the map says that it is dead. It is probed every second.
    // Failures stop counting when nobody has asked for Patience::silent_ns, because the disk may have come back unnoticed.
    bool away(BlockServiceId service);
    void giveUp(BlockServiceId service); // patience is over, if it fails
    // The map says that it is dead or removed: not even a hard mount waits for it.
    bool lost(BlockServiceId service);
    bool hard() const { return patience_.hard && !ending_; }
    void end() { ending_ = true; } // nobody is waited for any more
    // Told what is missing when somebody has waited for disks (DiskWait) for a second, and "" when nobody does any more.
    void setWaiting(std::function<void(const std::string&)> told) { waitingTold_ = std::move(told); }
    // "disk 3 (blocks-2)", for people.
    std::string describe(BlockServiceId service);
    // It takes no blocks of so many bytes (0: none at all): no candidate for those for 5 s.
    void refused(BlockServiceId service, u64 bytes);
    // After each block of `bytes`: asks a disk that may be nearly full how much room it has left, because its report is seconds
    // old.
    Task<> askForRoom(BlockServiceId service, u64 bytes);
    // Where blocks can go now; rebuilt when the map changes.
    const std::vector<Candidate>& candidates();
    // Chooses among them, by the times that the blocks would take now. `quiet_too`: also disks whose servers owe an answer.
    std::vector<BlockServiceId> place(const PlacementWish& wish, bool quiet_too);
    // Those too that failed lately but that the map calls up: better tried than a block left out.
    std::vector<Candidate> lastCandidates();
    // What could be written to, for who finds too few candidates for blocks of so many bytes.
    struct Shortage {
        u32 domains = 0;   // failure domains that there are
        u32 live = 0;      // of those, with a disk that answers and takes blocks, if it has room
        u32 hoped = 0;     // of those, with such a disk or one that does not answer and is not lost
        u32 with_room = 0; // of those, that have room
        u32 closed = 0;    // disks that respond, but take no blocks
        std::string why;   // "; do not answer: 2 5; full: 3", or empty
    };
    Shortage shortage(u64 bytes);
    // Whether a span cut like this, in blocks of so many bytes, can be written now. Io: too few failure domains answer;
    // NoSpace: too few of them have room.
    Result<> takes(const Geometry& geometry, u64 bytes);
    // The largest block that so many failure domains take now, by what they report; ~0: too few of them answer to say.
    u64 roomIn(u32 domains);
    // Where that is so little that others may have taken it since it was heard, or was heard before a pause: asks anew, once a
    // second, and waits 200 ms at most.
    Task<> freshenRoom(u64 room);
    // Too few are live: whether they are worth waiting for. Only for place_ns since it began, whoever waits: then false.
    bool waitForMore();
    // At most once a second: map and hints are worth asking for again.
    bool mayRefresh();
    // Takes one of the permits for extra reads (at most 5 % of all).
    bool mayHedge();

    // Tells the content's shard that a block is bad or missing; each block once in ten minutes.
    using Report = std::function<Task<>(BlockServiceId, BlockId)>;
    void setReport(Report report) { report_ = std::move(report); }
    void reportBad(BlockServiceId service, const BlockId& block);

    void setKeys(BlockKeys& keys) { keys_ = &keys; } // it outlives this
    Transfers& transfers() { return transfers_; }
    TaskGroup& background() { return background_; }
    Random& random() { return random_; }
    Clock& clock() { return clock_; }

    struct Stats {
        u64 failures = 0, degraded = 0, left_out = 0;
    };
    Stats stats;

private:
    friend class DiskWait;

    struct Health {
        u32 failures = 0;     // in a row
        bool refuses = false; // the last of them: a connection was refused
        bool givenUp = false; // somebody waited for it in vain
        Monotonic failing_since;
        Monotonic failed;   // last
        Monotonic answered; // last
        Monotonic probe_at; // while failures != 0: when to ask how it is
        Monotonic probed;   // last
        Monotonic refused_until;
        u64 refused_bytes = 0; // until then
        u64 room = 0;          // what askForRoom() has heard
        Monotonic room_until;
        u64 written = 0; // bytes of blocks since then
        bool probing = false;
        bool takesNothing(u64 now) const { return refused_until.value > now && refused_bytes == 0; }
    };
    Task<Result<net::Message>> call(BlockServiceId service, std::string body, u32 level, Buffer payload, u64 limit_ns,
                                    const Transfer* transfer);
    template <class R>
    void addKey([[maybe_unused]] R& request) const {
        if (!keys_) return;
        if constexpr (Among<R, blocks::ReadBlock>) request.key = keys_->readKeyOf(request.id.content, request.key);
        else if constexpr (requires { request.write_key; }) request.write_key = keys_->writeKeyOf(request.id);
    }
    Task<bool> renewKey(BlockId block, bool for_reading);
    void answered(BlockServiceId service);
    void failed(BlockServiceId service, Monotonic since, bool refused_connection);
    Task<> probe(BlockServiceId service);
    void startProbe(BlockServiceId service, Health& health);
    static Task<> refreshMap(Cluster& cluster, std::shared_ptr<Event> done);

    Clock& clock_;
    net::Transport& transport_;
    Cluster& cluster_;
    Random random_;
    const Patience patience_;
    bool ending_ = false;
    std::map<u32, Health> health_;
    std::vector<Candidate> candidates_;
    Placer placer_; // of candidates_
    u64 candidatesEdition_ = ~0ull;
    Monotonic candidatesUntil_, refreshedAt_, freshenAgain_;
    Monotonic shortSince_, shortAt_; // too few were live: first, last
    std::vector<u64> roomByDomain_;  // of the candidates', the largest first
    u64 hedgeTokens_ = 0;            // a read earns 1, a hedge costs 20
    std::map<BlockId, Monotonic> reported_;
    Report report_;
    BlockKeys* keys_ = nullptr;
    std::function<void(const std::string&)> waitingTold_;
    u32 waits_ = 0;
    Monotonic waitsSince_;
    TaskGroup background_;
    Transfers transfers_{clock_, transport_, cluster_, background_};
};

// In the scope of who waits for disks that are away, on a hard mount: the first that has waited for a second is said in the
// log, and that the last one has ended.
class DiskWait {
public:
    explicit DiskWait(Services& services) : services_(services) {}
    ~DiskWait();
    DiskWait(const DiskWait&) = delete;
    // Before each time that it is waited.
    void waits(const std::string& missing);

private:
    Services& services_;
    Monotonic since_;
    bool told_ = false;
};

} // namespace skua::client
