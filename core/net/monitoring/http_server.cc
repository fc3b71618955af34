#include "core/net/monitoring/http_server.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include "core/base/descriptors.h"
#include "core/net/sockets/address.h"

namespace skua::net {

namespace {

constexpr unsigned kSlowThreads = 3;
constexpr std::size_t kMostDiscarded = 1u << 20;
constexpr std::chrono::milliseconds kHttpTurn{500}, kAcceptPause{20};

int listenForHttp(const std::string& host, u16 port) {
    const auto found = resolveAll({fmt::format("[{}]:{}", host, port)});
    if (!found) return -1;
    for (const SocketAddress& at : *found) {
        const int fd = ::socket(at.family(), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd < 0) continue;
        const int yes = 1, no = 0;
        ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
        if (at.family() == AF_INET6) ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no);
        if (::bind(fd, at.get(), at.size) == 0 && ::listen(fd, SOMAXCONN) == 0) return fd;
        ::close(fd);
    }
    return -1;
}

const char* reasonOfStatus(int status) {
    switch (status) {
        case 200: return "OK";
        case 400: return "Bad Request";
        case 404: return "Not Found";
        case 405: return "Method Not Allowed";
        case 431: return "Request Header Fields Too Large";
        default: return "Service Unavailable";
    }
}

HttpAnswer httpRefusal(int status) {
    return {status, kHttpPlainText, fmt::format("{}\n", reasonOfStatus(status)), status == 405 ? "Allow: GET, HEAD\r\n" : ""};
}

} // namespace

std::unique_ptr<HttpServer> HttpServer::start(const std::string& host, u16 port, Routes routes) {
    const int listening = listenForHttp(host, port);
    if (listening < 0) return nullptr;
    const int bell = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (bell >= 0) return std::unique_ptr<HttpServer>(new HttpServer(listening, bell, std::move(routes)));
    ::close(listening);
    return nullptr;
}

HttpServer::HttpServer(int listening, int bell, Routes routes)
    : listening_(listening),
      bell_(bell),
      routes_(std::move(routes)),
      spare_(::fcntl(bell, F_DUPFD_CLOEXEC, 0)),
      slow_("pages", kSlowThreads, &SlowAnswer::make, [bell] { ::eventfd_write(bell, 1); }) {
    if (std::ranges::any_of(routes_, [](const auto& route) { return route.second.slow; })) slow_.startAll();
    const SignalsBlocked blocked;
    thread_ = std::thread(&HttpServer::loop, this);
}

HttpServer::~HttpServer() {
    stopping_ = true;
    ::eventfd_write(bell_, 1);
    thread_.join();
    slow_.stop();
    for (const auto& [_, visit] : visits_) ::close(visit.fd);
    for (const int fd : {listening_, bell_, spare_})
        if (fd >= 0) ::close(fd);
}

u16 HttpServer::port() const {
    sockaddr_in6 address{}; // the port of IPv4 is at the same place
    socklen_t size = sizeof address;
    ::getsockname(listening_, reinterpret_cast<sockaddr*>(&address), &size);
    return ntohs(address.sin6_port);
}

void HttpServer::loop() {
    while (!stopping_) {
        std::vector<pollfd> polled{{bell_, POLLIN, 0}, {listening_, POLLIN, 0}};
        std::vector<u64> numbers;
        for (const auto& [number, visit] : visits_) {
            const short events = visit.phase == Phase::kSending ? POLLOUT : POLLIN;
            polled.push_back({visit.phase == Phase::kWaiting ? -1 : visit.fd, events, 0});
            numbers.push_back(number);
        }
        ::poll(polled.data(), polled.size(), visits_.empty() ? -1 : static_cast<int>(kHttpTurn.count()));
        takeAnswers();
        const auto now = std::chrono::steady_clock::now();
        for (std::size_t i = 0; i < numbers.size(); i++) {
            Visit& visit = visits_.at(numbers[i]);
            if (now >= visit.until || (polled[i + 2].revents != 0 && !step(numbers[i], visit))) end(numbers[i]);
        }
        if (polled[1].revents != 0) accept();
    }
}

