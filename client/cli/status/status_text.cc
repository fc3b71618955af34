#include "client/cli/status/status_text.h"

#include <fmt/format.h>
#include <algorithm>
#include <set>
#include "client/cli/command.h"
#include "client/local/local_cluster.h"

namespace skua::cli {

namespace {

using Json = nlohmann::json;
using admin::counted;
using admin::someOf;

std::string textOf(const Json& row, const char* key) { return row.value(key, std::string()); }

// Servers of one host are one machine: 12 processes of a local cluster are one.
u64 machines(const Json& facts) {
    std::set<std::string> hosts;
    for (const Json& s : facts["servers"])
        if (const std::string address = textOf(s, "address"); textOf(s, "role") != "mount")
            hosts.insert(address.substr(0, address.rfind(':')));
    return hosts.size();
}

// Empty if the cluster cannot tell.
std::string lastBackup(const Json& facts) {
    if (!facts.contains("backup") || facts["backup"].is_null()) return {};
    if (facts["backup"]["taken"].is_null()) return "no backup yet";
    const u64 age = facts["backup"]["age_seconds"].get<u64>() * kSecond;
    const auto [unit, name] = age >= 2 * kDay    ? std::pair(kDay, "day")
                              : age >= 2 * kHour ? std::pair(kHour, "hour")
                                                 : std::pair(kMinute, "minute");
    return age < kMinute ? "last backup just now" : "last backup " + counted(age / unit, name) + " ago";
}

std::string headline(const StatusReport& r) {
    const Json& f = r.facts;
    if (f["healthy"].get<bool>()) {
        std::string text = "healthy: " + counted(machines(f), "machine") + ", " + counted(f["disks"].size(), "disk");
        if (f.contains("space"))
            text += fmt::format(", {} of {} used", humanBytes(f["space"]["used"].get<u64>()),
                                humanBytes(f["space"]["capacity"].get<u64>()));
        // A local cluster is for trials, and is not reminded of backups.
        if (const std::string last = lastBackup(f); !last.empty() && !(r.local && f["backup"]["taken"].is_null()))
            text += ", " + last;
        return text + "\n";
    }
    const auto count = [](const Json& rows, auto&& good) { return std::count_if(rows.begin(), rows.end(), good); };
    const auto up = [](const Json& row) { return row["up"].get<bool>(); };
    const bool lost = f.contains("space") && f["space"]["unreadable_files"].get<u64>() > 0;
    return fmt::format("{}: {} of {} servers and {} of {} disks are up, {} of {} metadata groups have a leader\n",
                       !f["degraded"].get<bool>() ? "NOT HEALTHY"
                       : lost                     ? "degraded, some files cannot be read"
                                                  : "degraded, everything works",
                       count(f["servers"], up), f["servers"].size(), count(f["disks"], up), f["disks"].size(),
                       count(f["groups"], [](const Json& g) { return !textOf(g, "leader").empty(); }), f["groups"].size());
}

struct Problems {
    explicit Problems(const StatusReport& report) : r(report), f(report.facts) {
        for (const auto& one : r.ended) ended.insert(one.name);
        for (const Json& s : f["servers"])
            if (!s["up"].get<bool>()) away.insert(textOf(s, "name"));
    }

    // How to start the server, or to see why it does not answer.
    std::string repair(const std::string& name, const std::string& role) const {
        if (r.local) return fmt::format("`skua cluster logs {}` may say why, `skua cluster start {}` starts it", name, name);
        return fmt::format("on its machine, `journalctl -u skua-{}` says why and `systemctl restart skua-{}` starts it", role,
                           role);
    }
    std::string disksOf(const std::string& server) const {
        std::vector<std::string> ids;
        for (const Json& d : f["disks"])
            if (textOf(d, "server") == server) ids.push_back(std::to_string(d["id"].get<u64>()));
        if (ids.empty()) return {};
        return fmt::format(" (disk{} {})", ids.size() == 1 ? "" : "s", someOf(ids));
    }

