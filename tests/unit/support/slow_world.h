// SlowWorld: a World whose disks and links take time. Six machines have a link of 400 Mbit/s and two disks of 20 MB/s each, and
// the client has a link of 2 Gbit/s. With 4+2, that allows 160 MB/s written and 239 MB/s read. Files consist of zeros.
//
// As on a real server, a connection keeps its order, a disk serves one request after the other, and a piece is answered before
// the disk has written it.
#pragma once

#include "client/data/reader.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {

class SlowWorld : public World {
public:
    static constexpr u32 kMachines = 6;
    static constexpr u64 kMiB = 1u << 20;

    // Something that moves bytes, one request after the other.
    struct Pipe {
        double mb_s = 0;
        u64 free_at = 0, bytes = 0;
        u64 take(u64 now, u64 more) {
            bytes += more;
            return free_at = std::max(free_at, now) + static_cast<u64>(static_cast<double>(more) * 1000 / mb_s);
        }
    };
    struct Link {
        Pipe pipe{47.8};
        Semaphore order{1};
    };
    struct Machine {
        Link in, out;
    };
    struct Drive {
        Pipe pipe{20};
        BlockId block; // where the last read has ended
        u32 offset = 0;
    };

    explicit SlowWorld(const Policy& policy = geometry::defaultPolicy(kMachines), const std::string& host = "10.0.0.1")
        : World(2 * kMachines, policy) {
        for (auto& disk : transport.map.map->disks) disk.server = ServerId{101 + (disk.id.value - 1) / 2};
        for (auto& server : transport.map.map->servers)
            if (server.id.value > 100) server.address.text = host + ":" + std::to_string(server.id.value);
        shardDisks->install(*transport.map.map);
        publishMap();
        transport.only_zeros = true;
        transport.hardware = [this](const blocks::Request& request, u64 payload) { return carry(request, payload); };
    }
    ~SlowWorld() { settle(); }

    void setLink(u32 machine, double mb_s) { machines[machine].in.pipe.mb_s = machines[machine].out.pipe.mb_s = mb_s; }
    void settle() { pass(kMinute); }

    // Both return MB/s of all streams together. Stream i has the file `name` + i.
    double write(const std::string& name, u64 bytes, u32 streams = 1) {
        return speed(&SlowWorld::writeOne, name, bytes, streams);
    }
    double read(const std::string& name, u64 bytes, u32 streams = 1) { return speed(&SlowWorld::readOne, name, bytes, streams); }

    Machine machines[kMachines];
    Drive drives[2 * kMachines];
    Pipe sent{239}, received{239}; // the client's link
    u64 step = kMiB;               // bytes that a reader asks for at a time
    u64 reads = 0, seeks = 0;

private:
    using Stream = Task<> (SlowWorld::*)(std::string, u64);

    Task<> until(u64 at) { return sleepFor(clock, at - std::min(at, clock.now().value)); }

    Task<> cross(Link& link, Pipe& clients, u64 bytes) {
        co_await link.order.acquire();
        while (bytes > 0) {
            const u64 now = clock.now().value, some = std::min<u64>(bytes, 256u << 10);
            const u64 end = std::max(link.pipe.take(now, some), clients.take(now, some));
            bytes -= some;
            co_await until(end);
        }
        link.order.release();
    }

    Task<> carry(const blocks::Request& request, u64 payload) {
        const u32 disk = std::visit([](const auto& r) { return r.service.value; }, request) - 1;
        Machine& machine = machines[disk / 2];
        Drive& drive = drives[disk];
        co_await cross(machine.in, sent, payload);
        const auto* read = std::get_if<blocks::ReadBlock>(&request);
        const u64 length = read ? read->length : 0, done = drive.pipe.take(clock.now().value, payload + length);
        if (read) {
            reads++;
            seeks += read->id != drive.block || read->offset != drive.offset;
            drive.block = read->id;
            drive.offset = read->offset + read->length;
            co_await until(done);
        }
        if (std::holds_alternative<blocks::FinishBlock>(request) || std::holds_alternative<blocks::WriteBlock>(request))
            co_await until(done + 10 * kMillisecond);
        co_await cross(machine.out, received, length);
    }

    Task<> writeOne(std::string path, u64 bytes) {
        struct Zeros final : client::Source {
            const std::vector<u8> zeros = std::vector<u8>(kMiB);
            u64 left = 0;
            Task<Result<Some>> next() override {
                Some some;
                some.bytes = std::span(zeros).first(std::min(left, kMiB));
                left -= some.bytes.size();
                co_return some;
            }
        } source;
        source.left = bytes;
        auto putting = fs.putFile(path, {}, source);
        const auto put = co_await std::move(putting);
        EXPECT_TRUE(put) << put.error().message();
    }

    Task<> readOne(std::string path, u64 bytes) {
        const auto reader = co_await fs.open(path);
        for (u64 at = 0; at < bytes; at += step) {
            const auto got = co_await (*reader)->pieces(at, step);
            EXPECT_TRUE(got) << got.error().message();
            if (!got) break;
        }
    }

    Task<> all(Stream one, std::string name, u64 bytes, u32 streams) {
        TaskGroup group;
        for (u32 i = 0; i < streams; i++) group.spawn((this->*one)(name + std::to_string(i), bytes / streams));
        co_await group.all();
    }

    double speed(Stream one, const std::string& name, u64 bytes, u32 streams) {
        const u64 start = clock.now().value;
        (void)run(all(one, name, bytes, streams));
        return static_cast<double>(bytes) * 1000 / static_cast<double>(clock.now().value - start);
    }
};

} // namespace skua::test
