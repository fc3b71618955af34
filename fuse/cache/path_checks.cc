#include "fuse/cache/path_checks.h"

#include <algorithm>
#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {
constexpr u64 kConfirmedWithin = kSecond;
constexpr u64 kRepeatedWithin = 10 * kSecond;
} // namespace

PathChecks::Stage PathChecks::stageOf(pid_t caller) const {
    const auto found = threads_.find(caller);
    return found != threads_.end() && mount_.clock.now().value < found->second.until ? found->second.stage : Stage::kUnchecked;
}

void PathChecks::note(pid_t caller, Stage stage) {
    const u64 now = mount_.clock.now().value;
    if (threads_.size() >= kMostThreads) std::erase_if(threads_, [&](const auto& one) { return one.second.until <= now; });
    if (threads_.size() >= kMostThreads) threads_.clear();
    threads_[caller] = {stage, now + kRepeatedWithin};
}

void PathChecks::refusedElsewhere(pid_t caller) {
    if (stageOf(caller) != Stage::kRefused) note(caller, Stage::kRefusedElsewhere);
}

Error PathChecks::refuse(pid_t caller) {
    note(caller, Stage::kRefused);
    return Error(Code::Stale, "a name in the path may refer to another directory by now");
}

bool PathChecks::needsCheck(const NodePtr& dir) const {
    const KernelNode::DirectoryName& name = kernel(dir).asDirectory;
    const u64 now = mount_.clock.now().value;
    if (now >= name.usedUntil || now < name.trustedAt + kPathTimeout || mount_.caches.hasTold(name.expiredIn)) return false;
    return mount_.nodes.hinted(dir->dir, dir->name) == dir; // Otherwise the kernel knows that it is removed or replaced.
}

std::vector<NodePtr> PathChecks::dueAbove(const Node& node) const {
    std::vector<NodePtr> due;
    const auto from = [&](InodeId dir) {
        for (const NodePtr& one : mount_.nodes.upFrom(dir))
            if (needsCheck(one) && !std::ranges::count(due, one)) due.push_back(one);
    };
    if (node.directory()) from(node.id);
    else
        for (const Node::Used& used : node.usedNames()) from(used.name.dir);
    return due;
}

Task<> PathChecks::confirm(NodePtr dir) {
    KernelNode::DirectoryName& name = kernel(dir).asDirectory;
    const auto named = co_await mount_.client.metadata.checkNamed(dir->dir, dir->name, dir->id);
    if (named) name.trustedAt = mount_.clock.now().value;
    std::exchange(name.confirming, nullptr)->set();
    co_return Ok{};
}

// False: the kernel is told to forget some of the names.
Task<bool> PathChecks::confirmAll(std::vector<NodePtr> due) {
    const u64 begun = mount_.clock.now().value, until = begun + kConfirmedWithin;
    std::vector<std::shared_ptr<Event>> answers;
    for (const NodePtr& dir : due) {
        std::shared_ptr<Event>& confirming = kernel(dir).asDirectory.confirming;
        const bool first = !confirming;
        if (first) confirming = std::make_shared<Event>();
        answers.push_back(confirming);
        if (first) mount_.start(confirm(dir));
    }
    for (const std::shared_ptr<Event>& answer : answers) {
        auto waiting = answer->wait(mount_.clock, until - std::min(until, mount_.clock.now().value));
        (void)co_await waiting;
    }
    std::erase_if(due, [begun](const NodePtr& dir) { return kernel(dir).asDirectory.trustedAt >= begun; });
    for (const NodePtr& dir : due) mount_.caches.expire({dir->dir, dir->name});
    co_return due.empty();
}

Task<Result<bool>> PathChecks::beforeUse(NodePtr node, pid_t caller) {
    const Stage stage = stageOf(caller);
    threads_.erase(caller);
    if (stage == Stage::kToRefuse) co_return refuse(caller);
    if (stage != Stage::kUnchecked) co_return stage == Stage::kRefused;
    std::vector<NodePtr> due = dueAbove(*node);
    if (due.empty()) co_return false;
    const bool confirmed = co_await confirmAll(std::move(due));
    if (!confirmed) co_return refuse(caller);
    co_return false;
}

// The kernel drops the name and looks it up once more. That lookup can be refused.
void PathChecks::foundNothing(InodeId dir, const std::string& name, pid_t caller) {
    if (stageOf(caller) == Stage::kToRefuse) mount_.nodes.unhint(dir, name);
}

// If the kernel only revalidates a name, an error does not reach the program's call. The kernel would drop the name, with all
// that is mounted below it, and look it up once more. And mkdir() and the like are not repeated if their lookup fails.
// So such lookups are answered, and the call's next request is refused.
Task<Result<>> PathChecks::beforeLookup(NodePtr dir, std::string name, pid_t caller) {
    const Stage stage = stageOf(caller);
    if (stage == Stage::kUnchecked) {
        std::vector<NodePtr> due = dueAbove(*dir);
        if (due.empty()) co_return Ok{};
        const bool confirmed = co_await confirmAll(std::move(due));
        if (confirmed) co_return Ok{};
    } else if (stage != Stage::kToRefuse) {
        co_return Ok{};
    }
    if (!mount_.nodes.hinted(dir->id, name) && callers::opens(caller)) co_return refuse(caller);
    note(caller, Stage::kToRefuse);
    co_return Ok{};
}

} // namespace skua::fuse
