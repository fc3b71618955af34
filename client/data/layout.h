// Layout: the spans and patches of a content that a reader has heard of. Pure.
//
// Where it knows a span, it knows the patches over it from the same reply. A fold moves bytes from patches to spans, so
// parts of two replies must never be combined for the same byte. Memory is bounded: it may forget everything when it takes more.
#pragma once

#include <map>
#include <vector>
#include "client/data/ranges.h"
#include "core/data/rows.h"

namespace skua::client {

class Layout {
public:
    void take(std::vector<SpanRecord> spans, std::vector<Patch> patches);
    // Patches that this client has just committed. They hide what is known there.
    void add(const std::vector<Patch>& patches);
    // Null: not known, or its shape makes no sense.
    const SpanRecord* spanAt(u64 offset) const;
    // The patch that has this byte, or else the next one; null: none is known.
    const Patch* patchFrom(u64 offset) const;
    std::vector<Patch> patchesIn(u64 from, u64 to) const;
    // `offset` is in `span`.
    Run runAt(const SpanRecord& span, u64 offset) const;

private:
    std::map<u64, SpanRecord> spans_; // by offset
    std::map<u64, Patch> patches_;
    u64 patchBytes_ = 0; // taken since it last forgot everything
};

} // namespace skua::client
