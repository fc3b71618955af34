// Connections, and what fork() does to them.
#include "client/api/connection.h"

#include <fmt/format.h>
#include <filesystem>
#include <set>
#include "client/budgets.h"
#include "client/tree/volumes.h"
#include "core/base/log.h"
#include "core/base/machine.h"
#include "core/base/values.h"
#include "core/base/version.h"

struct skua_fs {
    skua::client::ProcessOptions options;
    std::shared_ptr<skua::api::Engine> engine; // guarded by Connections::lock
};

namespace skua::api {

namespace {

constexpr auto kEndsWithin = std::chrono::seconds(2); // otherwise the engine ends in the background

struct Connections {
    std::mutex lock;
    std::set<skua_fs*> all;
    std::vector<std::shared_ptr<Engine>> engines;     // of this process, also those of closed connections that have not ended yet
    std::vector<std::shared_ptr<Engine>> ofAncestors; // A child has no threads for them, and must not touch them.
};
Connections& connections();

// A lock that another thread holds during fork() would stay locked in the child.
void beforeFork() {
    const Uncancelled uncancelled;
    connections().lock.lock();
    for (const auto& engine : connections().engines) engine->pause();
}

void afterForkInParent() {
    for (const auto& engine : connections().engines) engine->resume();
    connections().lock.unlock();
}

void afterForkInChild() {
    for (auto& engine : std::exchange(connections().engines, {})) connections().ofAncestors.push_back(std::move(engine));
    for (skua_fs* fs : connections().all)
        if (fs->engine) connections().ofAncestors.push_back(std::move(fs->engine));
    connections().lock.unlock();
}

Connections& connections() {
    static Connections* const only = [] {
        const char* const level = std::getenv("SKUA_LOG_LEVEL");
        const auto wanted = log::levelOf(level ? level : "");
        (void)log::start({.level = wanted ? *wanted : log::Level::kError, .name = "libskua"});
        pthread_atfork(beforeFork, afterForkInParent, afterForkInChild);
        return new Connections();
    }();
    return *only;
}

Result<client::ProcessOptions> optionsFrom(const char* config, const char* text) {
    client::ProcessOptions options;
    // A child must find the same cluster, also in another directory.
    TRY(const Config found, Config::find(config ? config : ""));
    std::error_code unknown;
    if (!found.file().empty()) options.config = std::filesystem::absolute(found.file(), unknown);
    client::fitBudgets(options.client, usableMemory(), vfs::Options().dirty_mib << 20);
    u64& timeout_ns = options.client.limits.total_ns;
    for (const std::string& option : splitList(text ? text : "")) {
        if (!option.starts_with("timeout="))
            return Error(Code::Invalid, "'" + option + "' is not an option; there is only timeout=TIME");
        TRY(const u64 ns, parseDuration(option.substr(option.find('=') + 1)));
        if (ns < kSecond || ns > 365 * kDay) return Error(Code::Invalid, "the timeout must be between a second and a year");
        options.start_limit_ns = timeout_ns = options.client.space_wait_ns = ns;
        options.client.limits.attempt_ns = std::min(ns, options.client.limits.attempt_ns);
    }
    options.client.patience = {timeout_ns, timeout_ns, timeout_ns, false};
    return options;
}

Task<Result<>> checkVolume(Request& request) { return client::checkOwnVolume(request.session->vfs.client.metadata); }
Task<Result<>> closeEverything(Request& request) { return request.session->closeAll(request); }
Task<Result<>> closeHandle(Request& request, skua_file file) { return request.session->close(request, file); }

void release(skua_fs* fs, std::chrono::milliseconds patience) {
    {
        const std::lock_guard hold(connections().lock);
        connections().all.erase(fs);
    }
    const std::unique_ptr<skua_fs> last(fs);
    if (!fs->engine) return;
    fs->engine->stop();
    fs->engine->awaitEnd(patience);
}

} // namespace

std::shared_ptr<Engine> presentEngine(const skua_fs& fs) {
    const std::lock_guard hold(connections().lock);
    return fs.engine;
}

std::shared_ptr<Engine> engineOf(skua_fs& fs) {
    const std::lock_guard hold(connections().lock);
    if (fs.engine && !fs.engine->ended()) return fs.engine;
    std::erase_if(connections().engines, [](const auto& engine) { return engine->ended(); });
    return fs.engine = connections().engines.emplace_back(Engine::start(fs.options));
}

skua_file openHandle(skua_fs* fs, Task<Result<>> (*work)(Request&, std::string, skua_file, int, u32), const char* path, int flags,
                     u32 mode) {
    static std::atomic<skua_file> last = 0;
    const Uncancelled uncancelled;
    const skua_file number = ++last;
    const int outcome = perform(fs, work, path, number, flags, mode);
    if (outcome == 0) return number;
    if (fs && path) performLater(*fs, closeHandle, number);
    return outcome;
}

i64 copyOut(const std::string& bytes, void* into, std::size_t size) {
    if (size == 0) return std::ssize(bytes);
    if (!into) return missingArgument();
    if (size < bytes.size()) return fail(ERANGE, fmt::format("the buffer has {} bytes, but {} are needed", size, bytes.size()));
    return static_cast<i64>(bytes.copy(static_cast<char*>(into), size));
}

} // namespace skua::api

using namespace skua;
using namespace skua::api;

const char* skua_release() { return kRelease; }

void skua_free(void* memory) { std::free(memory); }

int skua_connect(const char* config, const char* options, skua_fs** fs) {
    if (!fs) return missingArgument();
    *fs = nullptr;
    const Uncancelled uncancelled;
    Connections& open = connections();
    auto wanted = optionsFrom(config, options);
    if (!wanted) return fail(toErrno(wanted.code()), wanted.error().message());
    auto* const made = new skua_fs{std::move(*wanted), nullptr};
    {
        const std::lock_guard hold(open.lock);
        open.all.insert(made);
    }
    const int outcome = perform(made, checkVolume);
    if (outcome == 0) *fs = made;
    else release(made, {});
    return outcome;
}

int skua_disconnect(skua_fs* fs) {
    const Uncancelled uncancelled;
    if (!fs) return missingArgument();
    const int outcome = fs->engine && !fs->engine->ended() ? perform(fs, closeEverything) : 0;
    release(fs, outcome == -EINTR ? std::chrono::seconds(0) : kEndsWithin);
    return outcome;
}

int skua_close(skua_fs* fs, skua_file file) {
    if (fs && !presentEngine(*fs)) // A child that only drops its parent's files need not connect.
        return fail(EBADF, "the file is not open in this process");
    return perform(fs, closeHandle, file);
}
