// Backlog files for simulated servers. They fill up, and fail to read.
#pragma once

#include "raft/consensus/backlog.h"

namespace skua::raft {

class BacklogInMemory final : public BacklogFile {
public:
    // Each file takes `most_bytes`, and answers `good_reads` times.
    static MakeBacklogFile maker(u64 most_bytes, u64 good_reads = ~0ull) {
        return [=] { return std::make_unique<BacklogInMemory>(most_bytes, good_reads); };
    }
    BacklogInMemory(u64 most_bytes, u64 good_reads) : room_(most_bytes), reads_(good_reads) {}

    bool append(std::string_view part) override {
        if (part.size() > room_) return false;
        room_ -= part.size();
        parts_.emplace_back(part);
        return true;
    }
    std::optional<std::string> read(std::size_t part) override {
        if (reads_-- == 0) return std::nullopt;
        return parts_.at(part);
    }

private:
    u64 room_, reads_;
    std::vector<std::string> parts_;
};

} // namespace skua::raft
