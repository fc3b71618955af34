// SharedQuestion: a question to the servers that several callers share, and for which they wait only briefly.
//
// The question goes on in the background when its callers stop waiting, so they can continue with what was last known while
// servers are away. The object belongs to the clock's thread, and may be destroyed while its question is under way.
#pragma once

#include <memory>
#include "core/async/sync.h"

namespace skua::client {

class SharedQuestion {
public:
    bool underWay() const { return asked_ && !asked_->done.isSet(); }
    // Starts `question` at once, unless an earlier one is under way. The returned task waits until the answer has come, or the
    // question is `patience_ns` old. It returns the error of the question, or Ok if there is no answer yet.
    Task<Result<>> ask(Clock& clock, TaskGroup& tasks, u64 patience_ns, Task<Result<>> question) {
        const bool begins = !underWay();
        if (begins) asked_ = std::make_shared<Asked>(Monotonic{clock.now().value + patience_ns});
        Task<Result<>> answer = wait(clock, asked_);
        if (begins) tasks.spawn(run(asked_, std::move(question)));
        return answer;
    }

private:
    struct Asked {
        explicit Asked(Monotonic due) : due(due) {}
        const Monotonic due;
        Event done;
        Result<> result = Ok{};
    };
    static Task<> run(std::shared_ptr<Asked> asked, Task<Result<>> question) {
        asked->result = co_await std::move(question);
        asked->done.set();
    }
    static Task<Result<>> wait(Clock& clock, std::shared_ptr<Asked> asked) {
        if (const Monotonic now = clock.now(); now < asked->due) {
            auto waiting = asked->done.wait(clock, asked->due.value - now.value);
            (void)co_await waiting;
        }
        co_return asked->result;
    }

    std::shared_ptr<Asked> asked_;
};

} // namespace skua::client
