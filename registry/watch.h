// Watch: asks the cluster's servers for what the web page shows, as a client does. So each member of the registry can serve the
// page, also if another one leads.
//
// It asks only while somebody reads the page or the metrics, and at most once a second, however many look. Thread-safe: it runs
// on the caller's thread and shares nothing with the server.
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <string>
#include "core/base/flags.h"
#include "registry/overview.h"

namespace skua::registry {

class Watch {
public:
    // `name`: of this server. The rest says where the key is, and the registry.
    Watch(std::string name, Common common) : name_(std::move(name)), common_(std::move(common)) {}
    std::string json();    // overview.h; takes up to three seconds if servers do not answer
    std::string metrics(); // the same for Prometheus

private:
    using Time = std::chrono::steady_clock::time_point;
    Result<Seen> ask() const;

    const std::string name_;
    const Common common_;
    std::mutex asking_; // who holds it asks the servers, and only that one changes what is below
    std::mutex mutex_;  // held for moments
    std::string last_;  // the answer
    std::string metrics_ = clusterMetrics(nullptr);
    Time lastAt_, mapAt_;
    ClusterMap map_; // the newest that is known
};

} // namespace skua::registry
