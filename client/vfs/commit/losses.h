// Losses: files that were not committed, although no program got an error. `skua umount` and `skua status` name them.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <string>
#include <utility>
#include <vector>
#include "core/base/types.h"

namespace skua::vfs {

class Losses {
public:
    void add(const std::string& path) {
        if (std::exchange(last_, path) == path || std::ranges::count(named_, path) > 0) return;
        files_++;
        if (named_.size() < kNamed) named_.push_back(path);
    }
    // "3 files were not committed: /a, /b, /c" on one line; empty if there are none.
    std::string sentence() const {
        if (files_ == 0) return "";
        std::string text =
            fmt::format("{} {} not committed: {}", files_, files_ == 1 ? "file was" : "files were", fmt::join(named_, ", "));
        if (files_ > named_.size()) text += fmt::format(" and {} more", files_ - named_.size());
        std::ranges::replace_if(text, [](char c) { return static_cast<u8>(c) < ' '; }, '?');
        return text;
    }

private:
    static constexpr std::size_t kNamed = 5;
    u64 files_ = 0;
    std::vector<std::string> named_;
    std::string last_;
};

} // namespace skua::vfs
