#include "s3/server/worker.h"

#include <fmt/format.h>
#include "core/base/log.h"
#include "core/base/random.h"
#include "s3/ops/post.h"
#include "s3/ops/routes.h"

namespace skua::s3 {

namespace {

constexpr unsigned kHelpers = 2;
constexpr std::size_t kMostVolumesForPreflight = 16;
constexpr u64 kFinishWithin = 5 * kSecond, kSweepEvery = 5 * kSecond;
constexpr u64 kUsualPage = 1u << 20;

// A page of long keys has megabytes, and a slow client makes the gateway keep them.
Task<Outcome<>> sendResponse(Call& call, Response response) {
    if (const u64 size = response.body.size(); size > kUsualPage && call.request.method == "GET") {
        if (!call.rooms.reading.tryTake(size))
            co_return Fault(Why::SlowDown, "The gateway has no memory for such a large page. Please try again.");
        call.memory += size;
    }
    co_return co_await call.connection.respond(std::move(response));
}

} // namespace

Worker::Worker(Ring& ring, Gateway& gateway)
    : ring_(ring), gateway_(gateway), helpers_(ring, kHelpers, "s3 helper"), lastId_(randomFromKernel()) {
    tasks_.spawn(endIdleAccounts());
}

void Worker::adopt(int fd, std::string address) { tasks_.spawn(serve(fd, std::move(address))); }

// A preflight is not signed, so it does not tell whose bucket it means. It only lets a browser send the signed request, whose
// response obeys the rules of the right bucket. So it is refused only where the gateway can afford to look into all volumes.
Task<Outcome<>> Worker::answerPreflight(Connection& connection) {
    const Request& request = connection.request();
    const std::string origin = request.headers.get("origin"), method = request.headers.get("access-control-request-method");
    if (origin.empty() || method.empty())
        co_return Fault(Why::InvalidRequest, "A preflight needs the headers Origin and Access-Control-Request-Method.");
    Response response{200,
                      {{"Access-Control-Allow-Origin", origin},
                       {"Access-Control-Allow-Credentials", "true"},
                       {"Access-Control-Allow-Methods", method},
                       {"Access-Control-Allow-Headers", request.headers.get("access-control-request-headers")}}};
    if (accounts_.keyOfEachVolume(kMostVolumesForPreflight + 1).size() <= kMostVolumesForPreflight) {
        CO_TRY(response.headers, co_await corsHeadersOfAnyVolume(request));
    }
    co_return co_await connection.respond(response);
}

Task<Outcome<Pairs>> Worker::corsHeadersOfAnyVolume(const Request& request) {
    Fault refusal(Why::AccessForbidden, "No CORS rule of the bucket permits this request.");
    for (auto keys = accounts_.keyOfEachVolume(kMostVolumesForPreflight); !keys.empty(); keys.pop_back()) {
        CO_TRY(const auto account, co_await accounts_.open(keys.back()));
        const auto permitted = co_await corsHeadersFor(account->tree, request);
        if (permitted && *permitted) co_return **permitted;
        if (!permitted && permitted.error().status() >= 500) refusal = permitted.error();
    }
    co_return refusal;
}

Task<Outcome<>> Worker::answer(Connection& connection, Served& served) {
    Request& request = connection.request();
    CO_TRY_OK(request.locate(gateway_.domain));
    if (request.method == "OPTIONS") {
        served.operation = "Preflight";
        co_return co_await answerPreflight(connection);
    }
    std::optional<FormDecoder> form;
    if (isForm(request)) { CO_TRY(form, co_await readFields(connection)); }
    const bool from_page = request.headers.has("origin") && !request.bucket.empty();
    const auto signature = form ? Signature::ofForm(form->fields()) : Signature::of(request, ring_.wall().value / kSecond);
    std::optional<Outcome<Signer>> signed_in;
    if (signature) signed_in = co_await accounts_.signIn(*signature);
    else signed_in = signature.error();
    if (!*signed_in && from_page) { // Without these headers, a browser does not tell the page that its URL has expired.
        const auto permitted = co_await corsHeadersOfAnyVolume(request);
        if (permitted)
            for (const auto& [name, value] : *permitted) connection.addHeader(name, value);
    }
    CO_TRY(const Signer signer, std::move(*signed_in));
    served.key_name = signature->keyId();
    if (from_page) {
        const auto permitted = co_await corsHeadersFor(signer.account->tree, request);
        if (permitted && *permitted)
            for (const auto& [name, value] : **permitted) connection.addHeader(name, value);
    }
    const Route* route = nullptr;
    if (!form) { CO_TRY(route, routeOf(request)); }
    served.operation = form ? "PostObject" : route->name;
    Call call{request, connection, signer.account->tree, served.key_name, signer.chain, helpers_, rooms_};
    Answer running = form ? postObject(call, *form) : route->run(call);
    Outcome<Response> response = co_await std::move(running);
    Outcome<> sent = response ? Outcome<>(Ok{}) : response.error();
    if (response && !connection.responded()) sent = co_await sendResponse(call, std::move(*response));
    rooms_.reading.give(call.memory);
    co_return sent;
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
}

Task<> Worker::endIdleAccounts() {
    while (!stopping_.isSet()) {
        co_await accounts_.endIdle();
        auto due = stopping_.wait(ring_, kSweepEvery);
        (void)co_await due;
    }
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
}

} // namespace skua::s3
