#include "blocks/service.h"

#include <fmt/format.h>
#include "blocks/access.h"
#include "blocks/work/key_copies.h"
#include "core/base/descriptors.h"
#include "core/base/log.h"
#include "core/data/receipt.h"
#include "core/wire/level.h"

namespace skua::blocks {

static_assert(wire::Tags<Request>::unique && wire::Tags<Request>::complete);

namespace {

template <class R>
constexpr std::optional<Access> accessOf() {
    if (Among<R, OpenBlock, Piece, FinishBlock, WriteBlock, RebuildBlock>) return Access::kWrite;
    if (Among<R, ReadBlock, ListBlocks, VerifyBlocks>) return Access::kRead;
    return std::nullopt;
}

// True: the disk stalls, and the request has been answered.
bool refuseIfStalled(const Served& disk, const Served::Unanswered& request) {
    if (!request.needs || !disk.store->health().stalls(*request.needs)) return false;
    request.reply->fail(Error(Code::Unavailable, fmt::format("the disk {} does not respond", disk.disk.dir())));
    return true;
}

} // namespace

Service::Service(Ring& ring, const net::Keys& keys, std::string key_file)
    : ring_(ring), keys_(keys), gate_(ring, keys, std::move(key_file)) {}

Service::~Service() { CHECK(tasks_.running() == 0); }

Result<std::unique_ptr<Served>> Service::load(Disk disk, StoreOptions options) {
    options.capacity = disk.info().capacity;
    options.segment = disk.info().segment;
    options.format = disk.info().version;
    options.new_disk = disk.info().service == BlockServiceId{};
    auto served = std::make_unique<Served>(std::move(disk), ring_);
    served->found_keys = readKeyCopy(served->disk.dir());
    served->store = std::make_unique<Store>(ring_, served->disk.dir(), options);
    TRY_OK(served->store->prepare());
    return served;
}

void Service::add(std::unique_ptr<Served> served) {
    served->store->health().onStall([&disk = *served] {
        for (const Served::Unanswered& request : disk.unanswered) refuseIfStalled(disk, request);
    });
    if (auto found = std::exchange(served->found_keys, net::KeyList{})) {
        served->keys_version = found->version;
        gate_.install(std::move(*found));
    } else {
        log::warn("a disk's list of keys is not used why=\"{}\"", found.error().message());
        gate_.lose();
    }
    served->store->begin();
    DiskInfo info;
    served->store->fillInfo(info);
    log::info("opened dir={} service={} blocks={} used={} free={} unsettled={} bad={}", info.path,
              served->disk.info().service.value, info.blocks, info.used, info.free, info.unsettled, info.bad);
    disks_.push_back(std::move(served));
    if (onAdded_) onAdded_();
}

Task<Result<>> Service::changeFormat(Served& disk, DiskFormat format) {
    CHECK(!std::exchange(disk.changing, true));
    auto job = disk.store->io().run(Access::kWrite, [&] { return disk.disk.write(format); });
    const auto written = co_await std::move(job);
    disk.changing = false;
    CO_TRY_OK(written);
    disk.disk.adopt(format);
    if (format.version >= kJournalFormat) disk.store->index().allowJournal();
    co_return Ok{};
}

Task<> Service::stop() {
    stopping_ = true;
    for (std::size_t i = 0; i < disks_.size(); i++) tasks_.spawn(stopDisk(*disks_[i]));
    co_await tasks_.all();
}

Task<> Service::stopDisk(Served& disk) {
    co_await disk.requests.all();
    for (u32 i = 0; i < kMaxRebuildsOfDisk; i++) { // those under way end with their next piece
        co_await disk.rebuilds.acquire();
    }
    co_await disk.store->stop();
}

Task<> Service::leave(u64 limit_ns) {
    stopping_ = true;
    for (const auto& disk : disks_) tasks_.spawn(closeDisk(*disk));
    const auto responds = [](const Served* disk) { return !disk->store->health().stalls(Access::kWrite); };
    const u64 until = ring_.now().value + limit_ns;
    for (u64 now = ring_.now().value; std::ranges::any_of(closing_, responds) && now < until; now = ring_.now().value) {
        auto one = closed_.wait(ring_, until - now);
        (void)co_await one;
    }
    for (const Served* disk : closing_) log::error("disk not closed, because it does not respond dir={}", disk->disk.dir());
}

Task<> Service::closeDisk(Served& disk) {
    closing_.push_back(&disk);
    co_await stopDisk(disk);
    co_await disk.store->close();
    disk.disk.unlock();
    std::erase(closing_, &disk);
    closed_.pulse();
}

Result<Served*> Service::diskOf(BlockServiceId service) const {
    for (const auto& d : disks_)
        if (service.value != 0 && d->disk.info().service == service) return d.get();
    // Not "there is no such block": its disk may only not be mounted, or this was another process's address once.
    return Error(Code::Unavailable, "block service " + std::to_string(service.value) + " is not on this server; get a newer map");
}

Result<Served*> Service::forWriting(BlockServiceId service, Incarnation incarnation) const {
    TRY(Served* const disk, diskOf(service));
    if (disk->disk.info().incarnation != incarnation)
        return Error(Code::Stale, "block service " + std::to_string(service.value) + " has incarnation " +
                                      std::to_string(disk->disk.info().incarnation.value) + ", not " +
                                      std::to_string(incarnation.value));
    if (!disk->takesBlocks())
        return Error(Code::ReadOnly, "block service " + std::to_string(service.value) + " takes no blocks now");
    return disk;
}

Task<Result<Receipt>> Service::receiptOf(const Served& disk, BlockId id, Stored stored, bool with_fingerprint) const {
    Receipt r;
    if (with_fingerprint) r.fingerprint = stored.fingerprint;
    if (with_fingerprint && !stored.fingerprint) {
        CO_TRY(r.fingerprint, co_await disk.store->reader().fingerprint(id, stored.length));
    }
    r.service = disk.disk.info().service;
    r.incarnation = disk.disk.info().incarnation;
    r.id = id;
    r.length = stored.length;
    r.sum = stored.sum;
    sealReceipt(keys_.receiptKey(r.service), r);
    co_return r;
}

void Service::setTrouble(const std::string& what, std::string text) {
    if (text.empty()) troubles_.erase(what);
    else troubles_[what] = std::move(text);
}

std::vector<std::string> Service::troubles() const {
    std::vector<std::string> all;
    for (const auto& [_, text] : troubles_) all.push_back(text);
    if (std::string text = descriptorTrouble(); !text.empty()) all.push_back(std::move(text));
    for (const auto& d : disks_) {
        const std::string& dir = d->disk.dir();
        if (d->store->health().stalls(Access::kWrite))
            all.push_back(fmt::format("The disk {} does not respond, so it takes no new blocks. Check it (dmesg).", dir));
        if (!d->refused.empty())
            all.push_back(
                fmt::format("The registry refuses the disk {}: {}. It takes no new blocks; its old ones can be read while the "
                            "cluster map still lists it.",
                            dir, d->refused));
        if (!d->store->health().notice().empty()) all.push_back(d->store->health().notice());
        if (!d->store->health().damage().empty()) all.push_back(d->store->health().damage());
        else if (d->store->health().readOnly())
            all.push_back(
                fmt::format("The disk {} takes no new blocks because of I/O errors. Check it, then restart this server.", dir));
    }
    return all;
}

DiskInfo Service::infoOf(const Served& disk) const {
    DiskInfo info;
    disk.store->fillInfo(info);
    info.service = disk.disk.info().service;
    info.incarnation = disk.disk.info().incarnation;
    info.read_only = !disk.takesBlocks();
    return info;
}

bool wholePages(const Buffer& payload, const std::vector<u64>& sums) {
    return !sums.empty() && sums.size() <= kMaxPagesPerPiece && payload.size() == sums.size() * kPage;
}

void Service::request(const net::Peer& peer, net::Reply reply, net::Message&& message) {
    if (message.kind != net::Kind::kBlocks) return reply.fail(Error(Code::Invalid, "this is a block service"));
    if (stopping_) return reply.fail(Error(Code::Unavailable, "stopping"));
    Request request;
    if (!wire::decode(message.body, request)) return reply.fail(Error(Code::Invalid, "the request does not decode"));
    if (const auto allowed = checkAccess(keys_, peer, request); !allowed) {
        static log::OncePerSecond often;
        const auto name = [](const auto& r) { return r.kName; };
        if (often.allow()) net::audit(peer, std::visit(name, request), allowed.error(), often.skipped());
        return reply.fail(allowed.error());
    }
    const auto begin = [&](auto& r) {
        const auto named = diskOf(r.service);
        Served* const disk = named ? *named : nullptr;
        (disk ? disk->requests : tasks_).spawn(serve(disk, std::move(r), peer, std::move(message.payload), std::move(reply)));
    };
    std::visit(begin, request);
}

template <class R>
Task<> Service::serve(Served* disk, R request, net::Peer peer, Buffer payload, net::Reply reply) {
    const u64 bytes = payload.size();
    std::list<Served::Unanswered>::iterator listed;
    if (disk) {
        const Served::Unanswered mine{&reply, accessOf<R>()};
        if (refuseIfStalled(*disk, mine)) co_return;
        if ((bytes > 0 && disk->held_bytes + bytes > kMaxHeldBytes / disks_.size()) ||
            (mine.needs && disk->unanswered.size() >= kMaxHeldRequests / disks_.size())) {
            reply.fail(Error(Code::Busy, "too many requests wait for this disk"));
            co_return;
        }
        disk->held_bytes += bytes;
        listed = disk->unanswered.insert(disk->unanswered.end(), mine);
        if (peer.role != net::Role::kServer) disk->background.clientCame();
    }
    Call call;
    call.peer = std::move(peer);
    call.in = std::move(payload);
    call.reply = &reply;
    auto answer = co_await handle(std::move(request), call);
    if (disk) {
        disk->held_bytes -= bytes;
        disk->unanswered.erase(listed);
    }
    if (answer) {
        net::Message message;
        message.kind = net::Kind::kBlocks;
        wire::encode(*answer, message.body);
        message.level = wire::levelOf(*answer);
        message.payload = std::move(call.out);
        reply.send(std::move(message));
    } else {
        if (log::enabled(log::Level::kDebug))
            log::debug("refused request={} peer={} error=\"{}\"", R::kName, call.peer.name, answer.error().message());
        reply.fail(answer.error());
    }
}

} // namespace skua::blocks
