#include "fuse/waiting.h"

#include <unistd.h>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <fstream>
#include "core/base/log.h"

namespace skua::fuse {

namespace {
std::string nameOf(GroupId group) {
    return kindOf(group) == GroupKind::kShard ? "shard " + std::to_string(numberOf(group)) : "the coordinator";
}

void replace(const std::string& file, const std::string& text) {
    const std::string fresh = file + ".new";
    std::ofstream out(fresh);
    out << text;
    out.close(); // says of a full disk what `<<` may not
    if (out && ::rename(fresh.c_str(), file.c_str()) == 0) return;
    log::warn("not written file={} error={}", file, std::strerror(errno));
    ::unlink(fresh.c_str());
}
} // namespace

void leaveWord(const std::string& file, const std::string& text) {
    if (file.empty()) return;
    if (text.empty()) ::unlink(file.c_str());
    else replace(file, text);
}

void leaveMark(const std::string& file) {
    if (!file.empty()) replace(file, "");
}

void Waiting::set(const std::string& kind, const std::string& which) {
    if (which.empty()) {
        kinds_.erase(kind);
    } else {
        Kind& k = kinds_.try_emplace(kind, Kind{std::time(nullptr), {}}).first->second;
        k.which = which;
        anybody_ = true;
    }
    write();
}

void Waiting::anybody(bool there) {
    if (there == anybody_) return;
    anybody_ = there;
    write();
}

void Waiting::write() const {
    std::string text;
    for (const auto& [name, k] : kinds_)
        if (anybody_) text += std::to_string(k.since) + " " + name + ": " + k.which + "\n";
    leaveWord(file_, text);
}

std::vector<std::string> Waiting::sentences() const {
    std::vector<std::string> all;
    for (const auto& [name, k] : kinds_)
        if (anybody_)
            all.push_back("Programs have been waiting for " + name + " for " + std::to_string(std::time(nullptr) - k.since) +
                          " s: " + k.which + ".");
    return all;
}

void Waiting::space(bool waits) {
    if (waits != kinds_.contains("space")) set("space", waits ? "the disks are full, and past versions may be purged early" : "");
}

void Waiting::group(GroupId group, bool waits) {
    const bool before = !groups_.empty();
    if (waits) groups_.insert(group);
    else groups_.erase(group);
    if (waits && !before) log::warn("waiting for metadata servers group=\"{}\"; who waits can be interrupted", nameOf(group));
    if (before && groups_.empty()) log::info("nobody waits for metadata servers any more");
    std::string which;
    for (const GroupId g : groups_) which += (which.empty() ? "" : ", ") + nameOf(g);
    set("metadata servers", which);
}

} // namespace skua::fuse
