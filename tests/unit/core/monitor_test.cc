// What a process tells over HTTP to those who watch it.
#include "core/net/monitoring/monitor.h"

#include <gtest/gtest.h>
#include <httplib.h>
#include <future>
#include "core/net/monitoring/http_server.h"
#include "core/net/sockets/address.h"

namespace skua::net {
namespace {

// A connection over which the test sends what it likes.
class Visitor {
public:
    Visitor(const std::string& address, const std::string& bytes) : fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
        const SocketAddress to = parseAddress(Address{address}).value();
        const timeval limit{.tv_sec = 30, .tv_usec = 0};
        ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
        EXPECT_EQ(::connect(fd_, to.get(), to.size), 0);
        send(bytes);
    }
    ~Visitor() { ::close(fd_); }
    Visitor(const Visitor&) = delete;
    bool send(const std::string& bytes) const { return ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL) >= 0; }
    std::string answer() const {
        std::string all;
        char some[4096];
        for (ssize_t n = 0; (n = ::recv(fd_, some, sizeof some, 0)) > 0;) all.append(some, static_cast<std::size_t>(n));
        return all;
    }
    std::string status() const { return answer().append(12, ' ').substr(9, 3); }
    bool waits() const {
        char byte = 0;
        return ::recv(fd_, &byte, 1, MSG_DONTWAIT | MSG_PEEK) < 0 && errno == EAGAIN;
    }

private:
    int fd_;
};

const std::string kHealth = "GET /healthz HTTP/1.1\r\n";

TEST(Monitor, RequestsAreBoundedAndHaveNoBody) {
    Monitor monitor(kHour);
    ASSERT_TRUE(monitor.start("127.0.0.1:0"));
    monitor.publish({});
    const auto statusOf = [&](const std::string& request) { return Visitor(monitor.address(), request).status(); };
    std::string lines;
    for (std::size_t i = 0; i <= kHttpHeadLines; i++) lines += "A: b\r\n";
    EXPECT_EQ(statusOf(kHealth + lines + "\r\n"), "431");
    EXPECT_EQ(statusOf(kHealth + "A: " + std::string(kHttpHeadBytes, 'b')), "431");
    EXPECT_EQ(statusOf("GET /" + std::string(kHttpHeadBytes, 'a')), "431");
    EXPECT_EQ(statusOf("\r\n\r\n"), "400");
    EXPECT_EQ(statusOf("GET /healthz\r\n\r\n"), "400");
    EXPECT_EQ(statusOf("GET /healthz?a=b HTTP/1.0\n\n"), "200");
    EXPECT_EQ(statusOf(kHealth + "Cookie: " + std::string(8000, 'c') + "\r\n\r\n"), "200");
    EXPECT_TRUE(Visitor(monitor.address(), "HEAD /healthz HTTP/1.1\r\n\r\n").answer().ends_with("\r\n\r\n"));

    const Visitor poster(monitor.address(), "POST /metrics HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n");
    EXPECT_EQ(poster.status(), "405") << "the answer comes before any of the body";
    const std::string chunk = "100000\r\n" + std::string(1u << 20, 'a') + "\r\n";
    int chunks = 0;
    while (chunks < 100 && poster.send(chunk)) chunks++;
    EXPECT_LT(chunks, 100) << "the server closes the connection";
}

TEST(Monitor, SlowSendersDoNotKeepOthersWaiting) {
    Monitor monitor(kHour);
    ASSERT_TRUE(monitor.start("127.0.0.1:0"));
    monitor.publish({});
    std::deque<Visitor> slow;
    for (std::size_t i = 0; i < 2 * kHttpConnections; i++) slow.emplace_back(monitor.address(), kHealth);
    EXPECT_EQ(Visitor(monitor.address(), kHealth + "\r\n").status(), "200");
    EXPECT_FALSE(slow.front().waits()) << "the oldest connection has made room";
    ASSERT_TRUE(slow.back().waits()) << "the answer did not wait until the others had timed out";
    slow.back().send("\r\n");
    EXPECT_EQ(slow.back().status(), "200");
}

