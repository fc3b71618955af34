#include "raft/host/beats.h"

#include <xxhash.h>
#include <algorithm>
#include "core/wire/codec.h"

namespace skua::raft {

namespace {
constexpr std::size_t kRememberBeats = 16; // that one host has not answered yet
} // namespace

u64 hashOf(const std::vector<Led>& pairs) {
    const std::string bytes = wire::encode(pairs);
    return XXH3_64bits(bytes.data(), bytes.size());
}

Beat Beats::beat(ServerId to, std::vector<Led> led, Monotonic now) {
    Pair& pair = pairs_[to];
    Beat b;
    b.process = process_;
    b.sent = now;
    b.hash = hashOf(led);
    b.listed = pair.list;
    if (b.listed) b.led = led;
    pair.sent.emplace_back(now, std::move(led));
    if (pair.sent.size() > kRememberBeats) pair.sent.pop_front();
    return b;
}

std::vector<Beats::Followed> Beats::heard(ServerId from, const Heard& answer, Monotonic now) {
    auto at = pairs_.find(from);
    if (answer.process != process_ || at == pairs_.end()) return {};
    Pair& pair = at->second;
    auto sent = std::find_if(pair.sent.begin(), pair.sent.end(), [&](const auto& s) { return s.first == answer.sent; });
    if (sent == pair.sent.end()) return {};
    const std::vector<Led> led = std::move(sent->second);
    pair.sent.erase(pair.sent.begin(), sent + 1);
    if (!answer.same) {
        pair.list = true;
        next(now); // at once
        return {};
    }
    pair.list = !answer.differ.empty();
    std::vector<Followed> all;
    for (const Led& l : led)
        all.push_back({l, std::find(answer.differ.begin(), answer.differ.end(), l.group) == answer.differ.end()});
    return all;
}

} // namespace skua::raft
