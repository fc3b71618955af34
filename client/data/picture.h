// Picture: a file as it will be after an edit or a fold: ranges of its present content, of zeros, and of new bytes.
#pragma once

#include <map>
#include "client/data/reader.h"
#include "client/data/span_writer.h"

namespace skua::client {

class Picture final : public SpanSource {
public:
    // The first `kept` bytes are those of the present content, and the rest are zeros.
    Picture(u64 size, u64 kept);
    void zero(u64 from, u64 to) { paint(from, {to, false, {}}); }
    void put(u64 offset, const Buffer& bytes) { paint(offset, {offset + bytes.size(), false, bytes}); }
    // Needed only to read what is kept. It outlives the picture.
    void setBase(FileReader& base) { base_ = &base; }

    u64 size() const { return size_; }
    Ranges changed() const;
    // The change as patches over a file of that size. None: it is too large, shortens the file, or punches a hole.
    std::vector<Patch> patches(u64 base_size) const;

    Task<Result<Run>> runAt(u64 offset) override;
    Task<Result<std::vector<Buffer>>> read(u64 from, u64 to) override;
    // Writes these ranges as spans, and returns their records in order.
    Task<Result<std::vector<shard::SpanWithProofs>>> write(SpanQueue& queue, const Ranges& ranges);

private:
    struct Paint {
        u64 end = 0;
        bool kept = false;
        Buffer bytes; // empty: zeros, unless it is kept
    };
    void paint(u64 from, Paint with);
    void cutAt(u64 at);

    std::map<u64, Paint> ranges_; // by beginning; without gaps, 0..size
    u64 size_;
    FileReader* base_ = nullptr;
};

} // namespace skua::client
