#include "tests/sim/users/uploaders.h"

#include "client/data/edit.h"
#include "client/vfs/paths/keys.h"
#include "shard/names/order.h"

namespace skua::sim {

namespace {

constexpr u32 kUploads = 12, kPartsEach = 5, kNameMakers = 32, kHelpingParts = 200;

// The shard keeps the seed as the part's sums, so the finisher knows the bytes of whichever attempt has won.
std::string bytesOfPart(const std::string& seed) {
    Random random(std::stoull(seed));
    std::string bytes(random.below(30'000), '\0');
    for (char& c : bytes) c = static_cast<char>(random.next());
    return bytes;
}

} // namespace

Uploaders::Uploaders(Cluster& cluster) : world_(cluster.world), random_(world_.seed() ^ 0x75706c6f6164) {
    for (const bool leads : {true, false}) {
        const net::CallerLimits limits{.total_ns = leads ? kMinute : kSecond}; // The helper often does not hear the outcome.
        const auto life = lives_.emplace_back(std::make_shared<ClientLife>(cluster, ++cluster.nodes, limits, 0));
        life->self = life;
        life->tasks.spawn(leads ? lead(life) : help(life));
    }
}

void Uploaders::end() {
    for (const auto& life : std::exchange(lives_, {})) life->die();
}

Task<> Uploaders::pause(ClientLife& life) {
    auto wait = life.stop.wait(life.clock, world_.quiet ? kMinute : 1 + random_.below(100 * kMillisecond));
    (void)co_await wait;
}

Task<> Uploaders::addPart(ClientLife& life) {
    const std::string seed = std::to_string(random_.next()), bytes = bytesOfPart(seed);
    client::MemorySource source(bytes);
    client::Uploads uploads(life.client);
    const std::function<std::string()> sums = [&] { return seed; };
    const auto number = static_cast<u32>(1 + random_.below(kPartsEach));
    const auto added = co_await uploads.addPart(*upload_, number, bytes.size(), source, sums);
    if (added.code() == Code::Invalid && !life.dead) world_.fail("a part is refused: " + added.error().message());
}

Task<Result<>> Uploaders::compare(ClientLife& life, InodeId file, std::string expected) {
    client::FileSystem fs(life.client);
    CO_TRY(const auto reader, co_await fs.open(file));
    CO_TRY(const auto pieces, co_await reader->pieces(0, reader->size()));
    std::string read;
    for (const Buffer& piece : pieces) read += piece.view();
    if (read != expected && !life.dead) world_.fail("a finished upload has other bytes than its parts");
    co_return Ok{};
}

Task<Result<>> Uploaders::uploadOne(ClientLife& life, std::string name) {
    client::Uploads uploads(life.client);
    const std::string bucket = "uploads";
    const client::Owner root;
    const client::Xattrs none;
    CO_TRY(const client::UploadName begun, co_await uploads.begin(dir_, bucket, name, root, none));
    CO_TRY(upload_, co_await uploads.get(begun, 0, 0));
    for (u32 n = 0; n < kPartsEach && !life.dead; n++) { co_await addPart(life); }
    if (random_.oneIn(6)) co_return co_await uploads.abort(begun);
    CO_TRY(client::UploadInfo seen, co_await uploads.get(begun, 0, kPartsEach));
    std::erase_if(seen.parts, [&](const client::Part&) { return random_.oneIn(5); });
    const client::PutOptions options;
    CO_TRY_OK(co_await uploads.finish(begun, dir_, seen.parts, options)); // If it fails, the upload stays to the end.

    std::string expected;
    for (const client::Part& part : seen.parts) expected += bytesOfPart(part.sums.value);
    client::Edit edit;
    edit.inode = InodeId::make(InodeType::kFile, begun.content.counter(), begun.content.shard());
    CO_TRY_OK(co_await compare(life, edit.inode, expected));
    CO_TRY(edit.policy, co_await life.client.metadata.policies.of(dir_));
    const u64 offset = random_.below(expected.size() + 1);
    const std::string bytes(1 + random_.below(20'000), 'e');
    edit.pieces.push_back({offset, Buffer::copyOf(bytes)});
    expected.replace(offset, bytes.size(), bytes);
    CO_TRY_OK(co_await client::editFile(life.client, edit));
    CO_TRY_OK(co_await client::foldWindow(life.client, edit.inode, edit.policy, 0));
    CO_TRY_OK(co_await compare(life, edit.inode, expected));
    world_.count("a finished upload is edited, folded and compared");
    co_return Ok{};
}

Task<> Uploaders::restore(ClientLife& life, client::Version gone, std::string name, u32& restored) {
    const auto back = co_await life.client.metadata.past.undelete(dir_, gone.name, gone.until, gone.inode, dir_, name);
    if (back && ++restored > 1) world_.fail("a removed directory has come back under two names");
}

// The coordinator's steps change the index, too. Of two that restore the same directory, only one may succeed.
Task<Result<>> Uploaders::removeAndRestore(ClientLife& life, std::string name) {
    const client::Owner root;
    CO_TRY_OK(co_await life.client.metadata.names.mkdir(dir_, name, 0755, root));
    CO_TRY_OK(co_await life.client.metadata.names.rmdir(dir_, name));
    CO_TRY(const auto past, co_await life.client.metadata.past.versions(dir_, name));
    if (past.empty()) co_return Ok{};
    u32 restored = 0;
    TaskGroup rivals;
    for (const char* ending : {"-a", "-b"}) rivals.spawn(restore(life, past.front(), name + ending, restored));
    co_await rivals.all();
    co_return Ok{};
}

Task<> Uploaders::lead(std::shared_ptr<ClientLife> life) {
    Result<> started = Code::Unavailable;
    while (!started && !life->dead) started = co_await life->client.start(10 * kMinute);
    const client::Owner root;
    while (dir_.none() && !life->dead) {
        const std::string name = fmt::format("uploads-{:x}", random_.next());
        const auto made = co_await life->client.metadata.names.mkdir(life->client.metadata.root(), name, 0755, root);
        if (made) dir_ = made->inode;
        co_await pause(*life);
    }
    for (u32 n = 0; n < kUploads && !life->dead; n++) {
        const std::string name = fmt::format("file-{}", n % 3);
        const auto done = co_await uploadOne(*life, name);
        if (done.code() == Code::Invalid && !life->dead) world_.fail("an upload is refused: " + done.error().message());
        const std::string dir = fmt::format("dir-{}", n);
        if (n % 2 == 0) (void)co_await removeAndRestore(*life, dir);
        co_await pause(*life);
    }
    upload_.reset();
}

Task<> Uploaders::makeNames(ClientLife& life, u32 first) {
    const client::Owner root;
    for (u32 n = first; n < shard::order::kMostSorted + 200 && !life.dead; n += kNameMakers) {
        const std::string name = std::to_string(n);
        (void)co_await life.client.metadata.names.symlink(dir_, name, name, root);
    }
}

Task<> Uploaders::help(std::shared_ptr<ClientLife> life) {
    Result<> started = Code::Unavailable;
    while (!started && !life->dead) started = co_await life->client.start(10 * kMinute);
    while (dir_.none() && !life->dead) co_await pause(*life);
    for (u32 n = 0; n < kNameMakers && !life->dead; n++) life->tasks.spawn(makeNames(*life, n));
    const client::KeyQuery query{dir_, "", "", false, shard::kMostKeysAtOnce, {}};
    for (u32 n = 0; n < kHelpingParts && !life->dead; n++) {
        if (upload_) co_await addPart(*life);
        co_await pause(*life);
        if (n % 8 != 0 || life->dead) continue;
        const std::string name = std::to_string(random_.below(shard::order::kMostSorted));
        (void)co_await life->client.metadata.names.unlink(dir_, name);
        const auto listed = co_await client::listInOrder(life->client, query);
        if (!listed || life->dead) continue;
        if (!std::ranges::is_sorted(listed->entries, {}, &client::KeyEntry::key)) world_.fail("a listing is out of order");
        if (listed->entries.size() > shard::order::kMostSorted) world_.count("a directory is listed by its index");
    }
}

} // namespace skua::sim
