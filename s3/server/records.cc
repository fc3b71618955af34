#include "s3/server/records.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <cstring>
#include "core/base/durable.h"
#include "core/base/log.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

Records::~Records() {
    if (log_ >= 0) ::close(log_);
}

Result<> Records::openLog(const std::string& path) {
    log_ = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, durable::kPrivate);
    if (log_ >= 0) return Ok{};
    return Error(fromErrno(errno), "the access log " + path + " cannot be opened: " + std::strerror(errno));
}

// The query is left out, because that of a signed URL would give access to the log's readers.
void Records::add(const Request& request, const Served& served, Wall now) {
    if (log_ >= 0) {
        const auto given = [](std::string_view text) { return text.empty() ? "-" : text; };
        const std::string path = percentEncoded(("/" + request.bucket + "/" + request.key).substr(0, 2048), Slash::kKeep);
        const std::string line =
            fmt::format("{} id={} address={} key={} operation={} path={} status={} error={} received={} sent={} ms={}\n",
                        isoDate(now.value / kSecond), served.id, served.address, given(served.key_name), served.operation, path,
                        served.status, given(served.error), served.received, served.sent, served.took_ns / kMillisecond);
        static log::OncePerSecond often;
        if (::write(log_, line.data(), line.size()) < 0 && often.allow())
            log::warn("access log not written why=\"{}\"", std::strerror(errno));
    }
    const std::lock_guard lock(mutex_);
    requests_[{served.operation, served.status}]++;
    received_ += served.received;
    sent_ += served.sent;
}

std::vector<net::Sample> Records::samples() const {
    const std::lock_guard lock(mutex_);
    std::vector<net::Sample> all{
        {"skua_s3_received_bytes_total", "Bytes of finished requests", {}, static_cast<double>(received_)},
        {"skua_s3_sent_bytes_total", "Bytes of finished responses", {}, static_cast<double>(sent_)}};
    for (const auto& [kind, count] : requests_)
        all.push_back({"skua_s3_requests_total",
                       "Requests, by S3's name of the operation and by HTTP status",
                       {{"operation", std::string(kind.first)}, {"status", std::to_string(kind.second)}},
                       static_cast<double>(count)});
    return all;
}

} // namespace skua::s3