TEST(Monitor, SlowPagesDoNotKeepHealthWaiting) {
    std::promise<void> release;
    const std::shared_future<void> released = release.get_future();
    HttpServer::Routes routes;
    routes["/healthz"].answer = [] { return HttpAnswer{}; };
    routes["/page"].slow = true;
    routes["/page"].answer = [released] {
        released.wait();
        return HttpAnswer{200, kHttpPlainText, "page", {}};
    };
    const auto server = HttpServer::start("127.0.0.1", 0, routes);
    const std::string address = "127.0.0.1:" + std::to_string(server->port());
    std::deque<Visitor> readers;
    for (int i = 0; i < 8; i++) readers.emplace_back(address, "GET /page HTTP/1.1\r\n\r\n");
    EXPECT_EQ(Visitor(address, kHealth + "\r\n").status(), "200");
    release.set_value();
    for (const Visitor& reader : readers) EXPECT_TRUE(reader.answer().ends_with("\r\n\r\npage"));
}

TEST(Monitor, HealthFailsWhileTheLoopStandsStill) {
    Monitor monitor(200 * kMillisecond);
    ASSERT_TRUE(monitor.start("127.0.0.1:0"));
    monitor.publish({});
    const auto says = [&](const char* text, bool loop_runs) {
        for (int i = 0; i < 1000; i++) {
            if (loop_runs) monitor.publish({});
            if (Visitor(monitor.address(), kHealth + "\r\n").answer().find(text) != std::string::npos) return true;
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
        }
        return false;
    };
    EXPECT_TRUE(says("stands still", false));
    EXPECT_TRUE(says("503", false));
    EXPECT_TRUE(says("200 OK", true));
}

TEST(Monitor, SamplesHaveTheTextFormatOfPrometheus) {
    const std::vector<Sample> samples = {
        {"skua_disk_free_bytes", "Space for new blocks", {{"disk", "1"}, {"folder", "/data/\"a\\b\"\n"}}, 3e12},
        {"skua_disk_free_bytes", "Space for new blocks", {{"disk", "2"}, {"folder", "/b"}}, 0},
        {"skua_requests_refused_total", "Requests that were refused", {}, 12345678901},
    };
    EXPECT_EQ(promText(samples),
              "# HELP skua_disk_free_bytes Space for new blocks\n"
              "# TYPE skua_disk_free_bytes gauge\n"
              "skua_disk_free_bytes{disk=\"1\",folder=\"/data/\\\"a\\\\b\\\"\\n\"} 3000000000000\n"
              "skua_disk_free_bytes{disk=\"2\",folder=\"/b\"} 0\n"
              "# HELP skua_requests_refused_total Requests that were refused\n"
              "# TYPE skua_requests_refused_total counter\n"
              "skua_requests_refused_total 12345678901\n");
}

TEST(Monitor, HealthIsToldWithItsReasons) {
    Monitor monitor;
    ASSERT_TRUE(monitor.start("127.0.0.1:0"));
    httplib::Client client("http://" + monitor.address());
    const auto ask = [&](const char* path) {
        const auto answer = client.Get(path);
        return answer ? std::to_string(answer->status) + " " + answer->body : "no answer";
    };
    EXPECT_EQ(ask("/healthz"), "503 starting\n");
    monitor.publish({{{"skua_up", "Always 1", {}, 1}}, {}});
    EXPECT_EQ(ask("/healthz"), "200 ok\n");
    EXPECT_EQ(ask("/metrics"), "200 # HELP skua_up Always 1\n# TYPE skua_up gauge\nskua_up 1\n");
    monitor.publish({{}, {"The disk /data/0 is full.", "The clock is wrong."}});
    EXPECT_EQ(ask("/healthz"), "503 The disk /data/0 is full.\nThe clock is wrong.\n");
    EXPECT_EQ(ask("/etc/passwd").substr(0, 3), "404");
}

TEST(Monitor, AnAddressThatCannotBeUsedIsNamed) {
    Monitor first, second;
    for (const char* wrong : {"", "9711", "127.0.0.1:", "127.0.0.1:x", "127.0.0.1:70000", ":9711"})
        EXPECT_EQ(second.start(wrong).code(), Code::Invalid) << wrong;
    ASSERT_TRUE(first.start("127.0.0.1:0"));
    const Result<> taken = second.start(first.address());
    ASSERT_FALSE(taken);
    EXPECT_NE(taken.error().detail.find(first.address()), std::string::npos) << taken.error().detail;
}

} // namespace
} // namespace skua::net