void HttpServer::accept() {
    const auto next = [this] { return ::accept4(listening_, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK); };
    int fd = next();
    if (fd < 0 && (errno == EMFILE || errno == ENFILE)) { // /healthz is needed most now
        noteNoDescriptor();
        if (spare_ < 0 && !visits_.empty()) end(visits_.begin()->first);
        if (spare_ >= 0) ::close(std::exchange(spare_, -1));
        fd = next();
    }
    if (fd < 0) {
        if (errno != EAGAIN && errno != ECONNABORTED) std::this_thread::sleep_for(kAcceptPause);
        return;
    }
    // Visitors must not use up the descriptors that the process needs for its work.
    if (visits_.size() >= std::clamp<u64>(descriptorLimit() / 16, 2, kHttpConnections)) end(visits_.begin()->first);
    Visit& visit = visits_[++lastVisit_];
    visit.fd = fd;
    visit.until = std::chrono::steady_clock::now() + kHttpPatience;
}

void HttpServer::end(u64 number) {
    const int fd = visits_.extract(number).mapped().fd;
    // dup3() closes the connection and keeps its descriptor, so that no other thread can take that.
    if (spare_ < 0 && ::dup3(bell_, fd, O_CLOEXEC) == fd) spare_ = fd;
    else ::close(fd);
    slow_.dropIf([number](const SlowAnswer& wanted) { return wanted.visit == number; });
}

bool HttpServer::step(u64 number, Visit& visit) {
    if (visit.phase == Phase::kSending) {
        const ssize_t n = ::send(visit.fd, visit.bytes.data() + visit.done, visit.bytes.size() - visit.done, MSG_NOSIGNAL);
        if (n < 0) return errno == EAGAIN;
        visit.done += static_cast<std::size_t>(n);
        if (visit.done < visit.bytes.size()) return true;
        ::shutdown(visit.fd, SHUT_WR);
        visit.phase = Phase::kDiscarding;
        visit.bytes = std::string();
        visit.done = 0;
        return true;
    }
    char room[kHttpHeadBytes];
    const ssize_t n = ::recv(visit.fd, room, sizeof room - visit.bytes.size(), 0);
    if (n <= 0) return n < 0 && errno == EAGAIN;
    if (visit.phase == Phase::kDiscarding) return (visit.done += static_cast<std::size_t>(n)) < kMostDiscarded;
    visit.bytes.append(room, static_cast<std::size_t>(n));
    route(number, visit);
    return true;
}

// Acts on the request if it is complete or too large. No header changes the answer.
void HttpServer::route(u64 number, Visit& visit) {
    const std::size_t blank_line = std::min(visit.bytes.find("\n\r\n"), visit.bytes.find("\n\n"));
    const std::string_view head = std::string_view(visit.bytes).substr(0, blank_line);
    if (head.size() >= kHttpHeadBytes || static_cast<std::size_t>(std::ranges::count(head, '\n')) > kHttpHeadLines)
        return respond(visit, httpRefusal(431));
    if (blank_line == head.npos) return;

    const std::string_view line = head.substr(0, head.find('\n')); // METHOD TARGET HTTP/1.1
    const std::size_t first = line.find(' '), last = line.rfind(' ');
    if (first == last || !line.substr(last).starts_with(" HTTP/1.")) return respond(visit, httpRefusal(400));
    const std::string_view method = line.substr(0, first), target = line.substr(first + 1, last - first - 1);
    visit.head_only = method == "HEAD";
    if (method != "GET" && !visit.head_only) return respond(visit, httpRefusal(405));
    const auto found = routes_.find(target.substr(0, target.find('?')));
    if (found == routes_.end()) return respond(visit, httpRefusal(404));
    if (!found->second.slow) return respond(visit, found->second.answer());
    visit.phase = Phase::kWaiting;
    slow_.add({number, &found->second, {}});
}

void HttpServer::respond(Visit& visit, const HttpAnswer& answer) {
    visit.bytes = fmt::format("HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nConnection: close\r\n{}\r\n",
                              answer.status, reasonOfStatus(answer.status), answer.type, answer.body.size(), answer.headers);
    if (!visit.head_only) visit.bytes += answer.body;
    visit.phase = Phase::kSending;
}

void HttpServer::takeAnswers() {
    eventfd_t rung = 0;
    ::eventfd_read(bell_, &rung);
    for (const SlowAnswer& made : slow_.takeFinished())
        if (const auto visit = visits_.find(made.visit); visit != visits_.end()) respond(visit->second, made.answer);
}

} // namespace skua::net
