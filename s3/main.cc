// skua-s3: flags, then run. The main loop accepts connections and hands them to the workers in turn.
#include <netinet/tcp.h>
#include <unistd.h>
#include <cstdio>
#include "core/async/signals.h"
#include "core/base/descriptors.h"
#include "core/base/durable.h"
#include "core/base/flags.h"
#include "core/base/log.h"
#include "core/base/machine.h"
#include "core/base/text.h"
#include "core/net/sockets/socket.h"
#include "s3/server/worker.h"

using namespace skua;

namespace {

struct Options {
    std::string config, listen = "127.0.0.1:9000", certificate, key, domain, monitor, access_log, address_file, log_file,
                        log_level = "info", spool = "/var/tmp";
    u64 loops = 0, memory = 0, connections = 4096, timeout_s = 30;
};

Options optionsFrom(int argc, char** argv) {
    Options o;
    Flags flags("skua-s3", "Serves the files of a cluster over S3. It needs the cluster's key.");
    flags.option("--config", o.config,
                 "Configuration file (default: SKUA_CONFIG, ./skua.conf, ~/.config/skua/skua.conf, /etc/skua/skua.conf)");
    flags.option("--listen", o.listen, "Address to listen on; with port 0 the kernel chooses a port");
    flags.option("--certificate", o.certificate, "Serve HTTPS with the certificate chain in this PEM file");
    flags.option("--certificate-key", o.key, "PEM file with the certificate's private key (default: the certificate's file)");
    flags.option("--domain", o.domain, "The host BUCKET.DOMAIN names a bucket, too (default: only paths do)");
    flags.option("--loops", o.loops, "Number of event loops; 0: `loops` of the configuration, or one for every two processors");
    flags.option("--memory", o.memory, kInBytes, "Memory for large transfers; 0: a quarter of the machine's");
    flags.option("--spool", o.spool, "Folder for the bytes of uploads that wait and do not fit into memory");
    flags.option("--connections", o.connections, "Most connections at a time; further ones are closed at once");
    flags.option("--timeout", o.timeout_s, kInSeconds,
                 "A connection ends when it has been silent or slower than 1 KiB/s for this time");
    flags.option("--monitor", o.monitor, net::kMonitorHelp);
    flags.option("--access-log", o.access_log, "File that gets a line for each request");
    flags.option("--address-file", o.address_file, "File that gets the gateway's address when it listens");
    flags.option("--log", o.log_file, "Log file, rotated at 5 x 16 MiB (default: stderr)");
    flags.option("--log-level", o.log_level, "How much to log: debug, info, warn or error");
    flags.parse(argc, argv);
    if (o.connections == 0 || o.timeout_s == 0 || (o.certificate.empty() && !o.key.empty())) {
        std::fprintf(stderr,
                     "skua-s3: --connections and --timeout must be at least 1, and --certificate-key needs --certificate\n");
        std::exit(2);
    }
    return o;
}

class Server {
public:
    Server(client::Process& process, const Options& options, unsigned loops)
        : ring_(process.ring()),
          process_(process),
          options_(options),
          keys_(process),
          workers_(loops),
          loops_(ring_, loops, "s3 loop") {}

    Result<> start() {
        if (!options_.certificate.empty()) {
            TRY(gateway_.certificate,
                s3::loadCertificate(options_.certificate, options_.key.empty() ? options_.certificate : options_.key));
        }
        gateway_.domain = lowered(options_.domain);
        gateway_.spool_folder = options_.spool;
        if (::access(options_.spool.c_str(), W_OK | X_OK) != 0)
            log::warn("cannot write to --spool, so uploads that do not fit into memory get SlowDown folder={}", options_.spool);
        gateway_.patience_ns = options_.timeout_s * kSecond;
        gateway_.memory = (options_.memory != 0 ? options_.memory : usableMemory() / 4) / workers_.size();
        if (!options_.access_log.empty()) TRY_OK(records_.openLog(options_.access_log));
        if (!options_.monitor.empty()) TRY_OK(monitor_.start(options_.monitor));
        TRY_OK(loops_.start());
        TRY(const net::Listening listening, net::listenOn(options_.listen));
        listening_ = listening.fd;
        const std::string address = listening.address.text().text;
        log::info("serves S3 address={} https={} loops={} monitor={}", address, gateway_.certificate != nullptr, workers_.size(),
                  monitor_.address());
        if (!gateway_.certificate && !listening.address.loopback())
            log::warn("files travel in clear; --certificate turns on HTTPS");
        if (!options_.address_file.empty()) TRY_OK(durable::writeFile(options_.address_file, address + "\n", durable::kShared));
        return Ok{};
    }