    std::string servers() const {
        std::string text;
        for (const auto& one : r.ended) {
            if (local::wasLockedOut(one.last_line)) {
                text += fmt::format(
                    "process {0} has ended, because recover-group has locked it out; `skua admin replace-server {0}` starts it "
                    "with a copy of the others' data\n",
                    one.name);
                continue;
            }
            text += fmt::format("process {} has ended{}; `skua {}` starts it. The last line of its log: {}\n", one.name,
                                disksOf(one.name), one.point.empty() ? "cluster start " + one.name : "mount " + one.point,
                                one.last_line);
        }
        std::set<std::string> folder_lost; // then that is why it says it has little room
        for (const Json& t : f["troubles"])
            if (textOf(t, "text").starts_with("its folder")) folder_lost.insert(textOf(t, "server"));
        for (const Json& s : f["servers"]) {
            const std::string name = textOf(s, "name");
            if (ended.contains(name)) continue;
            if (away.contains(name))
                text += fmt::format("server {} at {} does not answer{}; {}\n", name, textOf(s, "address"), disksOf(name),
                                    repair(name, textOf(s, "role")));
            else if (s["low"].get<bool>() && !folder_lost.contains(name))
                text += fmt::format(
                    "server {}: its metadata disk is almost full, so it leads only groups that no other server can "
                    "lead; free space on that disk\n",
                    name);
        }
        for (const Json& t : f["troubles"])
            if (!isCause(t)) text += textOf(t, "server") + ": " + textOf(t, "text") + "\n";
        return text;
    }

    // What everything else that is wrong follows from.
    std::string cause() const {
        for (const Json& t : f["troubles"])
            if (isCause(t)) return textOf(t, "text") + "\n";
        return {};
    }
    static bool isCause(const Json& trouble) {
        return textOf(trouble, "text").find("admin rebuild-registry") != std::string::npos;
    }

    std::string disks() const {
        std::string text;
        for (const Json& d : f["disks"]) {
            const std::string server = textOf(d, "server"), state = textOf(d, "state");
            const std::string disk = fmt::format("disk {} of {}", d["id"].get<u64>(), server);
            const std::string set_up = fmt::format("`skua admin set-up --disk {}`", d["id"].get<u64>());
            const bool silent = d["silent"].get<bool>();
            const std::string folder =
                d.contains("folder") ? fmt::format(" (its folder is {})", shownName(textOf(d, "folder"))) : "";
            if (d["full"].get<bool>())
                text +=
                    disk +
                    " is full; new blocks go to other disks. Add disks, or remove files and `skua purge -r` their directory\n";
            else if (d["up"].get<bool>()) continue;
            else if (silent && state == "up") {
                if (!away.contains(server) && !ended.contains(server))
                    text +=
                        fmt::format("{} does not answer, though its server does; the server's log says why{}\n", disk, folder);
            } else if (silent) text += fmt::format("{} is {} and does not answer{}\n", disk, state, folder);
            else if (state == "dead")
                text += fmt::format("{} is marked dead by an administrator, but responding; {} uses it again\n", disk, set_up);
            else if (state == "read-only")
                text += fmt::format("{} is read-only and takes no new blocks; {} ends that\n", disk, set_up);
            else if (const Json written = d.value("being_written", Json(false)); written == true)
                text += disk +
                        " is draining, and waits for a file that is still being written; if its writer was killed, that takes up "
                        "to an hour\n";
            else if (d.value("drained", false))
                text += fmt::format("{} is drained{}; `skua admin remove {}`, then take it out\n", disk,
                                    written.is_null() ? ", unless a file is still being written to it" : ": no file needs it",
                                    d["id"].get<u64>());
            else text += fmt::format("{} is {}\n", disk, state);
        }
        return text;
    }

