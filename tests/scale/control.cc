// The registry under the requests of a large cluster: three production hosts on RocksDB, in virtual time. The other servers and
// the clients are modelled. They send what the real ones send, as often, and keep only the versions that they have heard.
//
// A disk and then a machine fall silent and are declared dead, so the map changes twice within the measured minute.
#include <array>
#include <filesystem>
#include "core/net/group_caller.h"
#include "core/store/kv_rocksdb.h"
#include "core/store/row_buffer.h"
#include "raft/host/server.h"
#include "registry/ops/apply.h"
#include "registry/state.h"
#include "tests/scale/large_cluster.h"

namespace skua::scale {

namespace {

constexpr u64 kStepNs = 10 * kMillisecond, kWarmUpNs = 20 * kSecond, kMeasuredNs = kMinute, kDeadAfterNs = 20 * kSecond;
constexpr u64 kDiskFailsNs = 25 * kSecond, kMachineFailsNs = 40 * kSecond;
constexpr u64 kWrittenPerSecond = 20'000'000; // bytes, to each disk
// Assumed, because there are no sockets here.
constexpr double kSocketSeconds = 15e-6; // of processor time for a request and its answer
constexpr u64 kFrameBytes = 64, kPacketBytes = 78, kPacketHolds = 1448;

u64 onTheWire(u64 bytes) { return kFrameBytes + bytes + (bytes / kPacketHolds + 2) * kPacketBytes; } // with the acknowledgement

struct Member {
    std::unique_ptr<store::KvRocksdb> kv;
    std::unique_ptr<store::RowBuffer> rows;
    std::unique_ptr<raft::Server> server;
    raft::Effects out;
    double seconds = 0;
    u64 requests = 0, bytes = 0;
    u64 sent_until = 0; // answers leave one after the other
};

// One thing that one process asks again and again.
struct Caller {
    enum class Asks : u8 { kBeat, kAnnounce, kWait, kWaitWithHints, kHints, kShards };
    Asks asks{};
    u32 number = 0;   // of its server, or of the client
    u64 pause_ns = 0; // between an answer and the next request
    registry::MapVersion version{};
    registry::HintMark mark{};
    u64 asked = 0, not_kept = 0; // when it asked last; how often in a row it got no news at once
};

class Control {
public:
    Control(const Size& size, const std::string& folder) : size_(size), map_(mapOf(size)) {
        std::map<std::string, u64> stores;
        for (u32 i = 1; i <= Size::kRegistries; i++) stores["registry-" + std::to_string(i)] = i;
        const raft::Format format = registry::formatOfRegistry({{1}, 0, map_.replicas, false, map_.policy, {}}, stores);
        for (u32 i = 0; i < Size::kRegistries; i++) {
            start(members_[i], i + 1, folder);
            members_[i].server->hostRequest(now(), 0, net::encodeRequest(format), members_[i].out);
        }
        runFor(3 * kSecond);
        for (Member& member : members_) fill(member);
        began_ = time_;
        addCallers();
    }

