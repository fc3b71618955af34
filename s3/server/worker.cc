#include "s3/server/worker.h"

#include <fmt/format.h>
#include "core/base/log.h"
#include "core/base/random.h"
#include "s3/ops/routes.h"

namespace skua::s3 {

namespace {

constexpr unsigned kHelpers = 2;
constexpr u64 kFinishWithin = 5 * kSecond, kSweepEvery = 5 * kSecond;

} // namespace

Worker::Worker(Ring& ring, Gateway& gateway)
    : ring_(ring), gateway_(gateway), helpers_(ring, kHelpers, "s3 helper"), lastId_(randomFromKernel()) {
    tasks_.spawn(endIdleAccounts());
}

void Worker::adopt(int fd, std::string address) { tasks_.spawn(serve(fd, std::move(address))); }

Task<Outcome<>> Worker::answer(Connection& connection, Served& served) {
    Request& request = connection.request();
    CO_TRY_OK(request.locate(gateway_.domain));
    if (request.method == "OPTIONS") co_return Fault(Why::NotImplemented, "The gateway does not support CORS.");
    CO_TRY(const Signature signature, Signature::of(request, ring_.wall().value / kSecond));
    CO_TRY(const Signer signer, co_await accounts_.signIn(signature));
    served.key_name = signature.keyId();
    CO_TRY(const Route* const route, routeOf(request));
    served.operation = route->name;
    Call call{request, connection, signer.account->tree, served.key_name, signer.chain, helpers_, room_};
    const Outcome<Response> response = co_await route->run(call);
    room_.give(call.memory);
    CO_TRY_OK(response);
    if (!connection.responded()) CO_TRY_OK(co_await connection.respond(*response));
    co_return Ok{};
}

Task<> Worker::serve(int fd, std::string address) {
    Connection connection(ring_, fd, gateway_.certificate, gateway_.patience_ns);
    Socket& socket = connection.socket();
    connections_.insert(&connection);
    for (bool more = true; more; more = connection.reusable() && !stopping_.isSet()) {
        const u64 received = socket.received(), sent = socket.sent();
        const Outcome<bool> begun = co_await connection.next();
        if (begun && !*begun) break;
        const Monotonic began = ring_.now();
        Served served{fmt::format("{:016X}", ++lastId_), address, {}};
        connection.addHeader("x-amz-request-id", served.id);
        Outcome<> answered = begun ? Outcome<>(Ok{}) : begun.error();
        if (begun) answered = co_await answer(connection, served);
        else connection.endAfterResponse();
        if (!answered) {
            const Fault& fault = answered.error();
            served.error = fault.code();
            static log::OncePerSecond often;
            if (fault.status() >= 500 && fault.why != Why::NotImplemented && often.allow())
                log::warn("request failed id={} why=\"{}\"{}", served.id, fault.message, often.skipped());
            const Response response = responseOf(fault, connection.request().path, served.id);
            if (!connection.responded()) (void)co_await connection.respond(response);
        }
        served.status = connection.status();
        served.received = socket.received() - received;
        served.sent = socket.sent() - sent;
        served.took_ns = ring_.now().value - began.value;
        gateway_.records.add(connection.request(), served, ring_.wall());
    }
    if (!connection.idle()) co_await socket.linger();
    connections_.erase(&connection);
    gateway_.connections--;
    co_return Ok{};
}

Task<> Worker::endIdleAccounts() {
    while (!stopping_.isSet()) {
        co_await accounts_.endIdle();
        auto due = stopping_.wait(ring_, kSweepEvery);
        (void)co_await due;
    }
    co_return Ok{};
}

Task<> Worker::stop() {
    stopping_.set();
    for (Connection* connection : connections_) {
        connection->endAfterResponse();
        if (connection->idle()) connection->socket().cut();
    }
    const u64 until = ring_.now().value + kFinishWithin;
    while (!connections_.empty() && ring_.now().value < until) co_await sleepFor(ring_, 10 * kMillisecond);
    for (Connection* connection : connections_) connection->socket().cut();
    accounts_.interrupt();
    co_await tasks_.all();
    co_await accounts_.endAll();
    co_return Ok{};
}

} // namespace skua::s3
