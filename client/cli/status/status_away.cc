#include "client/cli/status/status_away.h"

#include <cstdio>
#include <filesystem>
#include <sstream>
#include "client/cli/status/status_text.h"
#include "core/base/config.h"
#include "core/net/handshake.h"
#include "core/net/keys.h"
#include "core/net/pool.h"

namespace skua::cli {

namespace {

constexpr u64 kStartLimit = 4 * kSecond; // a new leader is chosen within one or two

bool isLocal(const Config& config) {
    std::error_code ec;
    return std::filesystem::exists(std::filesystem::absolute(config.file(), ec).parent_path() / "run", ec);
}

Task<> ask(net::Pool& pool, std::string address, char& silent) {
    net::GroupRequest question;
    question.group = kRegistryGroup;
    question.body.value = net::encodeRequest(registry::GetMap{});
    net::Message message;
    message.kind = net::Kind::kGroup;
    message.body = wire::encode(question);
    const net::Address to{address};
    const auto answer = co_await pool.call(to, std::move(message), kSecond);
    silent = !answer;
    co_return Ok{};
}

Task<> askAll(net::Pool& pool, const std::vector<std::string>& registry, std::vector<std::string>& silent) {
    std::vector<char> away(registry.size());
    TaskGroup asked;
    for (std::size_t i = 0; i < registry.size(); i++) asked.spawn(ask(pool, registry[i], away[i]));
    co_await asked.all();
    for (std::size_t i = 0; i < registry.size(); i++)
        if (away[i]) silent.push_back(registry[i]);
    co_return Ok{};
}

} // namespace

int withProcessOrAdvice(const Settings& settings, const std::function<int(client::Process&)>& work, net::CallerLimits limits) {
    const auto config = Config::find(settings.config);
    const auto registry = config ? config->registry() : Result<std::vector<std::string>>(Code::NotFound);
    if (!registry || config->file().empty() || isLocal(*config)) return withProcess(settings, work, limits);
    client::ProcessOptions options;
    options.config = settings.config;
    options.client.limits = limits;
    options.start_limit_ns = kStartLimit;
    const auto process = client::Process::make(std::move(options));
    if (process) return work(**process);
    const Error& e = process.error();
    const auto key = net::Credentials::loadClient(config->path("key"));
    // Another key or address is needed: that is said there.
    if (e.code != Code::Unavailable || e.detail.find(net::kOfAnotherCluster) != std::string::npos || !key) return fail(e);
    const auto ring = Ring::makeOrExit({.entries = 64});
    net::Pool pool(*ring, *key);
    std::vector<std::string> silent;
    (void)runBlocking(*ring, askAll(pool, *registry, silent));
    (void)runBlocking(*ring, pool.stop());
    std::istringstream lines(notWorkingText(*registry, silent)); // fail() shows line breaks as '\\012'
    std::string line;
    if (std::getline(lines, line)) (void)fail(line);
    while (std::getline(lines, line)) std::fprintf(stderr, "%s\n", line.c_str());
    return kFailed;
}

} // namespace skua::cli
