// top: what the cluster does at this moment. It asks the servers for their counters, twice, and shows the differences.
#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <algorithm>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include "client/cli/all.h"
#include "client/cli/status/disk_infos.h"
#include "client/admin/repairs.h"
#include "core/base/config.h"
#include "core/net/keys.h"
#include "raft/messages.h"

namespace skua::cli {

namespace {

using Json = nlohmann::json;

constexpr u64 kEvery = 2 * kSecond;
constexpr u64 kFirst = kSecond; // between the first two looks
constexpr int kFallbackRows = 50;

// Counters since the servers started.
struct Counters {
    u64 at = 0;
    DiskInfos disks;
    std::map<u32, u64> requests; // by metadata server
};

Task<> countRequests(net::Transport& transport, registry::ServerRow server, Counters& all) {
    net::Message message;
    message.kind = net::Kind::kHost;
    message.body = net::encodeRequest(raft::HostStatus{});
    const auto answer = co_await transport.call(server.address, std::move(message), kSecond);
    raft::HostStatus::Reply reply;
    if (answer && wire::decode(answer->body, reply)) all.requests[server.id.value] = reply.requests.admitted;
    co_return Ok{};
}

// `servers`: connections that show the cluster key; null without it, and then nobody says how many requests there are.
Task<Result<Counters>> count(Client& client, net::Transport& transport, net::Transport* servers) {
    CO_TRY_OK(co_await client.cluster.refresh());
    Counters all;
    all.at = client.clock.now().value;
    TaskGroup asked;
    asked.spawn(askDiskInfos(transport, client.cluster, all.disks));
    const std::map<u32, registry::ServerHint> hints = client.cluster.serverHints();
    const std::vector<registry::ServerRow> rows = client.cluster.map().servers;
    for (const registry::ServerRow& row : rows) {
        if (const auto hint = hints.find(row.id.value); hint == hints.end() || !hint->second.up) continue;
        if (row.role == registry::ServerRole::kShard && servers) asked.spawn(countRequests(*servers, row, all));
    }
    co_await asked.all();
    co_return all;
}

// A counter that has become smaller belongs to a server that has started again.
u64 perSecond(u64 now, u64 before, u64 ns) {
    return now < before || ns == 0 ? 0 : static_cast<u64>(static_cast<double>(now - before) * kSecond / static_cast<double>(ns));
}

Json compare(Client& client, const Counters& before, const Counters& now, const RepairReport& repairs) {
    const u64 ns = now.at - before.at;
    registry::ClusterMap map = client.cluster.map();
    const std::set<u32> gone = forgetLost(map, repairs, client.cluster);
    const auto& hints = client.cluster.serverHints();
    Json servers = Json::array(), disks = Json::array();
    u64 read = 0, written = 0, requests = 0, capacity = 0, used = 0, free = 0;
    std::map<u32, std::pair<u64, u64>> flows; // by server: read, written
    for (const registry::DiskRow& row : map.disks) {
        const auto& services = client.cluster.services();
        const auto service = services.find(row.id.value);
        if (service == services.end()) continue;
        const client::Service& d = service->second;
        const auto server = std::ranges::find(map.servers, row.server, &registry::ServerRow::id);
        Json one = {{"id", row.id.value}, {"server", server == map.servers.end() ? "?" : server->name}, {"up", d.up}};
        one.update({{"capacity", d.capacity}, {"used", d.used}, {"free", d.free}});
        capacity += d.capacity, used += d.used, free += d.up ? d.free : 0;
        const auto a = before.disks.find(row.id.value), b = now.disks.find(row.id.value);
        if (a != before.disks.end() && b != now.disks.end()) {
            const u64 in = perSecond(b->second.written_bytes, a->second.written_bytes, ns);
            const u64 out = perSecond(b->second.read_bytes, a->second.read_bytes, ns);
            one.update({{"read_bytes_per_s", out}, {"written_bytes_per_s", in}, {"folder", b->second.path}});
            read += out, written += in;
            flows[row.server.value].first += out;
            flows[row.server.value].second += in;
        }
        disks.push_back(std::move(one));
    }
    for (const registry::ServerRow& row : map.servers) {
        const auto hint = hints.find(row.id.value);
        const bool up = hint != hints.end() && hint->second.up;
        Json one = {{"name", row.name}, {"up", up}, {"leads", up ? hint->second.leads.size() : 0}};
        if (const auto flow = flows.find(row.id.value); flow != flows.end())
            one.update({{"read_bytes_per_s", flow->second.first}, {"written_bytes_per_s", flow->second.second}});
        const auto a = before.requests.find(row.id.value), b = now.requests.find(row.id.value);
        if (a != before.requests.end() && b != now.requests.end()) {
            one["requests_per_s"] = perSecond(b->second, a->second, ns);
            requests += one["requests_per_s"].get<u64>();
        }
        servers.push_back(std::move(one));
    }
    return {{"cluster", toHex(map.cluster.value)},
            {"read_bytes_per_s", read},
            {"written_bytes_per_s", written},
            {"requests_per_s", now.requests.empty() ? Json() : Json(requests)}, // null: not known
            {"space", {{"capacity", capacity}, {"used", used}, {"free", free}}},
            {"repair", repairs.known ? repairs.json() : Json()},
            {"servers", std::move(servers)},
            {"disks", std::move(disks)}};
}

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

std::vector<std::string> linesOf(const Json& now, const RepairReport& repairs) {
    const auto bytes = [&](const char* key) { return humanBytes(now["space"][key].get<u64>()); };
    std::vector<std::string> lines;
    std::string first = fmt::format("read {}, written {}", flowOf(now, "read_bytes_per_s"), flowOf(now, "written_bytes_per_s"));
    if (!now["requests_per_s"].is_null()) first += fmt::format(", {} metadata requests/s", now["requests_per_s"].get<u64>());
    lines.push_back(first);
    lines.push_back(fmt::format("space: {} of {} used, {} free", bytes("used"), bytes("capacity"), bytes("free")));
    std::string repair = repairs.known ? repairs.text() : "repair: not every shard answers\n";
    if (repair.empty()) repair = "repair: nothing to do\n";
    for (std::size_t at = 0, end; (end = repair.find('\n', at)) != repair.npos; at = end + 1)
        lines.push_back(repair.substr(at, end - at));
    lines.push_back("");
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
    const std::string path = process.config().path("cluster_key");
    const auto keys = path.empty() ? Result<net::Keys>(Code::NotFound) : net::Keys::load(path);
    std::unique_ptr<net::Pool> servers;
    if (keys) servers = std::make_unique<net::Pool>(process.ring(), net::Credentials::server(*keys, "skua top"));
    const auto sleep = [&](u64 ns) {
        struct Nap {
            static Task<> take(Clock& clock, u64 ns) {
                Sleep nap(clock, ns);
                co_await nap;
                co_return Ok{};
            }
        };
        (void)process.run(Nap::take(client.clock, ns));
    };
    if (live) print("\x1b[2J");
    int code = kFine;
    Result<Counters> before = process.run(count(client, process.pool(), servers.get()));
    for (u64 wait = kFirst;; wait = kEvery) {
        sleep(wait);
        Result<Counters> now = process.run(count(client, process.pool(), servers.get()));
        if (before && now) {
            const RepairReport repairs = process.run(askRepairs(client, disksToEmpty(client.cluster.map())));
            const Json all = compare(client, *before, *now, repairs);
            if (o.json) print(all);
            else if (live) draw(linesOf(all, repairs));
            else
                for (const std::string& line : linesOf(all, repairs)) print(line + "\n");
        } else if (live) {
            draw({"The registry does not answer: " + told(now ? before.error() : now.error())});
        } else {
            code = fail(now ? before.error() : now.error());
        }
        if (!live) break;
        before = std::move(now);
    }
    if (servers) (void)process.run(servers->stop());
    return code;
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
