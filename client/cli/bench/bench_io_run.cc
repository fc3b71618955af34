// The workloads of bench io. Each stream works on its own files, one operation after the other.
#include "client/cli/bench/bench_io.h"
#include "client/cli/interrupt.h"
#include "client/data/edit.h"
#include "client/tree/remove.h"
#include "core/base/random.h"

namespace skua::cli {
namespace {

constexpr u64 kLargeOperation = 1u << 20;

// What the streams of one round have done.
struct Tally {
    Clock& clock;
    IoResult& result;
    u64 until = 0; // workloads of small operations end then

    // Records an operation, and moves `began` to its end. Returns whether there is time for another one.
    bool add(u64& began, u64 bytes) {
        const u64 now = clock.now().value;
        result.latencies.ns.push_back(now - std::exchange(began, now));
        result.bytes += bytes;
        return now < until && !DelayedInterrupt::pending();
    }
};

// Gives the same random bytes over and over, and times how long the writer takes for each portion.
class Repeated final : public client::Source {
public:
    Repeated(Buffer bytes, u64 total, Tally& tally)
        : bytes_(std::move(bytes)), left_(total), tally_(tally), began_(tally.clock.now().value) {}
    Task<Result<Some>> next() override {
        if (left_ == 0 || DelayedInterrupt::pending()) co_return Some{};
        if (given_ > 0) tally_.add(began_, given_);
        given_ = std::min<u64>(left_, bytes_.size());
        left_ -= given_;
        co_return Some{bytes_.span().first(given_), 0};
    }
    bool committed() { return tally_.add(began_, given_); } // the last portion includes the commit

private:
    Buffer bytes_;
    u64 left_, given_ = 0;
    Tally& tally_;
    u64 began_;
};

struct ObservedClient {
    explicit ObservedClient(client::Process& process)
        : transport(process), client(process.ring(), transport, withNewId(process.client().options)) {
        client.coder = process.client().coder;
        client.loops = process.client().loops;
    }
    static client::ClientOptions withNewId(client::ClientOptions options) {
        options.client = ClientId{randomFromKernel() | 1};
        return options;
    }
    ObservedTransport transport;
    Client client;
    FileSystem fs{client};
};

class IoBench {
public:
    IoBench(client::Process& process, const IoFlags& flags)
        : process_(process), flags_(flags), writer_(process), reader_(process), smallFiles_(flags.streams) {
        randomFromKernel(bytes_.data(), bytes_.size());
    }

    Task<Result<std::vector<IoResult>>> measure() {
        CO_TRY_OK(co_await writer_.client.start(30 * kSecond));
        CO_TRY_OK(co_await reader_.client.start(30 * kSecond));
        CO_TRY(dir_, co_await makeBenchDir(writer_.fs, flags_.path));
        CO_TRY(const Attributes folder, co_await writer_.fs.stat(dir_));
        CO_TRY(policy_, co_await writer_.client.metadata.policies.of(folder.inode));
        const u64 small = u64{flags_.small_kib} << 10;
        const Workload workloads[] = {
            {"sequential", "write", "write", kLargeOperation, &IoBench::writeLarge},
            {"sequential", "read", "read", kLargeOperation, &IoBench::readLarge},
            {"random", "random-read", "random-read", kPage, &IoBench::accessPages<0>},
            {"random", "random-write", "random-write", kPage, &IoBench::accessPages<100>},
            {"small", "small-write", "random-write", small, &IoBench::writeSmall},
            {"small", "small-read", "random-read", small, &IoBench::readSmall},
            {"mixed", "mixed", "mixed", kPage, &IoBench::accessPages<kMixedWritePercent>},
        };
        std::vector<IoResult> results;
        for (const Workload& workload : workloads) {
            const bool makes_files = workload.stream == &IoBench::writeLarge;
            if (wanted(workload.group)) {
                CO_TRY(IoResult result, co_await runRounds(workload, flags_.rounds));
                results.push_back(std::move(result));
            } else if (makes_files && (wanted("random") || wanted("mixed") || flags_.degraded > 0)) {
                CO_TRY_OK(co_await runRounds(workload, 1));
            }
            if (makes_files && flags_.degraded > 0) { CO_TRY_OK(co_await excludeDisks()); }
        }
        co_return results;
    }

