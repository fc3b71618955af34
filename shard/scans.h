// The usual scans of a table (core/store/table.h). `prefix` is as in Table::scan(). Each reads no further than it must, and
// what returns rows has ended its scan, so the caller may change them.
#pragma once

#include <optional>
#include <utility>
#include <vector>
#include "core/store/table.h"

namespace skua::shard {

inline constexpr std::size_t kAllRows = ~std::size_t{0};

template <class Table>
using Rows = std::vector<std::pair<typename Table::Key, typename Table::Row>>;

template <class Table>
struct ScanBounds {
    std::optional<typename Table::Key> from{};
    std::size_t most = kAllRows; // at least 1
};

template <class Table>
void forEachRow(const store::Reader& rows, const auto& prefix, const auto& visit) {
    Table::scan(rows, prefix, [&](const auto& key, const auto& row) {
        visit(key, row);
        return true;
    });
}

template <class Table>
bool anyRow(const store::Reader& rows, const auto& prefix, const auto& matches) {
    bool found = false;
    Table::scan(rows, prefix, [&](const auto& key, const auto& row) {
        found = matches(key, row);
        return !found;
    });
    return found;
}

template <class Table>
bool anyRow(const store::Reader& rows, const auto& prefix) {
    return anyRow<Table>(rows, prefix, [](const auto&, const auto&) { return true; });
}

template <class Table>
std::optional<typename Table::Key> firstKeyIn(const store::Reader& rows, const auto& prefix,
                                              std::optional<typename Table::Key> from = {}) {
    std::optional<typename Table::Key> found;
    const auto take = [&](const auto& key, const auto&) {
        found = key;
        return false;
    };
    Table::scan(rows, prefix, take, std::move(from));
    return found;
}

// It ends before the first key for which `within` is false.
template <class Table>
Rows<Table> collectRowsWhile(const store::Reader& rows, const auto& prefix, const auto& within,
                             const ScanBounds<Table>& bounds = {}) {
    Rows<Table> found;
    const auto take = [&](const auto& key, const auto& row) {
        if (!within(key)) return false;
        found.emplace_back(key, row);
        return found.size() < bounds.most;
    };
    Table::scan(rows, prefix, take, bounds.from);
    return found;
}

template <class Table>
Rows<Table> collectRows(const store::Reader& rows, const auto& prefix, const ScanBounds<Table>& bounds = {}) {
    return collectRowsWhile<Table>(rows, prefix, [](const auto&) { return true; }, bounds);
}

template <class Table>
struct Page {
    std::optional<typename Table::Key> from{}, after{}; // at most one of them
    std::size_t most = 0;
};

// True: more rows follow.
template <class Table>
bool visitPage(const store::Reader& rows, const auto& prefix, const Page<Table>& page, const auto& visit) {
    std::size_t seen = 0;
    const auto take = [&](const auto& key, const auto& row) {
        if (page.after && key == *page.after) return true;
        if (seen++ == page.most) return false;
        visit(key, row);
        return true;
    };
    Table::scan(rows, prefix, take, page.after ? page.after : page.from);
    return seen > page.most;
}

// Erases the first rows, and returns their number.
template <class Table>
std::size_t eraseRows(store::Transaction& rows, const auto& prefix, std::size_t most = kAllRows) {
    const Rows<Table> gone = collectRows<Table>(rows, prefix, {.most = most});
    for (const auto& [key, _] : gone) Table::erase(rows, key);
    return gone.size();
}

} // namespace skua::shard
