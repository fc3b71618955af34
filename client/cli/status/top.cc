// top: what the cluster does at this moment. It asks the servers for their counters, twice, and shows the differences.
#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <algorithm>
#include <nlohmann/json.hpp>
#include "client/admin/status/activity.h"
#include "client/cli/all.h"
#include "core/base/text.h"

namespace skua::cli {

namespace {

using Json = nlohmann::json;

constexpr u64 kEvery = 2 * kSecond;
constexpr u64 kFirst = kSecond; // between the first two looks
constexpr int kFallbackRows = 50;

// "1.5 MiB/s", "-" where nobody has said.
std::string flowOf(const Json& row, const char* key) {
    return row.contains(key) ? humanBytes(row[key].get<u64>()) + "/s" : std::string("-");
}

// The busiest first; what does not answer before all others.
std::vector<const Json*> busiest(const Json& rows) {
    std::vector<const Json*> sorted;
    for (const Json& row : rows) sorted.push_back(&row);
    const auto work = [](const Json& row) {
        return std::pair(!row["up"].get<bool>(), row.value("read_bytes_per_s", u64{0}) +
                                                     row.value("written_bytes_per_s", u64{0}) +
                                                     row.value("requests_per_s", u64{0}));
    };
    std::ranges::sort(sorted, [&](const Json* a, const Json* b) { return std::pair(work(*b), a) < std::pair(work(*a), b); });
    return sorted;
}

std::vector<std::string> linesOf(const Json& now, const admin::RepairReport& repairs) {
    const auto bytes = [&](const char* key) { return humanBytes(now["space"][key].get<u64>()); };
    std::string first = fmt::format("read {}, written {}", flowOf(now, "read_bytes_per_s"), flowOf(now, "written_bytes_per_s"));
    if (!now["requests_per_s"].is_null()) first += fmt::format(", {} metadata requests/s", now["requests_per_s"].get<u64>());
    std::vector<std::string> lines{first};
    lines.push_back(fmt::format("space: {} of {} used, {} free", bytes("used"), bytes("capacity"), bytes("free")));
    std::string repair = repairs.known ? repairs.text() : "repair: not every shard answers, or the key reaches only one volume\n";
    if (repair.empty()) repair = "repair: nothing to do\n";
    for (const std::string_view line : splitAt(repair, '\n')) lines.emplace_back(line); // The last one is empty.
    lines.push_back(fmt::format("{:<24} {:>13} {:>13} {:>11} {:>6}", "SERVER", "READ", "WRITTEN", "REQUESTS/s", "LEADS"));
    for (const Json* s : busiest(now["servers"]))
        lines.push_back(fmt::format("{:<24} {:>13} {:>13} {:>11} {:>6}{}", shownName((*s)["name"].get<std::string>()),
                                    flowOf(*s, "read_bytes_per_s"), flowOf(*s, "written_bytes_per_s"),
                                    s->contains("requests_per_s") ? std::to_string((*s)["requests_per_s"].get<u64>()) : "-",
                                    (*s)["leads"].get<u64>(), (*s)["up"].get<bool>() ? "" : "  does not answer"));
    lines.push_back("");
    lines.push_back(fmt::format("{:<24} {:>13} {:>13} {:>11} {:>6}  {}", "DISK", "READ", "WRITTEN", "USED", "", "FOLDER"));
    for (const Json* d : busiest(now["disks"])) {
        const u64 capacity = std::max<u64>(1, (*d)["capacity"].get<u64>()), taken = (*d)["used"].get<u64>();
        const std::string name = fmt::format("{} {}", (*d)["id"].get<u64>(), shownName((*d)["server"].get<std::string>()));
        lines.push_back(fmt::format("{:<24} {:>13} {:>13} {:>11} {:>5.0f}%  {}", name, flowOf(*d, "read_bytes_per_s"),
                                    flowOf(*d, "written_bytes_per_s"), humanBytes(taken),
                                    100.0 * static_cast<double>(taken) / static_cast<double>(capacity),
                                    (*d)["up"].get<bool>() ? shownName(d->value("folder", std::string())) : "does not answer"));
    }
    return lines;
}

// Over what was there before, without flicker: the terminal's size may change at any time.
void draw(std::vector<std::string> lines) {
    winsize size{};
    if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0) size.ws_row = kFallbackRows, size.ws_col = 0;
    const std::size_t rows = std::max<std::size_t>(size.ws_row, 4) - 1;
    if (lines.size() > rows) {
        const std::size_t hidden = lines.size() - rows + 1;
        lines.resize(rows - 1);
        lines.push_back(fmt::format("and {} more lines; `skua top --once` prints all", hidden));
    }
    std::string screen = "\x1b[?7l\x1b[H"; // long lines end at the edge
    for (const std::string& line : lines) screen += line + "\x1b[K\n";
    print(screen + "\x1b[J\x1b[?7h");
    flushOutput();
}

struct TopOptions {
    bool once = false, json = false;
};

int top(client::Process& process, TopOptions o) {
    Client& client = process.client();
    const bool live = !o.once && !o.json && ::isatty(STDOUT_FILENO);
    const auto servers = admin::connectWithClusterKey(process, "skua top");
    const auto count = [&] {
        return process.run(admin::askCounters(client, process.pool(), servers ? &servers->pool() : nullptr));
    };
    if (live) print("\x1b[2J");
    Result<admin::Counters> before = count();
    for (u64 wait = kFirst;; wait = kEvery) {
        process.run(sleepFor(client.clock, wait));
        Result<admin::Counters> now = count();
        if (before && now) {
            const admin::RepairReport repairs = process.run(admin::askRepairs(client, admin::disksToEmpty(client.cluster.map())));
            const Json all = admin::activityBetween(client, *before, *now, repairs);
            if (o.json) print(all);
            else if (live) draw(linesOf(all, repairs));
            else
                for (const std::string& line : linesOf(all, repairs)) print(line + "\n");
        } else if (live) {
            draw({"The registry does not answer: " + told(now ? before.error() : now.error())});
        } else {
            return fail(now ? before.error() : now.error());
        }
        if (!live) return kFine;
        before = std::move(now);
    }
}

} // namespace

void addTop(Commands& all) {
    auto o = std::make_shared<TopOptions>();
    Flags& f = all.add("top", "Shows what the servers and disks do now", "skua top", [&all, o] {
        const net::CallerLimits soon{.total_ns = 5 * kSecond}; // a group without a leader is not waited for
        return withProcess(all.settings, [&](client::Process& process) { return top(process, *o); }, soon);
    });
    f.note(
        "Shows reads, writes and requests per second, space and repair. On a terminal it refreshes every 2 seconds until "
        "Ctrl-C.");
    f.flag("--once", o->once, "Print once and end; the default if the output is not a terminal");
    f.flag("--json", o->json, "Print JSON once: read_bytes_per_s, written_bytes_per_s, servers[], disks[], space, repair");
}

} // namespace skua::cli