    // A server that is away is missing in many groups: groups with the same problem share a line.
    std::string groups() const {
        std::vector<std::pair<std::string, std::vector<std::string>>> found;
        const auto add = [&](const std::string& problem, const std::string& group) {
            auto at = std::ranges::find(found, problem, [](const auto& one) { return one.first; });
            if (at == found.end()) at = found.insert(found.end(), {problem, {}});
            at->second.push_back(group);
        };
        for (const Json& g : f["groups"]) {
            const std::string name = fmt::format("{} {}", textOf(g, "kind"), g["id"].get<u64>()), trouble = textOf(g, "trouble");
            const u64 there = g["there"].get<u64>(), wanted = g["wanted"].get<u64>(), learners = g["learners"].get<u64>();
            auto members = g["members"].get<std::vector<std::string>>();
            if (textOf(g, "leader").empty()) {
                std::ranges::sort(members);
                add(!trouble.empty()  ? "no leader: " + trouble
                    : members.empty() ? "no leader: the registry has not chosen its members yet"
                                      : fmt::format("no leader; a majority of its members must run: {}", someOf(members)),
                    name);
                continue;
            }
            if (there < wanted) {
                std::vector<std::string> missing;
                std::ranges::copy_if(members, std::back_inserter(missing),
                                     [&](const std::string& m) { return away.contains(m) || ended.contains(m); });
                std::string what = fmt::format("only {} of {} members are there", there, wanted);
                if (learners > 0) what += "; another one is catching up, which needs nothing from you";
                else if (!missing.empty())
                    what += fmt::format("; start {}, or if its data is lost: `skua admin replace-server {}{}`", someOf(missing),
                                        missing.front(), r.local ? "" : " --with NEW_SERVER");
                else if (members.size() < wanted) what += "; the registry adds others by itself when enough servers run";
                add(what, name);
            }
            if (!trouble.empty()) add("the copy of one member does not work: " + trouble, name);
        }
        std::string text;
        if (const u64 missing = f.value("missing_groups", u64{0}))
            text += fmt::format(
                "the cluster is waiting for {}; the registry makes them when skua-shard and skua-cdc run on the metadata "
                "machines\n",
                counted(missing, "metadata group"));
        for (const auto& [problem, names] : found)
            text += fmt::format("metadata group{} {}: {}\n", names.size() == 1 ? "" : "s", someOf(names), problem);
        return text;
    }

