// Service: the requests of messages.h, for all disks of this process.
//
// Each request is one file in ops/: an overload of handle(), a coroutine that asks the disk's
// Store. What arrives is bounded: kMaxHeldRequests, and kMaxHeldBytes of payloads, over all connections. Each disk has an equal
// share; beyond it the answer is Busy. The requests for a disk that stalls get Unavailable, also those that wait already: a
// connection with too many unanswered requests is not read, and it carries the requests for the other disks too.
// Everything runs on the ring's thread.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>
#include "blocks/messages.h"
#include "blocks/store/disk.h"
#include "blocks/store/store.h"
#include "blocks/work/adopter.h"
#include "blocks/work/background.h"
#include "core/cluster/registry_messages.h"
#include "core/net/security/gate.h"
#include "core/net/server.h"

namespace skua::blocks {

inline constexpr u64 kMaxHeldBytes = 256u << 20; // payloads of requests that are being worked on
inline constexpr u32 kMaxHeldRequests = 16'384;
inline constexpr u32 kMaxRebuilds = 16, kMaxRebuildsOfDisk = 4; // the first: that hold a piece of every source

// One disk of this process.
struct Served {
    Served(Disk d, Clock& clock) : disk(std::move(d)), background(clock) {}
    Disk disk;
    std::unique_ptr<Store> store;
    registry::DiskState state{}; // as the registry has it
    bool fenced = false;         // the disk appeared elsewhere since: no writes
    std::string disk_class;      // as it was registered
    bool registered = false;
    // The shards are being asked about every block again (Unsettled::unsettleAll), for this incarnation.
    bool unsettling = false;
    Incarnation unsettled;
    std::string refused;   // why the registry does not take it; empty: it did not say so
    Monotonic register_at; // again
    u64 held_bytes = 0;    // payloads of its requests
    struct Unanswered {
        net::Reply* reply;
        std::optional<Access> needs; // none: it is answered from memory
    };
    std::list<Unanswered> unanswered;
    TaskGroup requests;
    bool changing = false;                            // its FORMAT is being written
    Result<net::KeyList> found_keys = net::KeyList{}; // from load() to add()
    net::KeyVersion keys_version;                     // of its copy of the list (work/key_copies.h)
    bool writing_keys = false;                        // that copy
    Background background;
    Adopter adopter;
    Semaphore rebuilds{kMaxRebuildsOfDisk}; // so that a disk that hangs does not hold up the others
    bool takesBlocks() const {
        return !fenced && refused.empty() && state == registry::DiskState::kUp && !store->health().readOnly() &&
               store->health().present() && !store->health().stalls(Access::kWrite);
    }
};

class Service final : public net::Handler {
public:
    // `key_file` is where `keys` come from; it may be empty.
    Service(Ring& ring, const net::Keys& keys, std::string key_file = {});
    ~Service();

    // Reads the index. It blocks, and may run on any thread. `options`' capacity and segment are the disk's.
    Result<std::unique_ptr<Served>> load(Disk disk, StoreOptions options);
    // The disk is served from now on, and stays in disks() until the end.
    void add(std::unique_ptr<Served> disk);
    // Called after each add().
    void onAdded(std::function<void()> told) { onAdded_ = std::move(told); }
    // Writes the disk's FORMAT on a thread of that disk; info() changes when it is durable. `disk.changing` must be false.
    Task<Result<>> changeFormat(Served& disk, DiskFormat format);
    // For RebuildBlock, which reads from other services. Outlives this.
    void setTransport(net::Transport& transport) { transport_ = &transport; }
    // For GetPaces: the meter of the server that receives the requests. Outlives this.
    void setLink(const PaceMeter& link) { link_ = &link; }
    // For CheckParity, which needs the shards. It returns the number of wrong blocks.
    using ParityChecker = std::function<Task<Result<u32>>(ContentId, SpanRecord)>;
    void setParityChecker(ParityChecker checker) { checkParity_ = std::move(checker); }
    Task<> stop(); // after the server's
    // Instead of stop(), for a process that ends right afterwards. It closes and unlocks the disks, and gives up on those that
    // take longer than the limit: the kernel keeps a process and its locks until its last thread has returned from a disk that
    // hangs.
    Task<> leave(u64 limit_ns);

    void request(const net::Peer& peer, net::Reply reply, net::Message&& message) override;

    const std::vector<std::unique_ptr<Served>>& disks() const { return disks_; }
    net::Gate& gate() { return gate_; }
    Result<Served*> diskOf(BlockServiceId service) const;
    DiskInfo infoOf(const Served& disk) const;

    // --- for ops/ -----------------------------------------------------------------------------------
    struct Call {
        net::Peer peer;
        Buffer in, out; // payloads
        const net::Reply* reply = nullptr;
    };
    Task<Result<OpenBlock::Reply>> handle(OpenBlock request, Call& call);
    Task<Result<Piece::Reply>> handle(Piece request, Call& call);
    Task<Result<FinishBlock::Reply>> handle(FinishBlock request, Call& call);
    Task<Result<WriteBlock::Reply>> handle(WriteBlock request, Call& call);
    Task<Result<DropBlock::Reply>> handle(DropBlock request, Call& call);
    Task<Result<ReadBlock::Reply>> handle(ReadBlock request, Call& call);
    Task<Result<HaveBlocks::Reply>> handle(HaveBlocks request, Call& call);
    Task<Result<Info::Reply>> handle(Info request, Call& call);
    Task<Result<ListBlocks::Reply>> handle(ListBlocks request, Call& call);
    Task<Result<RebuildBlock::Reply>> handle(RebuildBlock request, Call& call);
    Task<Result<Troubles::Reply>> handle(Troubles request, Call& call);
    Task<Result<VerifyBlocks::Reply>> handle(VerifyBlocks request, Call& call);
    Task<Result<GetPaces::Reply>> handle(GetPaces request, Call& call);
    Task<Result<CheckParity::Reply>> handle(CheckParity request, Call& call);
    Result<Served*> forWriting(BlockServiceId service, Incarnation incarnation) const;
    Task<Result<Receipt>> receiptOf(const Served& disk, BlockId id, Stored stored, bool with_fingerprint) const;
    const MacKey& readKeyKey() const { return keys_.readKeyKey(); }
    net::Transport* transport() const { return transport_; }
    Semaphore& rebuilds() { return rebuilds_; }
    bool stopping() const { return stopping_; }
    Task<Result<Receipt>> rebuildHere(RebuildBlock request, u64 owner); // ops/rebuild_block.cc
    // Something that `skua status` shows until it is set to an empty text. `what` tells them apart.
    void setTrouble(const std::string& what, std::string text);
    std::vector<std::string> troubles() const;

private:
    template <class R>
    Task<> serve(Served* disk, R request, net::Peer peer, Buffer payload, net::Reply reply);
    static Task<> stopDisk(Served& disk);
    Task<> closeDisk(Served& disk);

    Ring& ring_;
    const net::Keys keys_;
    net::Gate gate_;
    net::Transport* transport_ = nullptr;
    const PaceMeter* link_ = nullptr;
    Semaphore rebuilds_{kMaxRebuilds};
    std::vector<std::unique_ptr<Served>> disks_;
    std::map<std::string, std::string> troubles_;
    std::function<void()> onAdded_;
    ParityChecker checkParity_;
    std::vector<const Served*> closing_;
    Event closed_;
    bool stopping_ = false;
    TaskGroup tasks_;
};

// Payload and sums agree, and the sums are of whole pages.
bool wholePages(const Buffer& payload, const std::vector<u64>& sums);

} // namespace skua::blocks