    nlohmann::json measure() {
        runFor(kWarmUpNs);
        for (Member& member : members_) member.seconds = 0, member.requests = member.bytes = 0;
        longestStep_ = 0;
        refused_ = 0;
        runFor(kMeasuredNs);
        const double seconds = static_cast<double>(kMeasuredNs) / 1e9;
        nlohmann::json all = nlohmann::json::array();
        for (const Member& m : members_) {
            const auto requests = static_cast<double>(m.requests);
            all.push_back({{"cores", (m.seconds + requests * kSocketSeconds) / seconds},
                           {"requests_per_s", requests / seconds},
                           {"mbit_per_s", static_cast<double>(m.bytes) * 8 / 1e6 / seconds}});
        }
        const store::Prefixed rows(*members_[leader()].rows, raft::prefixOf(kRegistryGroup));
        const registry::ClusterMap map = registry::mapOf(rows, registry::metaOf(rows));
        const auto behind = [&](const Caller& c) { return c.asks == Caller::Asks::kWait && c.version != map.version; };
        return {{"members", all},
                {"longest_step_s", longestStep_},
                {"refused", refused_},
                {"map_bytes", wire::wholeSizeOf(map)},
                {"dead_disks", std::ranges::count(map.disks, registry::DiskState::kDead, &registry::DiskRow::state)},
                {"clients_behind", std::ranges::count_if(callers_, behind)}};
    }

private:
    raft::Moment now() const { return {{time_}, {1'800'000'000 * kSecond + time_}}; }
    u32 leader() const {
        const auto leads = [](const Member& m) { return m.server->leads(kRegistryGroup); };
        return static_cast<u32>(std::ranges::find_if(members_, leads) - members_.begin()) % Size::kRegistries;
    }

    void start(Member& member, u32 number, const std::string& folder) {
        member.kv = std::move(store::KvRocksdb::open(folder + "/" + std::to_string(number)).value());
        member.rows = std::make_unique<store::RowBuffer>(*member.kv);
        const auto machine = [](GroupId) { return std::make_unique<registry::Registry>(registry::DeadSettings{kDeadAfterNs}); };
        const raft::ServerOptions options{.seed = number, .store = number, .process = number, .clock = {}};
        member.server = std::make_unique<raft::Server>(*member.rows, machine, options);
        member.server->setReadyLevel(kLevel);
        member.server->begin(now(), member.out);
    }

    // The rows that the registrations of all servers and disks would have written.
    void fill(Member& member) {
        const store::Prefixed rows(*member.rows, raft::prefixOf(kRegistryGroup));
        store::Transaction t(rows);
        for (const registry::ServerRow& row : map_.servers) registry::Servers::put(t, {row.id}, row);
        for (const registry::DiskRow& row : map_.disks) registry::Disks::put(t, {row.id}, {row, row.id.value, false, {}});
        for (const registry::GroupRow& row : map_.groups) registry::Groups::put(t, {row.id}, row);
        registry::Meta meta = registry::metaOf(t);
        meta.config.shards = map_.shards;
        meta.last_server = map_.servers.back().id;
        meta.last_disk = map_.disks.back().id;
        meta.version.number++;
        map_.version = meta.version;
        registry::Metas::put(t, {}, meta);
        registry::ClusterLevel::put(t, {}, {kLevel, kLevel});
        CHECK(member.rows->write(t.writes()) && member.rows->flush());
    }

    void addCallers() {
        using Asks = Caller::Asks;
        const auto add = [&](Asks asks, u32 number, u64 pause_ns, u64 first_within_ns) {
            due_.emplace(time_ + random_.below(first_within_ns), callers_.size());
            callers_.push_back({asks, number, pause_ns, map_.version});
        };
        constexpr u64 kBreathNs = 20 * kMillisecond;
        for (const registry::ServerRow& server : map_.servers) {
            add(Asks::kBeat, server.id.value, kSecond, kSecond);
            add(Asks::kAnnounce, server.id.value, 5 * kSecond, 5 * kSecond);
            if (server.role == registry::ServerRole::kBlocks) add(Asks::kHints, server.id.value, 15 * kSecond, 15 * kSecond);
            else add(Asks::kWaitWithHints, server.id.value, kBreathNs, raft::kParkNs);
        }
        for (u32 i = 0; i < size_.idle_clients + size_.writing_clients; i++) add(Asks::kWait, i, kBreathNs, raft::kParkNs);
        for (u32 i = 0; i < size_.writing_clients; i++) {
            add(Asks::kHints, i, 5 * kSecond, 15 * kSecond);
            add(Asks::kShards, i, 10 * kSecond, 10 * kSecond);
        }
    }

    registry::Heartbeat beatOf(ServerId server) const {
        registry::Heartbeat beat;
        beat.server = server;
        beat.incarnation = {1};
        beat.wall = now().wall;
        if (server.value >= Size::kFirstBlockServer) {
            const u32 first = (server.value - Size::kFirstBlockServer) * size_.disks_each + 1;
            for (u32 id = first; id < first + size_.disks_each; id++) {
                const u64 used = kDiskBytes / 2 + id * kWrittenPerSecond + (time_ - began_) / kSecond * kWrittenPerSecond;
                beat.disks.push_back({{id}, id != 1 || time_ < began_ + kDiskFailsNs, kDiskBytes - used, used, used >> 22, 0});
            }
        }
        for (const registry::GroupRow& group : map_.groups) {
            if (group.members.front().server != server) continue;
            beat.leads.push_back(group.id);
            beat.summaries.push_back(
                {group.id, kLevel, map_.shards, true, time_ > began_ + kDiskFailsNs + kDeadAfterNs, 1'000'000});
        }
        return beat;
    }

    std::string requestOf(const Caller& c) const {
        switch (c.asks) {
            case Caller::Asks::kBeat: return net::encodeRequest(beatOf({c.number}));
            case Caller::Asks::kAnnounce:
                return net::encodeRequest(registry::Announce{{c.number}, {1}, "", kLevel, kLevel, 0, {}});
            case Caller::Asks::kWait: return net::encodeRequest(registry::GetChanges{c.version, true});
            case Caller::Asks::kShards: return net::encodeRequest(registry::GetShards{});
            default: return net::encodeRequest(registry::GetChanges{c.version, c.asks == Caller::Asks::kWaitWithHints, c.mark});
        }
    }

    void hear(const raft::Effects::Reply& answer, u64 at) {
        const std::size_t index = (answer.token & 0xffff'ffff) - 1;
        Caller& c = callers_[index];
        const bool fine = answer.reply.error.code == Code::Ok;
        refused_ += !fine && answer.reply.error.code != Code::Busy; // a large change goes to only so many clients at once
        const registry::MapVersion before = c.version;
        const bool changes =
            c.asks == Caller::Asks::kWait || c.asks == Caller::Asks::kWaitWithHints || c.asks == Caller::Asks::kHints;
        if (fine && changes) {
            registry::GetChanges::Reply reply;
            CHECK(wire::decode(answer.reply.body.value, reply));
            if (reply.map) c.version = reply.map->version;
            if (!reply.changes.empty()) c.version = reply.changes.back().rows.version;
            c.mark = reply.mark;
        }
        // As in client::Cluster::follow().
        c.not_kept = fine && c.version == before && time_ < c.asked + kSecond ? c.not_kept + 1 : 0;
        const bool crowded = c.asks == Caller::Asks::kWait && (!fine || c.not_kept > 1);
        c.asked = at + (crowded ? kSecond + Random(c.number).below(8 * kSecond) : fine ? c.pause_ns : kSecond);
        due_.emplace(c.asked, index);
    }

    void runFor(u64 ns) {
        for (const u64 end = time_ + ns; time_ < end; time_ += kStepNs) {
            std::array<std::vector<std::pair<std::size_t, std::string>>, Size::kRegistries> arriving;
            for (; !due_.empty() && due_.begin()->first <= time_; due_.erase(due_.begin())) {
                const Caller& c = callers_[due_.begin()->second];
                const bool of_server = c.asks == Caller::Asks::kBeat || c.asks == Caller::Asks::kAnnounce;
                if (of_server && c.number == map_.servers.back().id.value && time_ > began_ + kMachineFailsNs) continue;
                net::GroupRequest request;
                request.group = kRegistryGroup;
                request.body.value = requestOf(c);
                const bool at_leader =
                    c.asks != Caller::Asks::kWait || (size_.follower_away && c.number % Size::kRegistries == 2);
                const u32 to = (leader() + (at_leader ? 0 : c.number)) % Size::kRegistries;
                arriving[to].emplace_back(due_.begin()->second, wire::encode(request));
            }
            for (u32 i = 0; i < Size::kRegistries; i++) turn(i, arriving[i]);
        }
    }

    void turn(u32 number, const std::vector<std::pair<std::size_t, std::string>>& arriving) {
        Member& m = members_[number];
        const double before = threadSeconds();
        for (const std::string& frame : std::exchange(frames_[number], {})) m.server->frame(now(), frame, m.out);
        for (const auto& [index, body] : arriving) {
            const Caller::Asks asks = callers_[index].asks;
            const bool of_server = asks == Caller::Asks::kBeat || asks == Caller::Asks::kAnnounce;
            m.server->arrive(++tokens_ << 32 | (index + 1), {index + 1, of_server}, body, m.out);
            m.bytes += onTheWire(body.size());
        }
        m.requests += arriving.size();
        if (time_ % raft::kTickNs == 0) m.server->tick(now(), m.out);
        double began = before;
        std::size_t replies = 0;
        for (bool again = true; again;) {
            m.server->flush(now(), m.out);
            const u64 write = std::exchange(m.out.write, 0);
            if (write != 0) m.server->durable(now(), write, m.out);
            again = write != 0 || m.server->behind() || m.server->wantsTurn();
            m.server->catchUp(now(), m.out);
            const auto sent = static_cast<double>(m.out.replies.size() - replies);
            longestStep_ = std::max(longestStep_, threadSeconds() - began + sent * kSocketSeconds);
            began = threadSeconds();
            replies = m.out.replies.size();
        }
        const raft::Effects due = std::exchange(m.out, {});
        for (const raft::Effects::Reply& reply : due.replies) m.bytes += onTheWire(wire::encode(reply.reply).size());
        m.seconds += threadSeconds() - before;
        for (const raft::Effects::Frame& frame : due.frames) {
            m.bytes += 2 * onTheWire(frame.body.size()); // about as many come in
            frames_[frame.to.value - 1].push_back(frame.body);
        }
        for (const raft::Effects::Reply& reply : due.replies) {
            m.sent_until = std::max(m.sent_until, time_) + static_cast<u64>(kSocketSeconds * 1e9);
            hear(reply, m.sent_until);
        }
    }

    const Size size_;
    registry::ClusterMap map_;
    std::array<Member, Size::kRegistries> members_;
    std::array<std::vector<std::string>, Size::kRegistries> frames_; // on their way to each member
    std::vector<Caller> callers_;
    std::multimap<u64, std::size_t> due_; // when each caller asks next
    Random random_{1};
    u64 time_ = kHour, began_ = 0, tokens_ = 0, refused_ = 0;
    double longestStep_ = 0;
};

} // namespace

nlohmann::json simulateControl(const Size& size) {
    std::string folder = std::filesystem::temp_directory_path() / "skua-scale-XXXXXX";
    CHECK(::mkdtemp(folder.data()) != nullptr);
    nlohmann::json figures = Control(size, folder).measure();
    std::filesystem::remove_all(folder);
    return figures;
}

} // namespace skua::scale
