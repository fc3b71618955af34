#include "tests/sim/users/photographers.h"

#include "client/tree/snapshots/mirror.h"
#include "client/tree/volumes.h"
#include "tests/sim/machines/cluster.h"

namespace skua::sim {

namespace {

constexpr u32 kPhotoRounds = 60, kLanes = 4, kNamesInARace = 12;
constexpr std::size_t kKeptPhotos = 5;
constexpr u64 kUntilRequestsAreOld = 5 * kMinute;
constexpr const char *kOwnVolume = "/photographed", *kCopy = "/mirrored", *kDiary = "/photographed/diary";

std::string laneOf(u32 number) { return fmt::format("{}/lane-{}", kOwnVolume, number % kLanes); }
bool mayStillHappen(Code code) { return code == Code::OutcomeUnknown || code == Code::Unavailable; }

std::shared_ptr<ClientLife> lifeOfPhotographer(Cluster& cluster) {
    const net::CallerLimits limits{.total_ns = kMinute};
    auto life = std::make_shared<ClientLife>(cluster, ++cluster.nodes, limits, 0, /*cluster_key=*/true);
    life->self = life;
    return life;
}

// The diary's part of a snapshot, apart from the paths by which hard links are told.
test::Tree diaryIn(const test::Tree& volume) {
    const std::string top = "/diary";
    test::Tree part;
    for (const auto& [path, text] : volume)
        if (path.starts_with(top)) part[path.substr(top.size())] = std::string(text).erase(2, top.size());
    return part;
}

} // namespace

Photographers::Photographers(Cluster& cluster)
    : cluster_(cluster),
      world_(cluster.world),
      random_(world_.seed() ^ 0x70686f746f),
      life_(lifeOfPhotographer(cluster)),
      fs_(life_->client),
      diary_(life_->client, kDiary, random_.next()) {
    life_->tasks.spawn(work());
}

void Photographers::end() {
    resting_ = true;
    if (!life_->dead) life_->die();
}

Task<> Photographers::pause(u64 most_ns) {
    auto wait = life_->stop.wait(life_->clock, world_.quiet ? kMinute : 1 + random_.below(most_ns));
    (void)co_await wait;
}

Task<Result<>> Photographers::makeDirectory(std::string path) {
    const client::Owner root;
    CO_TRY_OK(co_await fs_.mkdir(path, 0755, root, /*parents=*/true));
    co_return Ok{};
}

Task<Result<>> Photographers::prepare() {
    const client::NewVolume wish;
    for (const std::string path : {kOwnVolume, kCopy}) { (void)co_await client::makeVolume(life_->client, path, wish); }
    CO_TRY(own_, co_await client::findVolume(life_->client, kOwnVolume));
    CO_TRY(copy_, co_await client::findVolume(life_->client, kCopy));
    workers_ = {cluster_.volume, cluster_.volume.none() ? "/" : "/volume-1"};
    CO_TRY_OK(co_await makeDirectory(kDiary));
    for (u32 lane = 0; lane < kLanes; lane++) { CO_TRY_OK(co_await makeDirectory(laneOf(lane))); }
    const client::Owner root;
    const std::string token = laneOf(0) + "/token";
    const auto made = co_await fs_.symlink(token, token, root);
    if (made.code() != Code::Exists) { CO_TRY_OK(made); }
    co_return Ok{};
}

Task<> Photographers::count() {
    const client::Owner root;
    for (u32 n = 0; n < kNamesInARace && racing_; n++) {
        const std::string path = fmt::format("{}/{}", laneOf(counted_), counted_);
        const auto made = co_await fs_.symlink(path, path, root);
        if (made || made.code() == Code::Exists) counted_++;
    }
}

Task<> Photographers::move() {
    for (u32 n = 0; n < kNamesInARace && racing_; n++) {
        const std::string from = laneOf(movedTo_) + "/token", to = laneOf(movedTo_ + 1) + "/token";
        const auto moved = co_await fs_.rename(from, to);
        if (moved || moved.code() == Code::NotFound) movedTo_++;
    }
}

void Photographers::judgeRace(const test::Tree& snapshot, u32 counted_before) const {
    const auto has = [&](u32 n) { return snapshot.contains(fmt::format("/lane-{}/{}", n % kLanes, n)); };
    for (u32 n = 0; n <= counted_; n++)
        if (!has(n) && (n < counted_before || has(n + 1)))
            world_.fail(fmt::format("a snapshot lacks the name {}, which was made before another one or before the snapshot", n));
    const auto tokens = std::ranges::count_if(snapshot, [](const auto& one) { return one.first.ends_with("/token"); });
    if (tokens != 1) world_.fail(fmt::format("a snapshot has {} names of a file that was moved", tokens));
}

Task<> Photographers::stepInto(test::Tree tree, Result<>& outcome) {
    co_await pause(20 * kMillisecond);
    outcome = co_await diary_.step(std::move(tree));
}

Task<Result<test::Tree>> Photographers::read(client::VolumeRef volume, std::string name) {
    using Bytes = test::TreeReader::Bytes;
    const std::string path = client::joinPath(volume.path, ".snapshots/" + name);
    const Bytes bytes = volume.id == workers_.id ? Bytes::kSkipped : Bytes::kRead; // The workers' blocks have none.
    auto tree = co_await test::TreeReader::read(life_->client, path, bytes);
    const bool broken = tree.code() == Code::NotFound || tree.code() == Code::Stale || tree.code() == Code::Corrupt;
    if (broken && !life_->dead) world_.fail("a snapshot cannot be read: " + tree.error().message());
    co_return tree;
}

Task<Result<>> Photographers::takeOwn() {
    CO_TRY(const test::Tree before, co_await test::TreeReader::read(life_->client, kDiary));
    const std::string name = std::to_string(names_++), note;
    const u32 counted_before = counted_;
    Result<> stepped = Ok{};
    racing_ = true;
    TaskGroup writers;
    writers.spawn(stepInto(before, stepped));
    writers.spawn(count());
    writers.spawn(move());
    const auto made = co_await client::createSnapshot(life_->client, own_, name, note);
    racing_ = false;
    co_await writers.all();
    if (mayStillHappen(stepped.code())) co_return stepped;
    CO_TRY_OK(made);
    CO_TRY(const test::Tree after, co_await test::TreeReader::read(life_->client, kDiary));
    CO_TRY(const test::Tree snapshot, co_await read(own_, name));
    judgeRace(snapshot, counted_before);
    if (const test::Tree part = diaryIn(snapshot); part != before && part != after)
        world_.fail("a snapshot shows no moment of its creation: " + test::differenceOf(before, part));
    taken_.push_back({own_, name, snapshot});
    world_.count("a snapshot shows one moment");
    co_return Ok{};
}

Task<Result<>> Photographers::takeWorkers() {
    const std::string name = std::to_string(names_++), note;
    CO_TRY_OK(co_await client::createSnapshot(life_->client, workers_, name, note));
    CO_TRY(const test::Tree snapshot, co_await read(workers_, name));
    taken_.push_back({workers_, name, snapshot});
    co_return Ok{};
}

Task<Result<>> Photographers::compare(Taken taken) {
    CO_TRY(const test::Tree now, co_await read(taken.volume, taken.name));
    if (now != taken.tree) world_.fail("the snapshot " + taken.name + " has changed: " + test::differenceOf(taken.tree, now));
    co_return Ok{};
}

Task<Result<>> Photographers::mirror() {
    client::Mirror mirror(life_->client, own_, life_->client, copy_, mirrorState_);
    client::Tally tally;
    const client::MirrorOptions options;
    CO_TRY(const client::MirrorRound round, co_await mirror.round(options, tally));
    CO_TRY(const test::Tree wanted, co_await read(own_, round.snapshot.name));
    CO_TRY(const test::Tree found, co_await test::TreeReader::read(life_->client, kCopy));
    if (wanted != found) world_.fail("a mirror differs from its snapshot: " + test::differenceOf(wanted, found));
    if (!round.compared) world_.count("a mirror has copied only the changes");
    co_return Ok{};
}

Task<> Photographers::work() {
    const std::shared_ptr<ClientLife> life = life_;
    Result<> done = Code::Unavailable;
    while (!done && !life->dead) done = co_await life->client.start(10 * kMinute);
    for (done = Code::Unavailable; !done && !life->dead;) {
        co_await pause(kSecond);
        done = co_await prepare();
    }
    for (u32 round = 1; round <= kPhotoRounds && !resting_; round++) {
        const std::size_t any = random_.below(taken_.size() + 1);
        if (round % 12 == 0) {
            done = co_await mirror();
        } else if (round % 12 == 5) {
            done = co_await takeWorkers();
        } else if (round % 2 == 1) {
            done = co_await takeOwn();
        } else {
            for (int n = 0; n < 3 && !mayStillHappen(done.code()); n++) {
                const auto tree = co_await test::TreeReader::read(life->client, kDiary, test::TreeReader::Bytes::kSkipped);
                if (tree) done = co_await diary_.step(*tree);
            }
        }
        if (any < taken_.size() && round % 4 == 0) (void)co_await compare(taken_[any]);
        if (any < taken_.size() && taken_.size() > kKeptPhotos) {
            const Taken old = taken_[any];
            taken_.erase(taken_.begin() + static_cast<std::ptrdiff_t>(any));
            (void)co_await client::deleteSnapshot(life->client, old.volume, old.name);
        }
        if (mayStillHappen(std::exchange(done, Ok{}).code())) {
            auto wait = life->stop.wait(life->clock, kUntilRequestsAreOld);
            (void)co_await wait;
        }
        co_await pause(100 * kMillisecond);
    }
    working_ = false;
}

Task<Result<>> Photographers::concludeNow() {
    for (const Taken& one : taken_) { CO_TRY_OK(co_await compare(one)); }
    CO_TRY_OK(co_await mirror());
    for (const client::VolumeRef& volume : {own_, copy_, workers_}) {
        CO_TRY(const client::SnapshotList list, co_await client::listSnapshots(life_->client, volume));
        for (const client::SnapshotInfo& one : list.snapshots) {
            CO_TRY_OK(co_await client::deleteSnapshot(life_->client, volume, one.name));
        }
    }
    co_return Ok{};
}

Task<> Photographers::concludeInto(std::optional<Result<>>& outcome) {
    const auto mapped = co_await life_->client.cluster.refresh(); // Block servers may have moved during the night.
    if (mapped) outcome = co_await concludeNow();
    else outcome = mapped.error();
}

void Photographers::conclude() {
    if (working_) world_.fail("the photographer has not come to an end");
    std::optional<Result<>> outcome;
    life_->tasks.spawn(concludeInto(outcome));
    if (!world_.runUntil([&] { return outcome.has_value(); }, kHour)) world_.fail("the snapshots were not compared in an hour");
    if (!*outcome) world_.fail("nothing fails any more, but: " + outcome->error().message());
    end();
}

} // namespace skua::sim
