// PathWalk: the rules by which a path is resolved, for both path interfaces (files.h and paths.h). Pure.
//
//   for (auto name = walk.next(); name; name = walk.next()) {
//       ... look `*name` up in walk.here() ...
//       ... if walk.follows() its mode, walk.expand() its target; otherwise walk.enter() it ...
//   }
//
// `Step` is what the caller remembers of each inode on the way. `..` goes back along the way that was walked, so "/link/.." is
// the parent of the link's target.
#pragma once

#include <sys/stat.h>
#include "client/vfs/paths/path.h"
#include "client/vfs/paths/path_error.h"

namespace skua::client {

template <class Step>
class PathWalk {
public:
    // `names` is the result of splitPath(path). With `directory`, the last name must be one.
    PathWalk(Step root, std::string path, const std::vector<std::string>& names, Follow follow, bool directory)
        : path_(std::move(path)),
          way_{std::move(root)},
          left_(names.rbegin(), names.rend()),
          follow_(follow),
          directory_(directory) {}

    // The next name to look up. None: the path ends at here().
    std::optional<std::string> next() {
        for (; !left_.empty() && left_.back() == ".."; left_.pop_back())
            if (way_.size() > 1) way_.pop_back();
        if (left_.empty()) return std::nullopt;
        std::string name = std::move(left_.back());
        left_.pop_back();
        return name;
    }
    void repeat(std::string name) { left_.push_back(std::move(name)); }
    bool atLastName() const { return left_.empty(); }
    const std::vector<Step>& way() const { return way_; } // It begins with the root.
    const Step& here() const { return way_.back(); }

    // Whether the name, whose inode has this mode, is a symlink that must be expanded. Invalid: there have been too many.
    Result<bool> follows(u32 mode) {
        if (!S_ISLNK(mode) || (atLastName() && follow_ == Follow::kNotLast)) return false;
        if (++links_ > kMostLinks) return pathError(Code::Invalid, path_ + ": more than 40 symlinks (a loop?)");
        return true;
    }
    Result<> expand(const std::string& target) {
        const auto names = splitPath(target);
        if (!names) return withPath(names.error(), path_);
        if (names->size() + left_.size() > kMaxPath) return Error(Code::NameTooLong, path_);
        if (target.starts_with('/')) way_.resize(1);
        left_.insert(left_.end(), names->rbegin(), names->rend());
        return Ok{};
    }
    // Returns false if the path needs a directory here, and the inode is not one.
    bool enter(Step step, u32 mode) {
        way_.push_back(std::move(step));
        return S_ISDIR(mode) || (atLastName() && !directory_);
    }

private:
    static constexpr int kMostLinks = 40;

    const std::string path_; // for errors
    std::vector<Step> way_;
    std::vector<std::string> left_; // in reverse order
    const Follow follow_;
    const bool directory_;
    int links_ = 0;
};

} // namespace skua::client
