// FileReader: the bytes of one content, as it was opened (docs/internals/architecture.md, "How a file is read").
//
//   CO_TRY(auto reply, co_await client.metadata.contents.open(inode));
//   FileReader reader(client, std::move(reply));
//   CO_TRY(u64 n, co_await reader.read(offset, into));         short only at the end of the file
//
// Every page is checked against its sum: wrong bytes never come back, but are decoded around, reported to
// the shard, and, if too few blocks are left, answered Corrupt. A service that is known to be down is not
// asked; one that is silent is decoded around after at most 0.7 s and then left alone for a while.
// A sequential reader gets four times as much read-ahead as it has read: up to 16 MiB, or as much as keeps all disks busy
// (Transfers::window) if the client's budget allows. Read-ahead that is dropped sends no further requests. Stale: the content was
// edited and spans not yet known are gone; open again. Several reads may be under way at once; none when
// it is destroyed. Where too many disks are away it fails with Io after ClientOptions::patience; with `hard` only when
// they are lost (the map says so), or when `gone` says that nobody wants the bytes any more (Unavailable).
//
// Patches do not make a reader stale. In parts of the file that it has not heard of yet, it may see later ones.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <span>
#include "client/client.h"
#include "client/data/layout.h"
#include "client/data/row.h"

namespace skua::client {

class FileReader {
public:
    FileReader(Client& client, shard::Open::Reply opened);
    FileReader(const FileReader&) = delete;

    const Attributes& attributes() const { return attributes_; }
    u64 size() const { return attributes_.size; }
    ContentId content() const { return attributes_.content; }
    Generation generation() const { return attributes_.generation; }

    Task<Result<u64>> read(u64 offset, std::span<u8> into);
    // The same without copying: slices of checked buffers, in order; together `length`, or up to the end.
    using Gone = std::function<bool()>;
    Task<Result<std::vector<Buffer>>> pieces(u64 offset, u64 length, const Gone* gone = nullptr);

    // The next byte at or behind `offset` that is data / in a hole; NoAttribute (ENXIO): none.
    Task<Result<u64>> seekData(u64 offset);
    Task<Result<u64>> seekHole(u64 offset, u64 most = kMaxFileSize); // looks no further than `most`
    Task<Result<Run>> runAt(u64 offset);                             // within the file
    const Layout& layout() const { return layout_; }
    // The span that has this byte; Stale as above. Valid until the next await.
    Task<Result<const SpanRecord*>> spanAt(u64 offset);
    const std::optional<Bytes>& inlineBytes() const { return inline_; }
    // Goes on to the next generation, which these patches have made. No read may be under way. False: open the file again.
    bool follow(const Attributes& now, const std::vector<Patch>& patches);
    // Lets go of what was read ahead and not yet asked for: for files that are open and idle.
    void release() { chunks_.clear(); }
    void setReadAhead(u64 bytes) { readAheadMost_ = bytes; } // 0: none
    // For a caller that looks at few places far apart: asks the shard for so many spans at a time, and about as many patches.
    void setSpansAtOnce(u32 spans) { spansAtOnce_ = spans; }
    // It never sees later patches, and is Stale instead. This needs Feature::kObjects.
    void setExact() { exact_ = true; }

private:
    struct Chunk; // some stripes of one span, being read or read
    Task<Result<std::vector<Buffer>>> some(u64 offset, u64 length, u64 ahead_to, const Gone* gone);
    Task<Result<>> loadSpans(u64 from, bool again);
    std::shared_ptr<Chunk> knownChunk(const SpanRecord& span, u64 offset) const;
    std::shared_ptr<Chunk> chunkAt(const SpanRecord& span, u64 offset);
    void chooseBlocks(Chunk& chunk);
    void startChunk(std::shared_ptr<Chunk> chunk, Monotonic until);
    static Task<> runChunk(std::shared_ptr<Chunk> chunk);
    void readAhead(u64 from, u64 to);

    Client& client_;
    Attributes attributes_;
    std::optional<Bytes> inline_;
    Buffer inlineBuffer_;
    Layout layout_;
    u64 loadedUntil_ = 0; // by the last request for spans
    ReadKey key_{};
    std::list<std::shared_ptr<Chunk>> chunks_;
    u64 next_ = 0; // where a sequential reader goes on
    u64 readAheadMost_ = ~0ull;
    std::optional<u32> spansAtOnce_;
    bool exact_ = false;
    u32 streak_ = 0;      // sequential reads in a row
    u64 streakBytes_ = 0; // of those, and of the read before them
    // The blocks that were chosen for the last chunk. The next chunks of the same stretch use them, too.
    struct Chosen {
        u64 next = 0; // where such a chunk begins
        u64 want = 0, blocks = 0;
    };
    Chosen chosen_;
};

} // namespace skua::client
