// AnswerCache: what shards have answered about snapshots. It needs no expiry, and drops what was used longest ago. Pure.
//
// Only the places of blocks change in a snapshot, when they are repaired or moved. So answers with spans name their content.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <unordered_map>
#include "core/base/result.h"

namespace skua::client {

class AnswerCache {
public:
    void setBudget(u64 bytes) { budget_ = bytes; }
    // Null: it is not here. The pointer is valid until the next call.
    const Result<std::string>* find(const std::string& question);
    void put(std::string question, Result<std::string> answer, ContentId spans_of);
    void forget(ContentId spans_of);

private:
    struct Entry;
    using Entries = std::list<Entry>;
    using ByContent = std::multimap<ContentId, Entries::iterator>;
    struct Entry {
        std::string question;
        Result<std::string> answer;
        std::optional<ByContent::iterator> of_content;
        u64 bytes() const;
    };
    void drop(Entries::iterator entry);

    Entries entries_; // The last one was used last.
    std::unordered_map<std::string_view, Entries::iterator> byQuestion_;
    ByContent byContent_;
    u64 budget_ = 0, bytes_ = 0;
};

} // namespace skua::client
