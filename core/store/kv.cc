#include "core/store/kv.h"

#include <utility>
#include "core/wire/key.h"

namespace skua::store {

static std::string join(std::string_view prefix, std::string_view key) {
    std::string whole(prefix);
    whole += key;
    return whole;
}

Reader::Reader(std::string prefix) : prefix_(std::move(prefix)), end_(wire::afterPrefix(prefix_)) {}

std::optional<std::string> Reader::get(std::string_view key) const {
    std::string room;
    const auto value = find(join(prefix_, key), room);
    if (!value) return std::nullopt;
    return std::string(*value);
}

void Reader::scan(std::string_view from, std::string_view to, const Visit& visit) const {
    if (prefix_.empty()) return walk(from, to, visit);
    const std::string start = join(prefix_, from), end = to.empty() ? end_ : join(prefix_, to);
    walk(start, end, [&](std::string_view key, std::string_view value) { return visit(key.substr(prefix_.size()), value); });
}

bool Kv::endCachedOnly() {
    cachedOnly_ = false;
    if (missed_) forgive();
    return std::exchange(missed_, false);
}

Prefixed::Prefixed(const Reader& base, std::string_view prefix) : Reader(join(base.prefix(), prefix)), base_(base) {}

Transaction::Transaction(const Reader& base) : Reader(std::string(base.prefix())), base_(base) {}

std::optional<std::string_view> Transaction::find(std::string_view whole, std::string& room) const {
    if (const auto mine = writes_.find(whole)) return mine->value;
    return base_.find(whole, room);
}

void Transaction::walk(std::string_view from, std::string_view to, const Visit& visit) const {
    walkOver(base_, writes_, from, to, visit);
}

void Transaction::put(std::string_view key, std::string_view value) { writes_.put(join(prefix(), key), value); }
void Transaction::erase(std::string_view key) { writes_.erase(join(prefix(), key)); }

void walkOver(const Reader& base, const Batch& writes, std::string_view from, std::string_view to, const Visit& visit) {
    const std::vector<RowView> rows = writes.within(from, to);
    auto mine = rows.begin();
    bool go_on = true;
    auto visitMine = [&] {
        if (mine->value) go_on = visit(mine->key, *mine->value);
        ++mine;
    };
    base.walk(from, to, [&](std::string_view key, std::string_view value) {
        while (go_on && mine != rows.end() && mine->key < key) visitMine();
        if (!go_on) return false;
        if (mine != rows.end() && mine->key == key) visitMine();
        else go_on = visit(key, value);
        return go_on;
    });
    while (go_on && mine != rows.end()) visitMine();
}

} // namespace skua::store
