#include "core/net/monitoring/monitor.h"

#include <fmt/format.h>
#include <set>
#include "core/base/descriptors.h"
#include "core/base/text.h"
#include "core/net/monitoring/http_server.h"

namespace skua::net {

namespace {
// Pages may only use what they bring along, and no other site may show them in a frame.
constexpr const char* kPageMay =
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

std::vector<Page>& pages() {
    static std::vector<Page> all;
    return all;
}

std::string escaped(const std::string& text, bool quotes) {
    std::string out;
    for (const char c : text) {
        if (c == '\\') out += "\\\\";
        else if (c == '\n') out += "\\n";
        else if (c == '"' && quotes) out += "\\\"";
        else out += c;
    }
    return out;
}

// What a sample belongs to, and its type.
std::pair<std::string, const char*> familyOf(const std::string& name) {
    for (const std::string_view part : {"_bucket", "_sum", "_count"})
        if (name.ends_with(part)) return {name.substr(0, name.size() - part.size()), "histogram"};
    return {name, name.ends_with("_total") ? "counter" : "gauge"};
}
} // namespace

std::string promText(const std::vector<Sample>& samples) {
    std::string text;
    std::set<std::string> described;
    for (const Sample& s : samples) {
        const auto [name, type] = familyOf(s.name);
        if (described.insert(name).second)
            text += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, escaped(s.help, false), type);
        text += s.name;
        for (std::size_t i = 0; i < s.labels.size(); i++)
            text += fmt::format("{}{}=\"{}\"", i == 0 ? "{" : ",", s.labels[i].first, escaped(s.labels[i].second, true));
        text += fmt::format("{} {}\n", s.labels.empty() ? "" : "}", s.value);
    }
    return text;
}

void addPage(Page page) { pages().push_back(std::move(page)); }

Monitor::Monitor(u64 still_ns) : still_(still_ns) {}

Monitor::~Monitor() { stop(); }

void Monitor::stop() { http_.reset(); }

Result<> Monitor::start(const std::string& address) {
    const auto colon = address.rfind(':');
    const std::string host = address.substr(0, colon);
    const auto port = colon == address.npos ? std::nullopt : fromDigits(address.substr(colon + 1));
    if (host.empty() || !port || *port > 65'535)
        return Error(Code::Invalid, fmt::format("--monitor {}: this is not HOST:PORT, as 127.0.0.1:9711", address));
    HttpServer::Routes routes;
    routes["/metrics"].answer = [this] {
        const std::lock_guard lock(mutex_);
        return HttpAnswer{200, "text/plain; version=0.0.4; charset=utf-8", metrics_, {}};
    };
    routes["/healthz"].answer = [this] {
        const std::string all = troubles();
        return HttpAnswer{all.empty() ? 200 : 503, kHttpPlainText, all.empty() ? "ok\n" : all, {}};
    };
    const std::string headers =
        fmt::format("Content-Security-Policy: {}\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n", kPageMay);
    for (const Page& page : pages())
        routes[page.path] = {[page, headers] { return HttpAnswer{200, page.type, page.body(), headers}; }, true};
    const std::string plain = host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
    http_ = HttpServer::start(plain, static_cast<u16>(*port), std::move(routes));
    if (!http_)
        return Error(Code::Unavailable, fmt::format("--monitor {}: the address is in use, or not one of this machine", address));
    address_ = fmt::format("{}:{}", host, http_->port());
    return Ok{};
}

void Monitor::publish(Observed now) {
    std::string metrics = promText(now.samples), trouble;
    for (const std::string& one : now.troubles) trouble += one + "\n";
    const std::lock_guard lock(mutex_);
    metrics_ = std::move(metrics);
    trouble_ = std::move(trouble);
    published_ = std::chrono::steady_clock::now();
}

std::string Monitor::troubles() {
    const std::string descriptors = descriptorTrouble();
    const std::lock_guard lock(mutex_);
    std::string all = trouble_;
    if (!descriptors.empty() && all.find(descriptors) == all.npos) all += descriptors + "\n";
    const auto age = published_ ? std::chrono::steady_clock::now() - *published_ : std::chrono::nanoseconds(0);
    if (age > still_)
        all += fmt::format("This process stands still: its main loop last reported {} s ago. A disk may hang.\n",
                           std::chrono::duration_cast<std::chrono::seconds>(age).count());
    return all;
}

} // namespace skua::net
