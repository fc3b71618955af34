#include "core/net/channel.h"

#include <fmt/format.h>
#include <unistd.h>
#include "core/base/backoff.h"
#include "core/net/sockets/address.h"
#include "core/net/sockets/dial.h"
#include "core/wire/codec.h"

namespace skua::net {

namespace {
constexpr std::size_t kMaxPostedBytes = 4u << 20;
constexpr u64 kBackoffMin = 10 * kMillisecond, kBackoffMax = kSecond;
std::string inSeconds(u64 ns) {
    return ns >= kSecond ? std::to_string(ns / kSecond) + " s" : std::to_string(ns / kMillisecond) + " ms";
}
} // namespace

// --- the connection's life --------------------------------------------------------------------------

Task<Result<>> Pool::Channel::ready(u64 limit_ns) {
    used_ = pool_.ring_.now();
    if (state_ == State::kIdle) {
        if (pool_.ring_.now() < retry_at_) co_return last_;
        state_ = State::kConnecting;
        pool_.tasks_.spawn(live(shared_from_this()));
    }
    const Monotonic deadline{limit_ns ? used_.value + limit_ns : 0};
    while (state_ == State::kConnecting) {
        const u64 t = pool_.ring_.now().value;
        if (deadline.value && t >= deadline.value)
            co_return Error(Code::Unavailable, to_.text + ": no connection within " + inSeconds(limit_ns));
        Event::Waiter changed(changed_, deadline.value ? &pool_.ring_ : nullptr, deadline.value ? deadline.value - t : 0);
        (void)co_await changed;
    }
    if (!open()) co_return last_;
    co_return Ok{};
}

// `self` keeps the channel alive as long as its connection lives.
Task<> Pool::Channel::live([[maybe_unused]] std::shared_ptr<Channel> self) {
    pool_.stats_.connects++;
    const MacKey shown = pool_.credentials_.key;
    auto connected = co_await connect();
    if (connected.code() == Code::Denied) {
        const bool renewed = co_await pool_.renewKey(shown);
        if (renewed) connected = co_await connect();
    }
    if (!connected) {
        last_ = connected.error();
        retry_at_ = Monotonic{pool_.ring_.now().value + Backoff(kBackoffMin, kBackoffMax).after(failures_++)};
        state_ = State::kIdle;
        changed_.pulse();
        co_return;
    }
    failures_ = 0;
    state_ = State::kOpen;
    opened_ = pool_.ring_.now();
    changed_.pulse();
    const Error why = co_await connection_->run();
    last_ = Error(Code::Unavailable, to_.text + ": " + (why.detail.empty() ? why.message() : why.detail));
    const auto ended = std::move(connection_);
    state_ = State::kIdle;
    for (Waiting* w : slots_) {
        if (!w) continue;
        if (ended->started(w->ticket_)) w->finish(Error(Code::OutcomeUnknown, last_.detail));
        else w->finish(last_);
    }
    changed_.pulse();
}

Task<Result<>> Pool::Channel::connect() {
    Ring& ring = pool_.ring_;
    auto addresses = parseAll(to_);
    if (addresses.code() == Code::NotSupported) { // a host name
        Offload::Job job = pool_.helper().run([&] { addresses = resolveAll(to_); });
        co_await job;
    }
    if (!addresses) co_return Error(Code::Unavailable, addresses.error().detail);
    if (pool_.stopping_) co_return Error(Code::Unavailable, "stopping");
    Dial dial(ring, to_.text, std::move(*addresses), pool_.options_.connect_ns);
    Result<Peer> peer = Code::Unavailable;
    int fd = -1;
    for (bool first = true; first || dial.more(); first = false) {
        dial_ = &dial;
        const auto connected = co_await dial.next();
        dial_ = nullptr;
        if (!connected && first) co_return connected.error();
        if (!connected) break; // the other addresses do not answer at all: what this one said counts
        fd = connecting_ = *connected;
        const Credentials mine = pool_.credentials_; // another channel may renew them meanwhile
        auto proven = co_await openHandshake(ring, fd, mine, to_, pool_.options_.protocols);
        connecting_ = -1;
        if (proven || first) peer = std::move(proven);
        if (peer && !pool_.stopping_) break;
        ::close(fd);
        if (pool_.stopping_) co_return Error(Code::Unavailable, "stopping");
    }
    if (!peer) co_return peer.error();
    Connection::Listener& listener = *this;
    connection_ = std::make_shared<Connection>(ring, fd, *peer, listener, pool_.options_.loops);
    co_return Ok{};
}

bool Pool::Channel::post(Message&& message) {
    if (!open() || connection_->queuedBytes() > kMaxPostedBytes || message.level > connection_->peer().protocol) return false;
    used_ = pool_.ring_.now();
    connection_->send(message.kind, 0, kNoCall, std::move(message.body), std::move(message.payload));
    return true;
}

void Pool::Channel::close(const Error& why) {
    if (connection_) connection_->close(why);
    if (dial_) dial_->cancel();
    if (connecting_ >= 0) {
        pool_.ring_.cancelNow(connecting_);
        ::shutdown(connecting_, SHUT_RDWR);
    }
}

// --- calls ------------------------------------------------------------------------------------------

Result<> Pool::Channel::received(Connection&, const FrameHeader& header, Message&& message) {
    if (!header.reply()) return Error(Code::Corrupt, "a request where only replies belong");
    Waiting* w = slots_[header.call & (kMaxOutstanding - 1)];
    if (!w || w->id_ != header.call) {
        pool_.stats_.late++;
        return Ok{};
    }
    if (message.kind != Kind::kError) {
        w->finish(std::move(message));
        return Ok{};
    }
    Error error;
    if (!wire::decode(message.body, error) || error.code == Code::Ok)
        error = Error(Code::Corrupt, to_.text + ": an error that does not decode");
    if (error.detail.size() > kMaxDetail) error.detail.resize(kMaxDetail);
    w->finish(std::move(error));
    return Ok{};
}

Result<> Pool::Channel::accepts(const Message& request) const {
    if (!open()) return last_;
    if (const u32 spoken = connection_->peer().protocol; request.level > spoken)
        return Error(Code::NotSupported,
                     fmt::format("{}: the server speaks protocol {}, but this request needs {}; upgrade that server", to_.text,
                                 spoken, request.level));
    if (free_.empty() || connection_->full()) return Error(Code::Busy, to_.text + ": too many requests are waiting for it");
    return Ok{};
}

Pool::Channel::Waiting::Waiting(Channel& channel, Message&& request, u64 limit_ns) : channel_(channel), limit_ns_(limit_ns) {
    const u16 slot = channel.free_.back();
    channel.free_.pop_back();
    channel.slots_[slot] = this;
    id_ = ++channel.calls_ << kSlotBits | slot;
    const Monotonic now = channel.pool_.ring_.now();
    channel.used_ = now;
    if (limit_ns) channel.pool_.ring_.arm(*this, Monotonic{now.value + limit_ns});
    ticket_ = channel.connection_->send(request.kind, 0, id_, std::move(request.body), std::move(request.payload));
}

void Pool::Channel::Waiting::release() {
    const auto slot = static_cast<u16>(id_ & (kMaxOutstanding - 1));
    if (channel_.slots_[slot] != this) return;
    channel_.slots_[slot] = nullptr;
    channel_.free_.push_back(slot);
    channel_.pool_.ring_.disarm(*this);
}

void Pool::Channel::Waiting::finish(Result<Message> result) {
    release();
    result_.emplace(std::move(result));
    if (waiter_) ReadyQueue::push(waiter_);
}

void Pool::Channel::Waiting::fire() {
    // What is queued only may still leave, as long as the connection is there.
    const bool left =
        channel_.connection_ && ticket_ != 0 && (channel_.connection_->open() || channel_.connection_->started(ticket_));
    finish(
        Error(left ? Code::OutcomeUnknown : Code::Unavailable, channel_.to_.text + ": no answer within " + inSeconds(limit_ns_)));
}

} // namespace skua::net
