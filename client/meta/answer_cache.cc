#include "client/meta/answer_cache.h"

namespace skua::client {

u64 AnswerCache::Entry::bytes() const {
    constexpr u64 kOfLinks = 160;
    return sizeof(Entry) + kOfLinks + question.size() + (answer ? answer->size() : answer.error().detail.size());
}

const Result<std::string>* AnswerCache::find(const std::string& question) {
    const auto found = byQuestion_.find(question);
    if (found == byQuestion_.end()) return nullptr;
    entries_.splice(entries_.end(), entries_, found->second);
    return &found->second->answer;
}

void AnswerCache::put(std::string question, Result<std::string> answer, ContentId spans_of) {
    if (budget_ == 0 || byQuestion_.contains(question)) return;
    const auto entry = entries_.insert(entries_.end(), {std::move(question), std::move(answer), {}});
    byQuestion_.emplace(entry->question, entry);
    if (!spans_of.none()) entry->of_content = byContent_.emplace(spans_of, entry);
    bytes_ += entry->bytes();
    while (bytes_ > budget_) drop(entries_.begin());
}

void AnswerCache::forget(ContentId spans_of) {
    for (auto at = byContent_.find(spans_of); at != byContent_.end(); at = byContent_.find(spans_of)) drop(at->second);
}

void AnswerCache::drop(Entries::iterator entry) {
    bytes_ -= entry->bytes();
    if (entry->of_content) byContent_.erase(*entry->of_content);
    byQuestion_.erase(entry->question);
    entries_.erase(entry);
}

} // namespace skua::client