    Task<Result<>> cleanUp() {
        Result<u64> removed = u64{0};
        if (!dir_.empty()) removed = co_await client::removeTree(writer_.fs, dir_, true);
        // The clients' long polls end only with the connections, which all three share.
        for (Client* one : {&writer_.client, &reader_.client, &process_.client()}) one->stop();
        co_await process_.pool().stop();
        co_await writer_.client.stopped();
        co_await reader_.client.stopped();
        CO_TRY_OK(removed);
        co_return Ok{};
    }

private:
    struct Workload {
        const char *group, *name, *raw_name;
        u64 size;
        Task<Result<>> (IoBench::*stream)(u32, Tally&);
    };
    bool wanted(std::string_view group) const {
        return flags_.workloads.empty() || std::ranges::count(flags_.workloads, group) > 0;
    }
    std::string largeFile(u32 stream) const { return fmt::format("{}/stream-{}", dir_, stream); }
    std::string smallFile(u32 stream, u64 n) const { return fmt::format("{}/small-{}-{}", dir_, stream, n); }
    u64 largeSize() const { return (flags_.mib << 20) / flags_.streams; }

    // Returns whether there is time for another file.
    Task<Result<bool>> putOne(std::string path, u64 size, Tally& tally) {
        Repeated source(bytes_, size, tally);
        client::PutOptions options;
        options.owner = ourOwner();
        CO_TRY_OK(co_await writer_.fs.putFile(path, options, source));
        co_return source.committed();
    }

    Task<Result<>> writeLarge(u32 stream, Tally& tally) {
        CO_TRY_OK(co_await putOne(largeFile(stream), largeSize(), tally));
        co_return Ok{};
    }

    Task<Result<>> readLarge(u32 stream, Tally& tally) {
        u64 began = tally.clock.now().value;
        CO_TRY(const auto file, co_await reader_.fs.open(largeFile(stream)));
        for (u64 at = 0; at < file->size() && !DelayedInterrupt::pending(); at += kLargeOperation) {
            CO_TRY_OK(co_await file->pieces(at, kLargeOperation));
            tally.add(began, std::min(kLargeOperation, file->size() - at));
        }
        co_return Ok{};
    }

    template <u64 kWritePercent>
    Task<Result<>> accessPages(u32 stream, Tally& tally) {
        CO_TRY(auto file, co_await reader_.fs.open(largeFile(stream)));
        client::Edit edit;
        edit.inode = file->attributes().inode;
        edit.policy = policy_;
        u64 began = tally.clock.now().value;
        do {
            const u64 at = random_.below(largeSize() / kPage) * kPage;
            if (random_.below(100) < kWritePercent) {
                edit.pieces = {{at, bytes_.slice(random_.below(kLargeOperation / kPage) * kPage, kPage)}};
                CO_TRY(edit.known, co_await client::editFile(writer_.client, edit));
                file.reset(); // the next read must see the edit
                continue;
            }
            if (!file) { CO_TRY(file, co_await reader_.fs.open(edit.inode)); }
            CO_TRY_OK(co_await file->pieces(at, kPage));
        } while (tally.add(began, kPage));
        co_return Ok{};
    }

    Task<Result<>> writeSmall(u32 stream, Tally& tally) {
        for (bool more = true; more; smallFiles_[stream]++) {
            CO_TRY(more, co_await putOne(smallFile(stream, smallFiles_[stream]), tally.result.size, tally));
        }
        co_return Ok{};
    }

    Task<Result<>> readSmall(u32 stream, Tally& tally) {
        u64 began = tally.clock.now().value;
        do {
            const std::string path = smallFile(stream, random_.below(smallFiles_[stream]));
            CO_TRY_OK(co_await reader_.fs.readAll(path));
        } while (tally.add(began, tally.result.size));
        co_return Ok{};
    }

