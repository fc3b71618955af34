// Stream: a whole content on its way to the block services while its file is still being written.
//
//   overlay   |xxxxxxxxxxxxxxxxxxxxxxxxxxxxxx|      what the program wrote, in order
//   parts     | sent | sent | being filled |        one span each, on a fixed grid of the policy's span size
//
// Bytes that follow each other from the beginning are sent as they come (feed()); they stay in the overlay.
// Who changes bytes that were sent says touched(): that span is void, and finish() writes it anew under new
// block ids. finish() writes what is missing too, holes as holes, and stages what is too long for one commit.
// Bytes of spans that are with the services may be evicted from memory (evict()); they are read back if need be.
// A content that was staged, or whose commit failed, is not used again: begin anew with another id. So it is when the
// reservation has ended (lapsed()); what an earlier stream sent is then read back and sent anew, a day later at the latest.
#pragma once

#include <memory>
#include <vector>
#include "client/data/reader.h"
#include "client/data/writer.h"
#include "client/vfs/commit/overlay.h"

namespace skua::vfs {

// The bytes of these pieces. Where the overlay has nothing, they are those of `base` below `kept`, and zeros from there on.
// `base` and `gone` outlive the call.
Task<Result<std::vector<Buffer>>> readPieces(std::vector<Overlay::Piece> pieces, client::FileReader* base = nullptr, u64 kept = 0,
                                             const client::FileReader::Gone* gone = nullptr);

class Stream final : client::SpanSource {
public:
    // The overlay outlives it. `policy` is resolved.
    Stream(client::Client& client, Overlay& overlay, Policy policy, client::NewId id);
    ~Stream() override;
    Stream(const Stream&) = delete;

    const client::NewId& id() const { return id_; }
    ContentId content() const { return id_.content(); }
    const Policy& policy() const { return policy_; }

    // Sends what is there. At most one at a time (feeding()); ends when there is too little left to send.
    Task<> feed();
    bool feeding() const { return feeding_; }
    // For good: nobody wants what is not with the services yet. feed() ends soon.
    void stop();
    // Makes feed() look for spans on disks that are draining or dead, and write them elsewhere: drain and repair see only
    // committed blocks. True: feed() must be started for that.
    bool checkDisks();
    // Bytes that feed() could send.
    u64 waiting() const;
    // Set (as a pulse) whenever feed() got on or ended.
    Event& progress() { return progress_; }

    // Bytes of [from, to) are others now.
    void touched(u64 from, u64 to);

    // The content as the overlay has it, 0..size. feed() is ended first; nobody may write meanwhile.
    Task<Result<shard::NewContent>> finish(u64 size);
    // Some of what was sent is not in it: it was changed since, or failed at first.
    bool anyInVain() const;

    // Evicts about so many bytes that are sent, the oldest first. May need to ask for the read key once.
    Task<> evict(u64 bytes);
    // How many those would be.
    u64 durable() const;
    // What it sends can never be committed: the shard heard nothing of us for an hour.
    bool lapsed() const { return id_.from->gone; }
    // Some of what it sends is read back from where an earlier stream sent it. evict() forgets that place.
    bool copies() const { return copies_; }
    // Nothing was changed that was sent: the program writes from the beginning to the end.
    bool sequential() const { return sequential_; }

private:
    class Sent;
    struct Part {
        client::NewSpanPtr span; // null: skipped
        u64 filled = 0;
        bool bad() const { return !span || span->failed(); }
        bool ready() const { return span && span->made; }
    };
    Task<Result<client::Run>> runAt(u64 offset) override;
    Task<Result<std::vector<Buffer>>> read(u64 from, u64 to) override { return readPieces(overlay_.pieces(from, to)); }
    Task<> fill(u64 index, u64 bytes);
    Task<> moveNext();
    bool shouldMove(const SpanRecord& span);
    Task<> abandon(SpanRecord span);
    Task<> completeBegun(u64 size);
    Task<Result<>> stage(std::vector<shard::SpanWithProofs>& spans);

    client::Client& client_;
    Overlay& overlay_;
    const Policy policy_;
    const client::NewId id_;
    const u64 span_; // bytes of a full one
    client::SpanQueue queue_;
    std::vector<Part> parts_;
    u64 sent_ = 0, kept_ = 0; // kept_: the first part that may still be in memory
    bool feeding_ = false, stopping_ = false, sequential_ = true, keyRefused_ = false, copies_ = false;
    std::optional<u64> toCheck_; // the next part whose disks feed() looks at
    std::shared_ptr<Sent> sentSource_;
    Event progress_;
};

} // namespace skua::vfs
