// Records: the metrics and the access log of a gateway. Any thread may use it.
#pragma once

#include <map>
#include <mutex>
#include "core/net/monitoring/monitor.h"
#include "s3/protocol/message.h"

namespace skua::s3 {

struct Served {
    std::string id, address, key_name; // the key is known only if its signature was right
    std::string_view operation = "none";
    std::string_view error{};
    int status = 0;
    u64 received = 0, sent = 0, took_ns = 0;
};

class Records {
public:
    Records() = default;
    ~Records();
    Records(const Records&) = delete;

    Result<> openLog(const std::string& path); // before the first add()
    void add(const Request& request, const Served& served, Wall now);
    std::vector<net::Sample> samples() const;

private:
    int log_ = -1;
    mutable std::mutex mutex_;
    std::map<std::pair<std::string_view, int>, u64> requests_; // guarded by mutex_, like the next two
    u64 received_ = 0, sent_ = 0;
};

} // namespace skua::s3
