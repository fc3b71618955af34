// Monitor: what a process tells those who watch it, over HTTP: /metrics for Prometheus, and /healthz, which answers 200 or, with
// the reasons, 503. It also answers 503 if the process's loop has stopped calling publish(), or if no descriptor is left.
//
// It only reads, and asks for no key: it tells names of servers, disks and groups, and none of files. So it should listen on
// loopback, or in a network of administrators.
//
//   Monitor monitor;
//   TRY_OK(monitor.start("127.0.0.1:9711"));
//   monitor.publish({samples, troubles});        every few seconds
//
// A role may serve more than that: addPage(), as the registry does with its web page (registry/page.h).
//
// Thread-safety: publish() and the threads of the HTTP server may run at the same time.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "core/base/result.h"
#include "core/base/types.h"

namespace skua::net {

struct Sample {
    // As Prometheus wants it: skua_disk_free_bytes; a counter, which only grows while the process runs, ends in _total.
    // The parts of a histogram end in _bucket (with the label `le`), _sum and _count.
    std::string name;
    std::string help;
    std::vector<std::pair<std::string, std::string>> labels;
    double value = 0;
};
struct Observed {
    std::vector<Sample> samples;       // those of one name together
    std::vector<std::string> troubles; // whole sentences; none: the process is healthy
};

// The text format of Prometheus.
std::string promText(const std::vector<Sample>& samples);

struct Page {
    std::string path; // "/"
    std::string type; // "text/html; charset=utf-8"
    // Called by threads of the HTTP server, by several at the same time.
    std::function<std::string()> body;
};
// Each Monitor that this process starts later also serves this page. Not thread-safe: call it before there are threads.
void addPage(Page page);

inline constexpr u64 kObserveNs = 5 * kSecond; // between two calls of publish()

class HttpServer;

class Monitor {
public:
    // The loop stands still if publish() has not been called for `still_ns`.
    explicit Monitor(u64 still_ns = 2 * kObserveNs);
    ~Monitor();

    // HOST:PORT; port 0: any that is free. From now on requests are answered.
    Result<> start(const std::string& address);
    const std::string& address() const { return address_; }
    void publish(Observed now);
    // Closes the port, and waits for the pages that are being made.
    void stop();

private:
    std::string troubles();

    const std::chrono::nanoseconds still_;
    std::unique_ptr<HttpServer> http_;
    std::string address_;
    std::mutex mutex_;
    std::string metrics_, trouble_ = "starting\n";                   // under mutex_
    std::optional<std::chrono::steady_clock::time_point> published_; // under mutex_
};

inline constexpr const char* kMonitorHelp =
    "Address for /metrics (Prometheus) and /healthz, as 127.0.0.1:9711; it asks for no key. Default: none";

} // namespace skua::net
