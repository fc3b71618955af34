#include "client/process.h"

#include <algorithm>
#include "core/base/machine.h"
#include "core/base/random.h"
#include "core/net/security/handshake.h"
#include "core/net/sockets/address.h"

namespace skua::client {

namespace {

constexpr u64 kFirstLook = 300 * kMillisecond, kLookEvery = 2 * kSecond, kProbe = 2 * kSecond;
constexpr u64 kReadEvery = 500 * kMillisecond; // the configuration, while the registry is away
constexpr std::size_t kMaxWhy = 160;           // of one address
constexpr unsigned kLoopEntries = 128;

// What was given where, so that messages can name it.
struct Given {
    std::vector<std::string> registry;
    std::string registry_from, key; // "SKUA_REGISTRY", "/etc/skua/skua.conf"; the key's file
    bool of_cluster = false;        // it is the cluster's key
};

struct Look {
    std::string why;       // by address
    bool hopeless = false; // each of them refuses us, and will
    bool refused = false, other_cluster = false;
};

Error clusterError(Code code, std::string detail) {
    Error e(code);
    e.detail = std::move(detail); // for people here: it may be longer than what goes over the wire
    return e;
}

// Asks every address who it is.
Task<Look> lookAt(net::Pool& pool, const Given& given) {
    Look look;
    look.hopeless = true;
    const std::string question = net::encodeRequest(registry::GetMap{});
    for (const std::string& address : given.registry) {
        net::GroupRequest ask;
        ask.group = kRegistryGroup;
        ask.body.value = question;
        net::Message message{net::Kind::kGroup, wire::encode(ask), {}};
        const net::Address to{address};
        auto answer = co_await pool.call(to, std::move(message), kProbe);
        std::string why;
        if (!answer) {
            const Error& e = answer.error();
            why = e.detail.empty() ? e.message() : e.detail;
            const bool other = why.contains(net::kOfAnotherCluster);
            look.other_cluster = look.other_cluster || other;
            const bool refused = e.code == Code::Denied || why.contains(net::kIsSuspended);
            look.refused = look.refused || refused;
            look.hopeless = look.hopeless && (other || refused || e.code == Code::NotSupported);
        } else {
            net::GroupReply reply;
            const bool understood = wire::decode(answer->body, reply);
            why = !understood                           ? "its answer is not understood"
                  : reply.error.code == Code::Ok        ? "it responds now; try again"
                  : reply.error.code == Code::NotLeader ? "it is not the registry's leader, and does not know the leader"
                                                        : reply.error.message();
            look.hopeless = false;
        }
        if (!why.starts_with(address)) why = address + ": " + why;
        if (look.refused && look.why.contains(why.substr(address.size(), kMaxWhy / 2))) continue; // All refuse for one reason.
        look.why += (look.why.empty() ? "" : "; ") + why.substr(0, kMaxWhy);
    }
    co_return look;
}

Error noMap(const Given& given, const Look& look) {
    const std::string named = " (the address comes from " + given.registry_from + ")";
    if (look.refused)
        return clusterError(Code::Denied, look.why + "; the key comes from " + given.key +
                                              (given.of_cluster ? ". Copy the present cluster.key from a server"
                                               : look.why.contains("`skua admin key extend`")
                                                   ? ""
                                                   : ". Name a key of this cluster with `key` in skua.conf, or with SKUA_KEY; "
                                                     "`skua admin key add` on a server makes one"));
    if (look.other_cluster)
        return clusterError(Code::Unavailable, look.why + ", to which the key " + given.key +
                                                   " belongs. Correct the address in " + given.registry_from +
                                                   ", or use that cluster's key");
    if (look.hopeless) return clusterError(Code::NotSupported, look.why);
    return clusterError(
        Code::Unavailable,
        look.why + named +
            ". Is the cluster running? `skua cluster up` starts a local one. If it runs, its registry may have lost its "
            "majority (docs/operating/recovery.md)");
}

// Sets `file`.
Result<net::Credentials> credentialsOf(const Config& config, const std::string& administrator, std::string& file) {
    if (!administrator.empty()) {
        TRY(file, config.clusterKey());
        TRY(const net::Keys keys, net::Keys::load(file));
        return net::Credentials::server(keys, administrator);
    }
    file = config.path("key");
    if (file.empty())
        return Error(Code::NotFound, (config.file().empty() ? "SKUA_KEY" : config.file()) +
                                         ": `key` is missing; it names the file with the client's key");
    return net::Credentials::loadClient(file);
}

} // namespace

Result<std::unique_ptr<Process>> Process::make(ProcessOptions options) {
    std::unique_ptr<Process> process(new Process());
    TRY(process->config_, Config::find(options.config));
    const Config& config = process->config_;
    ClientOptions client = options.client;
    client.registry = options.registry;
    if (client.registry.empty()) {
        auto registry = config.registry();
        if (!registry && config.file().empty())
            return Error(Code::NotFound,
                         "no cluster is configured; start one with `skua cluster up`, or name a configuration with --config FILE "
                         "or SKUA_CONFIG");
        TRY(client.registry, registry);
    }
    TRY(client.reservation_s, config.seconds("reservation"));
    Given given;
    given.registry = client.registry;
    given.of_cluster = !options.administrator.empty();
    given.registry_from = options.registry.empty() ? config.source("registry") : "--registry";
    TRY_OK(net::checkRegistry(options.registry, config));
    const char* const setting = options.administrator.empty() ? "key" : "cluster_key";
    TRY(net::Credentials credentials, credentialsOf(config, options.administrator, given.key));
    TRY_OK(config.checkCluster(setting, credentials.cluster, options.registry));
    process->credentials_ = credentials;
    if (options.administrator.empty()) options.pool.key_file = given.key;
    while (client.client.value == 0) client.client = ClientId{randomFromKernel()};
    client.seed = randomFromKernel();
    if (options.loops == 0) { TRY(options.loops, loopCount(config, usableProcessors())); }
    if (!options.shared_ring) { TRY(process->ownRing_, Ring::make(options.ring)); }
    process->ring_ = options.shared_ring ? options.shared_ring : process->ownRing_.get();
    process->loops_ = std::make_unique<Loops>(*process->ring_, Loops::besideMain(options.loops), "data loop",
                                              RingOptions{.entries = kLoopEntries, .sqe128 = options.ring.sqe128});
    options.pool.loops = process->loops_.get();
    process->pool_ = std::make_unique<net::Pool>(*process->ring_, std::move(credentials), options.pool);
    process->client_ = std::make_unique<Client>(*process->ring_, *process->pool_, std::move(client));
    process->coder_ = std::make_unique<Offload>(*process->ring_, options.loops, "coder");
    process->client_->coder = process->coder_.get();
    process->client_->loops = process->loops_.get();
    if (options.registry.empty() && !config.file().empty()) {
        Process* self = process.get();
        self->client_->cluster.registryAway = [self] {
            const Monotonic now = self->ring_->now();
            if (self->tasks_.running() > 0 || now.value < self->read_.value + kReadEvery) return;
            self->read_ = now;
            if (!self->reader_) self->reader_ = std::make_unique<Offload>(*self->ring_, 1, "config");
            self->tasks_.spawn(self->readAgain());
        };
    }
    const u64 end = process->ring_->now().value + options.start_limit_ns;
    auto started = process->run(process->client_->start(std::min(kFirstLook, options.start_limit_ns)));
    bool told = false;
    while (!started) {
        given.registry.clear();
        for (const net::Address& a : process->client_->cluster.registry()) given.registry.push_back(a.text);
        const Look look = process->run(lookAt(*process->pool_, given));
        const u64 now = process->ring_->now().value;
        if (process->client_->cluster.known()) break;
        if (look.hopeless || now >= end) return noMap(given, look);
        started = process->run(process->client_->cluster.waitForMap(std::min(kLookEvery, end - now)));
        if (started || told || !options.waiting) continue;
        options.waiting(look.why);
        told = true;
    }
    if (net::isNamed(process->credentials_.version)) TRY_OK(process->run(process->client_->learnLimits()));
    return process;
}

Task<> Process::readAgain() {
    const std::string file = config_.file();
    std::vector<std::string> registry;
    Offload::Job job = reader_->run([&] {
        const auto config = Config::load(file);
        if (!config) return;
        if (const auto found = config->registry()) registry = *found;
    });
    co_await job;
    client_->cluster.setRegistry(registry);
}

Process::~Process() {
    if (!client_) return;
    client_->cluster.registryAway = {};
    // Calls under way end with the pool, then the tasks that made them.
    client_->stop();
    (void)run(pool_->stop());
    (void)run(client_->stopped());
    (void)run(tasks_.all());
}

} // namespace skua::client
