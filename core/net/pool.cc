#include "core/net/pool.h"

#include <algorithm>
#include "core/base/log.h"
#include "core/net/channel.h"

namespace skua::net {

namespace {
constexpr u64 kSweepEvery = 15 * kSecond;
}

Pool::Pool(Ring& ring, Credentials credentials, PoolOptions options)
    : ring_(ring), credentials_(std::move(credentials)), options_(std::move(options)) {}

Pool::~Pool() { CHECK(tasks_.running() == 0); }

std::shared_ptr<Pool::Channel> Pool::channelFor(const Address& to) {
    auto& channel = channels_[to.text];
    if (!channel) channel = std::make_shared<Channel>(*this, to);
    if (options_.idle_ns && !std::exchange(sweeping_, true)) tasks_.spawn(sweep());
    return channel;
}

Task<Result<Message>> Pool::call(Address to, Message request, u64 limit_ns) {
    if (stopping_) co_return Error(Code::Unavailable, to.text + ": this process is stopping");
    if (request.body.size() > kMaxBody || request.payload.size() > kMaxPayload)
        co_return Error(Code::TooLarge,
                        "a request of " + std::to_string(request.body.size() + request.payload.size()) + " bytes");
    const auto channel = channelFor(to);
    if (!channel->open()) {
        const u64 began = ring_.now().value;
        CO_TRY_OK(co_await channel->ready(limit_ns));
        if (limit_ns) {
            const u64 spent = ring_.now().value - began;
            limit_ns = spent < limit_ns ? limit_ns - spent : 1;
        }
    }
    CO_TRY_OK(channel->accepts(request));
    // A local server reads the payload from our memory (payloads.h), so it is kept until the call ends.
    const Buffer lent = request.payload;
    Channel::Waiting answer(*channel, std::move(request), limit_ns);
    co_return co_await answer;
}

bool Pool::post(const Address& to, Message&& message) {
    if (stopping_ || message.body.size() > kMaxBody || message.payload.size() > kMaxPayload) return false;
    return channelFor(to)->post(std::move(message));
}

void Pool::drop(const Address& to, Monotonic asked) {
    const auto at = channels_.find(to.text);
    if (at != channels_.end() && at->second->opened() <= asked)
        at->second->close(Error(Code::Unavailable, to.text + ": does not answer"));
}

Offload& Pool::helper() {
    if (!helper_) helper_ = std::make_unique<Offload>(ring_, 1, "resolve");
    return *helper_;
}

// True: there is another key to try. A client learns its limits when it starts, so the new key must have the same ones.
Task<bool> Pool::renewKey(MacKey refused) {
    if (credentials_.key != refused) co_return true;
    if (options_.key_file.empty() || stopping_) co_return false;
    Result<Credentials> read = Code::NotFound;
    Offload::Job job = helper().run([&] { read = Credentials::loadClient(options_.key_file); });
    co_await job;
    if (!read || read->cluster != credentials_.cluster || read->key == credentials_.key) co_return credentials_.key != refused;
    if (read->limits != credentials_.limits) {
        static log::OncePerSecond often;
        if (often.allow()) log::error("the new key in its file has other limits; mount again to use it name={}", read->name);
    } else {
        log::info("continues with the new key in its file name={} version={}", read->name, read->version);
        credentials_ = std::move(*read);
    }
    co_return credentials_.key != refused;
}

// Closes what nobody has used for long.
Task<> Pool::sweep() {
    while (!stopping_) {
        Event::Waiter stopped = stopped_.wait(ring_, std::min(kSweepEvery, options_.idle_ns));
        (void)co_await stopped;
        const u64 now = ring_.now().value;
        for (auto it = channels_.begin(); it != channels_.end();) {
            const std::shared_ptr<Channel>& c = it->second;
            const bool unused =
                c->idle() && c->used().value + options_.idle_ns <= now && c.use_count() <= (c->connected() ? 2 : 1);
            if (unused && c->connected()) c->close(Error(Code::Unavailable, "idle"));
            it = unused ? channels_.erase(it) : std::next(it);
        }
    }
}

Task<> Pool::stop() {
    stopping_ = true;
    stopped_.set();
    for (const auto& [to, channel] : channels_) channel->close(Error(Code::Unavailable, "this process is stopping"));
    (void)co_await tasks_.all();
    channels_.clear();
    helper_.reset();
}

} // namespace skua::net