    // Chooses disks that hold data of the first file, so that even a short run has to decode.
    Task<Result<>> excludeDisks() {
        CO_TRY(const auto file, co_await reader_.fs.open(largeFile(0)));
        if (file->inlineBytes()) co_return Error(Code::Invalid, "--degraded needs files that have blocks; choose a larger --mib");
        CO_TRY(const SpanRecord* span, co_await file->spanAt(0));
        if (flags_.degraded > span->geometry.parity)
            co_return Error(Code::Invalid, fmt::format("--degraded takes at most {1} with the scheme {0}+{1}",
                                                       span->geometry.data, span->geometry.parity));
        for (u32 i = 0; i < flags_.degraded; i++)
            if (span->blocks[i].service.value != 0) reader_.transport.unreachable.insert(span->blocks[i].service);
        co_return Ok{};
    }

    Task<> runStream(const Workload& workload, u32 stream, Tally& tally) {
        auto task = (this->*workload.stream)(stream, tally);
        const auto done = co_await std::move(task);
        if (!done) outcome_ = done;
    }

    Task<Result<>> runRound(const Workload& workload, IoResult& result) {
        ProcessorSeconds before = processorSeconds(process_.config());
        const u64 began = process_.ring().now().value, bytes_before = result.bytes;
        Tally tally{process_.ring(), result, began + static_cast<u64>(flags_.seconds * 1e9)};
        writer_.transport.timing = reader_.transport.timing = flags_.stages;
        TaskGroup streams;
        for (u32 i = 0; i < flags_.streams; i++) streams.spawn(runStream(workload, i, tally));
        co_await streams.all();
        const u64 took = process_.ring().now().value - began + 1;
        writer_.transport.timing = reader_.transport.timing = false;
        result.rounds.push_back(static_cast<double>(result.bytes - bytes_before) * 1e3 / static_cast<double>(took));
        for (const auto& [name, used] : processorSeconds(process_.config()))
            result.processor[name] += std::max(0.0, used - before[name]);
        if (DelayedInterrupt::pending()) co_return Error(Code::Unavailable, "the benchmark was interrupted");
        co_return outcome_;
    }

    Task<Result<IoResult>> runRounds(const Workload& workload, u32 rounds) {
        IoResult result;
        result.name = workload.name;
        result.raw_name = workload.raw_name;
        result.size = workload.size;
        result.depth = flags_.streams;
        for (u32 round = 0; round < rounds; round++) {
            // Replaced files would keep their space as past versions.
            for (u32 i = 0; round > 0 && workload.stream == &IoBench::writeLarge && i < flags_.streams; i++) {
                CO_TRY_OK(co_await writer_.fs.unlink(largeFile(i), true));
            }
            CO_TRY_OK(co_await runRound(workload, result));
        }
        std::vector<double> sorted = result.rounds;
        std::ranges::sort(sorted);
        result.ops_per_s = sorted[rounds / 2] * 1e6 / static_cast<double>(result.size);
        result.decoded = std::exchange(reader_.client.services.stats.degraded, 0);
        for (ObservedClient* one : {&writer_, &reader_})
            for (const auto& [stage, times] : std::exchange(one->transport.times, {}))
                std::ranges::copy(times.ns, std::back_inserter(result.requests[stage].ns));
        co_return result;
    }

    client::Process& process_;
    const IoFlags& flags_;
    ObservedClient writer_, reader_; // only the reader misses disks, so the benchmark causes no repair
    std::vector<u64> smallFiles_;    // how many each stream has written
    std::string dir_;
    Policy policy_;
    Buffer bytes_ = Buffer::allocate(kLargeOperation);
    Random random_{1};
    Result<> outcome_ = Ok{};
};

} // namespace

Result<std::vector<IoResult>> runIoWorkloads(client::Process& process, const IoFlags& flags) {
    const DelayedInterrupt until_cleaned;
    IoBench bench(process, flags);
    auto results = process.run(bench.measure());
    const auto cleaned = process.run(bench.cleanUp());
    if (results && !cleaned) return cleaned.error();
    return results;
}

} // namespace skua::cli