    const StatusReport& r;
    const Json& f;
    std::set<std::string> ended, away;
};

// "shard 0: shard-1 leads in term 3, of 3 members; entries not yet applied: shard-0 0, shard-2 unknown".
std::string groupDetails(const Json& g) {
    const std::string leader = textOf(g, "leader");
    std::string text = fmt::format("group {} {}: ", textOf(g, "kind"), g["id"].get<u64>());
    text += leader.empty() ? "no leader" : leader + " leads";
    if (g.contains("term") && !g["term"].is_null()) text += fmt::format(" in term {}", g["term"].get<u64>());
    text += fmt::format(", {} of {} members are there", g["there"].get<u64>(), g["wanted"].get<u64>());
    const char* between = "; log entries not yet applied: ";
    if (g.contains("lag"))
        for (const auto& [server, lag] : g["lag"].items()) {
            if (server == leader) continue;
            text += between + server + " " + (lag.is_null() ? "unknown" : std::to_string(lag.get<u64>()));
            between = ", ";
        }
    return text + "\n";
}

std::string allDetails(const StatusReport& r) {
    const Json& f = r.facts;
    std::string text = "cluster " + textOf(f, "cluster");
    if (!f["level"].is_null()) text += fmt::format(", level {}", f["level"].get<u64>());
    text += "\n";
    if (const std::string last = lastBackup(f); !last.empty()) text += "metadata: " + last + "\n";
    if (f.contains("space")) {
        const Json& s = f["space"];
        const auto bytes = [&](const char* key) { return humanBytes(s[key].get<u64>()); };
        text += fmt::format("space: {} used, {} free of {} raw; room for {} of files\n", bytes("used"), bytes("free"),
                            bytes("capacity"), bytes("free_logical"));
        text += fmt::format(
            "content: {}, {}, {}; past versions {}\n", counted(s["files"].get<u64>(), "file"),
            s["directories"].get<u64>() == 1 ? "1 directory" : fmt::format("{} directories", s["directories"].get<u64>()),
            bytes("bytes"), bytes("past_bytes"));
        text += waitingSpaceText(s);
    }
    for (const Json& s : f["servers"])
        text += fmt::format("server {} at {}: {}\n", textOf(s, "name"), textOf(s, "address"),
                            s["up"].get<bool>() ? "up" : "does not answer");
    for (const Json& d : f["disks"])
        text += fmt::format("disk {} of {}: {}{}, {} of {} used{}{}\n", d["id"].get<u64>(), textOf(d, "server"),
                            textOf(d, "state"), d["silent"].get<bool>() ? ", does not answer" : "",
                            humanBytes(d["used"].get<u64>()), humanBytes(d["capacity"].get<u64>()),
                            textOf(d, "class").empty() ? "" : ", class " + shownName(textOf(d, "class")),
                            d.contains("folder") ? ", in " + shownName(textOf(d, "folder")) : "");
    for (const Json& g : f["groups"]) text += groupDetails(g);
    if (f.contains("upgrade")) {
        text += fmt::format("upgrade: {}\n", textOf(f["upgrade"], "state"));
        for (const Json& wait : f["upgrade"]["waits"]) text += fmt::format("upgrade: {}\n", wait.get<std::string>());
    }
    if (f.contains("repair") && f["repair"].contains("rebalancing")) {
        const u64 speed = f["repair"]["rebalancing"]["bytes_per_s"].get<u64>();
        if (speed > 0) text += fmt::format("rebalancing: {} a second move from full disks to emptier ones\n", humanBytes(speed));
    }
    return text;
}

} // namespace

std::string waitingSpaceText(const nlohmann::json& space) {
    const auto bytes = [&](const char* key) { return space.value(key, u64{0}); };
    const auto time = [&](const char* key) { return admin::spanText(std::max<u64>(space[key].get<u64>(), 1) * 1000); };
    std::string text;
    if (bytes("reserved") > 0) text += fmt::format("reserved with fallocate: {}\n", humanBytes(bytes("reserved")));
    if (bytes("replaced") > 0)
        text += fmt::format("waiting to be freed: {} raw that edits and repairs have replaced, within {}\n",
                            humanBytes(bytes("replaced")), time("replaced_free_in_s"));
    if (bytes("past_bytes") > 0 && space.value("next_past_free_in_s", nlohmann::json()).is_number())
        text += fmt::format(
            "waiting to be freed: {} of past versions, the first in {}; "
            "`skua purge -r DIR` hurries those that are not purged yet\n",
            humanBytes(bytes("past_bytes")), time("next_past_free_in_s"));
    return text;
}

std::string notWorkingText(const std::vector<std::string>& registry, const std::vector<std::string>& silent) {
    const std::size_t needed = registry.size() / 2 + 1;
    if (silent.size() + needed <= registry.size())
        return "the cluster does not work: its registry has no leader. If that lasts for more than a few seconds, "
               "`journalctl -u skua-registry` on the metadata machines says why";
    std::vector<std::string> hosts;
    for (const std::string& one : silent) hosts.push_back(one.substr(0, one.rfind(':')));
    return fmt::format(
        "the cluster does not work: {} of its {} metadata machines must run, and {} {} not answer.\n"
        "If a machine is set up, start its servers there: sudo systemctl start skua.target\n"
        "If not, copy skua.conf, cluster.key and client.key to its /etc/skua, and run this there, with its disks:\n"
        "  sudo skua setup --address {} /data/disk0",
        needed, registry.size(), someOf(hosts), hosts.size() == 1 ? "does" : "do", hosts.front());
}

std::string statusText(const StatusReport& report, bool details) {
    const Problems problems(report);
    std::string text = headline(report) + problems.cause();
    if (!report.why_no_space.empty()) text += "the space in use is unknown: " + report.why_no_space + "\n";
    for (const std::string& line : {report.upgrade, report.shards, report.keys})
        if (!line.empty()) text += line + "\n";
    text += report.expiring + report.missed_blocks;
    if (!report.unwritable.empty()) text += report.unwritable + "\n";
    text += problems.servers() + problems.disks() + problems.groups();
    if (details) text += allDetails(report);
    return text;
}

} // namespace skua::cli
