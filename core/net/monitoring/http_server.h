// HttpServer: answers GET and HEAD for a few fixed paths, one request per connection. It asks for no key, so it bounds all input.
//
// A request has at most kHttpHeadBytes and kHttpHeadLines, and no body. One thread polls all connections, so a slow peer holds no
// thread. A connection ends kHttpPatience after it began. When there are too many, a new one replaces the oldest.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include "core/async/thread_pool.h"
#include "core/base/types.h"

namespace skua::net {

inline constexpr std::size_t kHttpHeadBytes = 16u << 10, kHttpHeadLines = 100, kHttpConnections = 64;
inline constexpr std::chrono::seconds kHttpPatience{10};
inline constexpr const char* kHttpPlainText = "text/plain; charset=utf-8";

struct HttpAnswer {
    int status = 200;
    std::string type, body;
    std::string headers; // further lines, each with its CRLF
};

class HttpServer {
public:
    struct Route {
        std::function<HttpAnswer()> answer;
        bool slow = false; // it may take seconds, so it runs on other threads, several at a time
    };
    using Routes = std::map<std::string, Route, std::less<>>; // by path

    // Null: the address cannot be used. Port 0: any that is free.
    static std::unique_ptr<HttpServer> start(const std::string& host, u16 port, Routes routes);
    ~HttpServer(); // waits for the slow answers that are being made
    HttpServer(const HttpServer&) = delete;
    u16 port() const;

private:
    // After the answer, the server discards what the peer still sends. Closing at once could reset the connection before the peer
    // has read the answer.
    enum class Phase : u8 { kReading, kWaiting, kSending, kDiscarding };
    struct Visit {
        int fd = -1;
        std::chrono::steady_clock::time_point until;
        Phase phase = Phase::kReading;
        bool head_only = false;
        std::string bytes;    // the request, then the answer
        std::size_t done = 0; // bytes sent, then bytes discarded
    };
    struct SlowAnswer {
        u64 visit;
        const Route* route;
        HttpAnswer answer;
        static void make(SlowAnswer& job) { job.answer = job.route->answer(); }
    };
    HttpServer(int listening, int bell, Routes routes);
    void loop();
    void accept();
    void end(u64 number);
    bool step(u64 number, Visit& visit); // false: the connection is to be closed
    void route(u64 number, Visit& visit);
    static void respond(Visit& visit, const HttpAnswer& answer);
    void takeAnswers();

    const int listening_, bell_;
    const Routes routes_;
    // Of the polling thread.
    int spare_;                   // given up for a connection when the process has no descriptor left
    std::map<u64, Visit> visits_; // oldest first
    u64 lastVisit_ = 0;
    ThreadPool<SlowAnswer> slow_;

    std::atomic<bool> stopping_ = false;
    std::thread thread_;
};

} // namespace skua::net
