// Loops: further event loops of a process, which move and check bytes for its main loop.
//
//   if (loops.takes(bytes.size())) co_await loops.run(copy);
//
// The main loop owns all state and makes all decisions. It gives a loop one job at a time: a copy, a checksum, or an operation of
// the kernel. Each loop has its own thread and ring, and a job uses nothing but its own buffers and descriptor, so the loops
// share no state. A job must not wait for anything but its memory, because the others on its loop would wait, too.
//
// What a job uses must stay alive and unchanged until it has ended, and no job may be under way when this object is destroyed.
// Only the main loop's thread may use it, except for a start() before all other calls.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>
#include "core/async/ring.h"
#include "core/async/sync.h"

namespace skua {

class Loops {
public:
    // Handing over a job and getting its result costs about as much as copying half of this.
    static constexpr std::size_t kWorthBytes = 256u << 10;

    // With a `count` of 0, takes() is always false. `name` is that of the threads.
    Loops(Ring& main, unsigned count, std::string name, RingOptions options = {});
    ~Loops();
    Loops(const Loops&) = delete;
    // For a setting of `loops` (core/base/machine.h). With 1, the main loop is that one.
    static unsigned besideMain(unsigned loops) { return loops > 1 ? loops : 0; }

    // Starts the threads, once. After an error, those that have started do all the work.
    Result<> start();
    // Whether a job with so many bytes should go to a loop. The first such job starts the threads. The calls below need a thread.
    bool takes(std::size_t bytes);

    // Calls `job` with the ring of the next loop, on its thread. Jobs with the same key run on one loop, in order.
    void post(std::function<void(Ring&)> job, std::optional<u64> key = {});
    // The same, and waits until it has run.
    Task<> run(std::function<void()> work, std::optional<u64> key = {});
    // `begin` makes an Operation on the ring that it is given. The main loop calls `then` with the kernel's result.
    template <class Begin>
    void submit(Begin begin, std::function<void(int)> then) {
        post([&main = main_, begin, then = std::move(then)](Ring& ring) mutable {
            ring.spawn(relay(main, ring, begin, std::move(then)));
        });
    }
    // The same, and waits for that result.
    template <class Begin>
    Task<int> submit(Begin begin) {
        int result = 0;
        Event done;
        submit(begin, [&](int r) {
            result = r;
            done.set();
        });
        auto answered = done.wait();
        (void)co_await answered;
        co_return result;
    }
    u64 jobs() const { return jobs_; }

private:
    class Loop;
    template <class Begin>
    static Task<> relay(Ring& main, Ring& ring, Begin begin, std::function<void(int)> then) {
        Operation operation = begin(ring);
        (void)co_await operation;
        main.post([then = std::move(then), result = operation.result()] { then(result); });
    }

    Ring& main_;
    unsigned toStart_;
    const std::string name_;
    const RingOptions options_;
    std::vector<std::unique_ptr<Loop>> loops_;
    u64 jobs_ = 0, turns_ = 0;
};

// Runs `work` on a loop if so many bytes are worth it, and otherwise at once. `loops` may be null, as in the simulator.
Task<> computeOn(Loops* loops, std::size_t bytes, std::function<void()> work, std::optional<u64> key = {});

} // namespace skua
