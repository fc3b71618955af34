#include "tests/sim/users/editors.h"

#include "client/vfs/paths/files.h"

namespace skua::sim {

namespace {
constexpr u32 kEditors = 3, kEditsEach = 40;
constexpr u64 kLane = 9001, kLanesEach = 12;
} // namespace

Editors::Editors(Cluster& cluster)
    : world_(cluster.world), random_(world_.seed() ^ 0x6564697473), plain_(kLane * kLanesEach * kEditors, '.') {
    policy_.scheme = {{~0ull, 2, 1}};
    policy_.cell = 2 * kPage;
    policy_.span = 48 * kPage;
    policy_.inline_most = kPage + 1;
    for (u32 number = 0; number < kEditors; number++) {
        net::CallerLimits limits;
        limits.total_ns = number == 0 ? kSecond : kMinute; // the first one often does not hear the outcome
        const auto life = lives_.emplace_back(std::make_shared<ClientLife>(cluster, ++cluster.nodes, limits, 0));
        life->self = life;
        life->tasks.spawn(work(life, number));
    }
}

void Editors::end() {
    for (const auto& life : std::exchange(lives_, {})) life->die();
}

Task<> Editors::pause(ClientLife& life, u64 most_ns) {
    auto wait = life.stop.wait(life.clock, world_.quiet ? kMinute : 1 + random_.below(most_ns));
    (void)co_await wait;
}

Task<> Editors::makeFile(ClientLife& life) {
    client::FileSystem fs(life.client);
    client::MemorySource nothing("");
    const client::PutOptions options;
    const auto made = co_await fs.putFile(fmt::format("/edited-{:x}", random_.next()), options, nothing);
    if (!made || life.dead) co_return;
    client::Edit fill;
    fill.inode = made->inode;
    fill.policy = policy_;
    fill.pieces.push_back({0, Buffer::copyOf(plain_)});
    const auto filled = co_await client::editFile(life.client, fill);
    if (filled) file_ = made->inode;
}

client::Edit Editors::drawEdit(u32 number) {
    client::Edit edit;
    edit.inode = file_;
    edit.policy = policy_;
    if (random_.oneIn(5)) edit.policy.inline_most = 1; // partial spans instead of patches
    for (u64 pieces = 1 + random_.below(2); pieces > 0; pieces--) {
        const u64 in_lane = random_.below(kLane), offset = (random_.below(kLanesEach) * kEditors + number) * kLane + in_lane;
        const u64 length = 1 + random_.below(kLane - in_lane);
        const std::string bytes(length, static_cast<char>(random_.next()));
        edit.pieces.push_back({offset, Buffer::copyOf(bytes)});
        plain_.replace(offset, bytes.size(), bytes);
    }
    return edit;
}

Task<> Editors::compare(ClientLife& life, u32 number) {
    auto opened = co_await life.client.metadata.contents.open(file_);
    if (!opened) co_return;
    client::FileReader reader(life.client, std::move(*opened));
    const auto pieces = co_await reader.pieces(0, plain_.size());
    if (!pieces || life.dead) co_return;
    std::string read;
    for (const Buffer& piece : *pieces) read += piece.view();
    for (u64 lane = number * kLane; lane < plain_.size(); lane += kEditors * kLane)
        if (read.size() != plain_.size() || read.compare(lane, kLane, plain_, lane, kLane) != 0)
            world_.fail(fmt::format("editor {} reads other bytes than it has written, in the lane at {}", number, lane));
    world_.count("an editor compares its file");
}

Task<> Editors::keepFolding(std::shared_ptr<ClientLife> life) {
    while (!life->dead && editing_ > 0) {
        const auto folded = co_await client::foldWindow(life->client, file_, policy_, 0);
        if (folded) world_.count("a file is folded");
        if (folded.code() == Code::Invalid) world_.fail("a fold is refused: " + folded.error().message());
        co_await pause(*life, 600 * kMillisecond);
    }
}

Task<> Editors::work(std::shared_ptr<ClientLife> life, u32 number) {
    Result<> started = Code::Unavailable;
    while (!started && !life->dead) started = co_await life->client.start(10 * kMinute);
    while (file_.none() && !life->dead) {
        if (number == 1) co_await makeFile(*life);
        co_await pause(*life, kSecond);
    }
    editing_++;
    life->tasks.spawn(keepFolding(life));
    Result<Attributes> done = Code::NotFound;
    for (u32 n = 0; n < kEditsEach && !life->dead; n++) {
        client::Edit edit = drawEdit(number);
        if (done) edit.known = *done;
        do {
            done = co_await client::editFile(life->client, edit);
            if (done.code() == Code::Invalid) world_.fail("an edit is refused: " + done.error().message());
            co_await pause(*life, 100 * kMillisecond);
        } while (!done && !life->dead);
        if (n % 4 == 3 && !life->dead) co_await compare(*life, number);
    }
    editing_--;
}

} // namespace skua::sim