    Task<> run(Signals& signals) {
        for (u64 n = 0; n < workers_.size(); n++)
            loops_.post([this, n](Ring& ring) { workers_[n] = std::make_unique<s3::Worker>(ring, gateway_); }, n);
        TaskGroup tasks;
        tasks.spawn(keys_.run());
        tasks.spawn(accept());
        tasks.spawn(observe());
        const int signal = co_await signals.wait();
        stopping_.set();
        ::shutdown(listening_, SHUT_RDWR);
        ring_.cancelNow(listening_);
        for (u64 n = 0; n < workers_.size(); n++) loops_.post([this, n](Ring& ring) { ring.spawn(endWorker(n)); }, n);
        while (ended_ < workers_.size()) co_await sleepFor(ring_, 10 * kMillisecond);
        keys_.stop();
        process_.client().stop();
        co_await tasks.all();
        log::info("stopped signal={}", signal);
    }

private:
    Task<> endWorker(u64 n) {
        co_await workers_[n]->stop();
        workers_[n].reset();
        ended_++;
    }

    Task<> accept() {
        log::OncePerSecond often;
        for (u64 turn = 0; !stopping_.isSet(); turn++) {
            net::SocketAddress from;
            Operation accepting = ring_.accept(listening_, from.get(), &from.size);
            (void)co_await accepting;
            const int fd = accepting.result(), on = 1;
            if (fd == -EMFILE || fd == -ENFILE) noteNoDescriptor();
            if (fd < 0) {
                co_await sleepFor(ring_, 20 * kMillisecond);
            } else if (stopping_.isSet() || gateway_.connections >= options_.connections) {
                if (often.allow())
                    log::warn("connection refused peer={} connections={}{}", from.text().text, gateway_.connections.load(),
                              often.skipped());
                ::close(fd);
            } else {
                gateway_.connections++;
                (void)::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
                const u64 n = turn % workers_.size();
                loops_.post([this, n, fd, address = from.text().text](Ring&) { workers_[n]->adopt(fd, address); }, n);
            }
        }
    }

    Task<> observe() {
        while (!stopping_.isSet()) {
            net::Observed now{records_.samples(), {keys_.trouble(), descriptorTrouble()}};
            now.samples.push_back(
                {"skua_s3_connections", "Open connections of S3 clients", {}, static_cast<double>(gateway_.connections)});
            std::erase(now.troubles, "");
            monitor_.publish(std::move(now));
            auto due = stopping_.wait(ring_, kSecond);
            (void)co_await due;
        }
    }

    Ring& ring_;
    client::Process& process_;
    const Options& options_;
    net::Monitor monitor_;
    s3::KeyFeed keys_;
    s3::Records records_;
    s3::Gateway gateway_{keys_, records_, {}, {}};
    std::vector<std::unique_ptr<s3::Worker>> workers_; // Each is used only on its own loop.
    std::atomic<u64> ended_ = 0;
    Loops loops_;
    int listening_ = -1;
    Event stopping_;
};

Result<> serve(const Options& options) {
    TRY(const log::Level level, log::levelOf(options.log_level));
    TRY_OK(log::start({options.log_file, level, "skua-s3"}));
    (void)raiseFileLimit();
    client::ProcessOptions wish;
    wish.config = options.config;
    wish.administrator = "s3";
    wish.loops = 1;
    wish.client.limits.total_ns = 5 * kSecond;
    TRY(const auto process, client::Process::make(std::move(wish)));
    TRY(const unsigned loops, loopCount(options.loops, process->config(), usableProcessors()));
    Signals signals(process->ring());
    Server server(*process, options, loops);
    TRY_OK(server.start());
    (void)process->run(server.run(signals));
    return Ok{};
}

} // namespace

int main(int argc, char** argv) {
    const Options options = optionsFrom(argc, argv);
    const Result<> served = serve(options);
    if (served) return 0;
    const std::string why = served.error().detail.empty() ? served.error().message() : served.error().detail;
    if (!options.log_file.empty()) log::error("cannot serve why=\"{}\"", why);
    std::fprintf(stderr, "skua-s3: %s\n", why.c_str());
    return 1;
}
