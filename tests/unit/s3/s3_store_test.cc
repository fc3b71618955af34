// Objects and listings over the production shards, in virtual time.
#include <sys/stat.h>
#include "core/data/generation.h"
#include "core/data/name_order.h"
#include "s3/store/multipart.h"
#include "s3/store/walk.h"
#include "shard/content/uploads.h"
#include "shard/names/order.h"
#include "tests/common/shard_invariants.h"
#include "tests/unit/support/keyed_client.h"

namespace skua::test {
namespace {

using s3::Why;

struct GivenBytes final : s3::Upload {
    Task<s3::Outcome<Buffer>> next() override {
        if (meanwhile) co_await std::exchange(meanwhile, {})();
        co_return Buffer::copyOf(std::exchange(rest, {}));
    }
    s3::Seal seal() const override { return {"\"1\""}; }
    std::string rest;
    std::function<Task<>()> meanwhile;
};

Task<> removing(s3::Tree& tree, std::string key, u64 after_ns = 0) {
    co_await sleepFor(tree.client.clock, after_ns);
    const auto removed = co_await s3::removeObject(tree, "data", key, std::nullopt);
    EXPECT_TRUE(removed);
}

Task<> creating(s3::Tree& tree, std::string key) {
    GivenBytes none;
    const s3::NewObject object{"data", key, {}};
    const auto made = co_await s3::storeObject(tree, object, none);
    EXPECT_TRUE(made);
}

class S3Store : public testing::Test {
protected:
    S3Store() { EXPECT_TRUE(w.run(w.fs.mkdir("/data", 0755, {}))); }
    s3::Outcome<Attributes> put(s3::Tree& by, const std::string& key, const std::string& data = "") {
        upload.rest = data;
        return w.run(s3::storeObject(by, {"data", key, {}, data.size()}, upload));
    }
    // Through all pages.
    std::vector<std::string> list(s3::Listing listing) {
        std::vector<std::string> all;
        for (bool more = true; more; pages++) {
            const auto listed = w.run(s3::listObjects(tree, "data", listing));
            std::vector<std::string> names = listed->page.prefixes();
            for (const s3::ListedObject& object : listed->objects) names.push_back(object.key);
            std::ranges::sort(names);
            EXPECT_LE(names.size(), listing.most);
            all.insert(all.end(), names.begin(), names.end());
            more = listed->page.truncated();
            listing.after = listed->page.last();
        }
        return all;
    }

    void TearDown() override { EXPECT_EQ(problems(), std::vector<std::string>()); }
    std::vector<std::string> problems() {
        std::vector<std::string> all;
        for (u16 n = 0; n < w.client.cluster.shards(); n++)
            std::ranges::move(shard::invariants::checkShard(w.cluster.rows(groupOf(ShardId{n}))), std::back_inserter(all));
        return all;
    }
    client::UploadInfo begin(const std::string& key) {
        const auto name = w.run(s3::beginUpload(tree, {"data", key, {}}, std::nullopt));
        return now(*name);
    }
    client::UploadInfo now(const client::UploadName& name) {
        return w.run(tree.uploads.get(name, 0, client::kMostParts)).value();
    }
    Result<> add(const client::UploadInfo& to, u32 number, const std::string& data) {
        client::MemorySource source(data);
        return w.run(tree.uploads.addPart(to, number, data.size(), source, [] { return "1"; }));
    }
    Result<> finish(const client::UploadInfo& seen) { return w.run(tree.uploads.finish(seen.name, seen.dir, seen.parts, {})); }
    u64 garbage() { return w.run(w.client.metadata.usage()).value().garbage_blocks; }
    void wait(u64 ns) {
        w.cluster.advance(ns);
        w.cluster.settle();
    }

    World w;
    s3::Tree tree{w.client};
    GivenBytes upload;
    int pages = 0;
};

std::vector<std::string> modelOf(const std::set<std::string>& keys, const s3::Listing& listing) {
    std::set<std::string> names;
    for (const std::string& key : keys) {
        if (!key.starts_with(listing.prefix)) continue;
        const std::size_t at = listing.delimiter.empty() ? key.npos : key.find(listing.delimiter, listing.prefix.size());
        const std::string name = at == key.npos ? key : key.substr(0, at + listing.delimiter.size());
        if (name > listing.after) names.insert(name);
    }
    return {names.begin(), names.end()};
}

TEST_F(S3Store, ListingsEqualASortedModelAtEveryPageSize) {
    Random random(1);
    const auto text = [&](u64 most) { // '-' and '0' are on both sides of '/'
        std::string some;
        for (u64 n = random.below(most + 1); n > 0; n--) some += "ab-0//"[random.below(6)];
        return some;
    };
    std::set<std::string> keys;
    for (int step = 0; step < 600; step++) {
        const std::string key = text(8);
        if (put(tree, key)) keys.insert(key);
        if (keys.empty() || !random.oneIn(8)) continue;
        const auto gone = std::next(keys.begin(), static_cast<i64>(random.below(keys.size())));
        w.run(removing(tree, keys.extract(gone).value()));
    }
    ASSERT_GT(keys.size(), 50u);
    ASSERT_TRUE(w.run(tree.make("data", {{"aaaaaaaaa", "left", "behind"}, ""})));
    for (u64 round = 0; round < 300; round++) {
        const s3::Listing listing{text(3), text(round % 3), text(round % 2 * 5), 1 + round % 7};
        ASSERT_EQ(list(listing), modelOf(keys, listing)) << listing.prefix << " " << listing.delimiter << " " << listing.after;
    }
    for (const std::string& key : keys) w.run(removing(tree, key));
    EXPECT_EQ(w.run(w.fs.list("/data")).value().size(), 1u) << "only what was left behind";
    EXPECT_TRUE(put(tree, "aaaaaaaaa"));
}

TEST_F(S3Store, EachKeyIsListedWithItsOwnSizeInWhateverOrderTheyWereWritten) {
    std::map<std::string, u64> sizes;
    const auto add = [&](const std::string& key) { EXPECT_TRUE(put(tree, key, std::string(sizes[key] = sizes.size(), 'x'))); };
    for (int n = 100; n < 200; n++) add(std::to_string(n % 3 == 0 ? n + 500 : n)); // two runs, whose inodes alternate
    for (int n = 0; n < 100; n++) add(std::to_string(300 + n * 37 % 100));
    add("151");
    for (const u64 most : {9, 50, 1000}) {
        std::map<std::string, u64> listed;
        for (std::string after; listed.size() < sizes.size(); after = listed.rbegin()->first) {
            const auto page = w.run(s3::listObjects(tree, "data", {"", "", after, most}));
            ASSERT_FALSE(page->objects.empty());
            for (const s3::ListedObject& object : page->objects) listed[object.key] = object.attributes.size;
        }
        EXPECT_EQ(listed, sizes);
    }
}

TEST_F(S3Store, APageOfDirectoriesWithoutKeysEndsEarlyAndTheNextOneGoesOn) {
    for (u32 n = 0; n <= s3::kMostDirectories / 10; n++) { // Each costs a page ten directories.
        std::vector<std::string> path(11, "d");
        path[0] = std::to_string(n);
        ASSERT_TRUE(w.run(tree.make("data", {path, ""})));
    }
    ASSERT_TRUE(put(tree, "last"));
    EXPECT_EQ(list({}), std::vector<std::string>{"last"});
    EXPECT_EQ(pages, 2);
    const auto first = w.run(s3::listObjects(tree, "data", {"", "/", ""}));
    EXPECT_TRUE(first->page.truncated());
    ASSERT_NE(first->page.last(), "");
    EXPECT_EQ(list({"", "/", first->page.last()}), std::vector<std::string>{"last"});
}

TEST_F(S3Store, ADeletionDoesNotTakeTheDirectoryOfAnUpload) {
    KeyedClient other(w, {"other", {}, net::kAllRights, {}});
    s3::Tree elsewhere(other.client);
    const std::string large = World::bytes(s3::kSmallObject + 1);
    for (s3::Tree* remover : {&tree, &elsewhere}) {
        ASSERT_TRUE(put(tree, "a/b/old"));
        upload.meanwhile = [&] { return removing(*remover, "a/b/old", 2 * kMinute); };
        ASSERT_TRUE(put(tree, "a/b/new", large));
        EXPECT_TRUE(w.get("/data/a/b/new").value() == large);
        w.run(removing(*remover, "a/b/new"));
        EXPECT_EQ(w.run(w.fs.stat("/data/a")).code(), Code::NotFound);
    }
}

TEST_F(S3Store, ASquashedKeyHasTheRightsOfItsUser) {
    KeyedClient key(w, {"user", {}, net::kAllRights, net::Squash{1000, 100}});
    s3::Tree user(key.client);
    const InodeId file = put(tree, "dir/f")->inode, dir = w.run(w.fs.stat("/data/dir")).value().inode;
    const auto reads = [&] { return !w.run(s3::openObject(user, "data", "dir/f")).is(Why::AccessDenied); };
    EXPECT_TRUE(reads());
    ASSERT_TRUE(w.run(w.fs.chmod(file, 0640)));
    EXPECT_FALSE(reads());
    // user::rw-, user:1000:r--, group::---, mask::r--, other::---
    const std::string acl(
        "\2\0\0\0"
        "\1\0\6\0\377\377\377\377"
        "\2\0\4\0\350\3\0\0"
        "\4\0\0\0\377\377\377\377"
        "\20\0\4\0\377\377\377\377"
        "\40\0\0\0\377\377\377\377",
        44);
    ASSERT_TRUE(w.run(client::storeXattr(w.client.metadata, file, client::kAccessAcl, acl)));
    EXPECT_TRUE(reads());
    ASSERT_TRUE(w.run(w.fs.chmod(file, 0604)));
    EXPECT_FALSE(reads()) << "the mask limits the user's own entry";

    EXPECT_TRUE(put(user, "dir/g").is(Why::AccessDenied));
    ASSERT_TRUE(w.run(w.fs.chmod(dir, 01733)));
    EXPECT_EQ(put(user, "dir/g")->uid, 1000u);
    EXPECT_TRUE(put(user, "dir/f").is(Why::AccessDenied));
    upload.meanwhile = [&] { return creating(tree, "dir/late"); };
    EXPECT_TRUE(put(user, "dir/late", World::bytes(s3::kSmallObject + 1)).is(Why::AccessDenied));
    EXPECT_TRUE(w.run(s3::removeObject(user, "data", "dir/f", std::nullopt)).is(Why::AccessDenied));
    EXPECT_TRUE(w.run(s3::listObjects(user, "data", {})).is(Why::AccessDenied));
}

TEST_F(S3Store, ALargeDirectoryOfAMountGetsAnIndexWhenAReaderListsIt) {
    const InodeId dir = w.run(w.fs.mkdir("/data/big", 0755, {})).value().inode;
    const GroupId group = groupOf(dir.shard());
    std::set<std::string> keys;
    for (u32 n = 0; n < shard::kMostBulk + 100; n++) {
        const std::string name = std::to_string(n);
        keys.insert("big/" + name);
        w.cluster.damage(group, [&](store::Transaction& rows) { // That is much faster than requests.
            const InodeId file = InodeId::make(InodeType::kFile, 1'000'000 + n, dir.shard());
            shard::Inode row;
            row.mode = S_IFREG;
            row.nlink = 1;
            row.inline_bytes.emplace();
            shard::Inodes::put(rows, {file}, row);
            shard::Entries::put(rows, {dir, hashOfName(name), name}, {file, {}, {}});
            row = *shard::Inodes::get(rows, {dir});
            row.directory->entries++;
            shard::Inodes::put(rows, {dir}, row);
            shard::Totals::put(rows, {}, *shard::Totals::get(rows, {}) += {.inodes = 1, .files = 1});
        });
    }
    KeyedClient key(w, {"reader", {}, 0, {}});
    s3::Tree reader(key.client);
    EXPECT_EQ(w.run(s3::listObjects(reader, "data", {}))->objects.at(2).key, "big/10");
    EXPECT_EQ(shard::Inodes::get(w.cluster.rows(group), {dir})->directory->order, shard::Order::kComplete);

    ASSERT_TRUE(w.run(w.fs.mkdir("/data/big/1-", 0755, {})));
    ASSERT_TRUE(w.run(w.fs.rename("/data/big/1-", "/data/big/1", {.exchange = true})));
    keys.erase("big/1");
    keys.insert({"big/1/", "big/1-"});
    w.transport.asked.clear();
    EXPECT_EQ(list({}), modelOf(keys, {}));
    EXPECT_LE(w.transport.asked["ListKeys"], 2u * pages);

    w.cluster.damage(group, [&](store::Transaction& rows) { shard::Ordered::erase(rows, {dir, "1/"}); });
    EXPECT_EQ(problems().size(), 1u);
    const InodeId below = w.run(w.fs.stat("/data/big/1")).value().inode;
    w.cluster.damage(group, [&](store::Transaction& rows) { shard::Ordered::put(rows, {dir, "1/"}, {below}); });
}

TEST_F(S3Store, ASmallObjectCostsOneRequestToReadAndTwoToWrite) {
    ASSERT_TRUE(put(tree, "f", "old"));
    w.transport.asked.clear();
    ASSERT_TRUE(put(tree, "f", "new"));
    EXPECT_EQ(w.run(s3::openObject(tree, "data", "f"))->reader->inlineBytes()->value, "new");
    EXPECT_EQ(w.transport.asked["OpenPath"], 2u);
    for (const char* other : {"Lookup", "GetAttr", "GetXattr", "Open"}) EXPECT_EQ(w.transport.asked[other], 0u) << other;
}

TEST_F(S3Store, AnEditJustBeforeTheCommitFailsACondition) {
    const auto editBefore = [&](const std::string& request) {
        const Attributes file = *put(tree, "f", "old");
        w.transport.before = [&, request, file](const std::string& name) {
            if (name != request) return;
            shard::EditContent edit{file.inode, {}, file.content, file.generation, 4, Bytes{"edit"}, {}, {}};
            EXPECT_TRUE(w.cluster.ask(groupOf(file.inode.shard()), ClientId{5}, edit));
        };
    };
    editBefore("CommitFile");
    EXPECT_TRUE(w.run(s3::storeObject(tree, {"data", "f", {}, 0, true, "1"}, upload)).is(Why::PreconditionFailed));
    EXPECT_EQ(w.get("/data/f").value(), "edit");
    w.transport.before = {};
    editBefore("Unlink");
    EXPECT_TRUE(w.run(s3::removeObject(tree, "data", "f", "1")).is(Why::PreconditionFailed));
    w.transport.before = {};
    EXPECT_EQ(w.get("/data/f").value(), "edit");
}

TEST_F(S3Store, ADirectoryThatBecomesAnObjectIsNotRemovedWithItsLastKey) {
    ASSERT_TRUE(put(tree, "a/f"));
    const InodeId dir = w.run(w.fs.stat("/data/a")).value().inode;
    w.transport.before = [&](const std::string& name) {
        if (name != "RemoveDirHere" && name != "RemoveDir") return;
        EXPECT_TRUE(w.cluster.ask(groupOf(dir.shard()), ClientId{5}, shard::SetXattr{dir, {s3::kKindXattr, {"marker"}}, {}}));
    };
    w.run(removing(tree, "a/f"));
    EXPECT_EQ(list({}), std::vector<std::string>{"a/"});
}

TEST_F(S3Store, PartsInAnyOrderBecomeAFileWithoutAWrittenBlock) {
    const std::string first = World::bytes(70'001, 1), second = World::bytes(300'003, 2), third = "end";
    const client::UploadInfo begun = begin("a/f");
    ASSERT_TRUE(add(begun, 9, third) && add(begun, 5, "not listed") && add(begun, 2, "replaced") && add(begun, 3, second));
    const client::UploadInfo early = now(begun.name);
    ASSERT_TRUE(add(begun, 2, first));
    const u64 replaced = garbage();
    EXPECT_GT(replaced, 0u);
    EXPECT_EQ(problems(), std::vector<std::string>());
    EXPECT_EQ(finish(early).code(), Code::Stale);
    ASSERT_TRUE(put(tree, "a/other"));
    w.run(removing(tree, "a/other"));
    EXPECT_EQ(list({}), std::vector<std::string>());

    // Block servers look for lost blocks with this request. Clients cannot read an upload.
    const shard::Spans all{begun.name.content, {}, 0, 64};
    const GroupId group = groupOf(begun.dir.shard());
    shard::Spans::Reply spans;
    ASSERT_TRUE(wire::decode(w.cluster.askBytes(group, {}, net::encodeRequest(all), true, false).body, spans));
    EXPECT_EQ(spans.spans.size(), 4u);
    EXPECT_EQ(w.run(w.client.metadata.contents.spans(begun.name.content, kFirstGeneration, 0, 64)).code(), Code::Stale);

    client::UploadInfo chosen = now(begun.name);
    chosen.parts.erase(chosen.parts.begin() + 2);
    for (auto& [_, disk] : w.transport.disks) disk.writes = 0;
    ASSERT_TRUE(finish(chosen));
    for (const auto& [_, disk] : w.transport.disks) EXPECT_EQ(disk.writes, 0u);
    EXPECT_GT(garbage(), replaced);
    EXPECT_TRUE(finish(chosen)) << "a repeat";
    EXPECT_EQ(add(begun, 1, "late").code(), Code::NotFound);
    EXPECT_EQ(w.run(tree.uploads.abort(begun.name)).code(), Code::NotFound);
    wait(2 * kHour);
    EXPECT_EQ(finish(chosen).code(), Code::NotFound);
    EXPECT_TRUE(w.get("/data/a/f").value() == first + second + third);
    ASSERT_TRUE(w.run(w.fs.truncate("/data/a/f", 200'000)));
    EXPECT_TRUE(w.get("/data/a/f").value() == (first + second).substr(0, 200'000));
}

TEST_F(S3Store, AnotherClientContinuesACompletionThatTakesSeveralSteps) {
    const client::UploadInfo begun = begin("f");
    std::string whole;
    for (u32 number = 1; number <= 1100; number++) {
        const std::string part = number % 10 == 0 ? std::to_string(number) : "";
        ASSERT_TRUE(add(begun, number, part));
        whole += part;
    }
    client::UploadInfo all = now(begun.name);
    shard::FinishUpload step{all.name, all.dir, {}, {}, {}, 0644, 0, 0, {}};
    for (const client::Part& part : all.parts) step.parts.push_back({part.number, part.added});
    ASSERT_FALSE(w.cluster.ask(groupOf(all.dir.shard()), ClientId{5}, step).value().finished);
    EXPECT_EQ(problems(), std::vector<std::string>());
    EXPECT_EQ(add(begun, 1, "late").code(), Code::NotFound);
    client::UploadInfo fewer = all;
    fewer.parts.pop_back();
    EXPECT_EQ(finish(fewer).code(), Code::Stale);
    ASSERT_TRUE(finish(now(begun.name)));
    EXPECT_EQ(w.get("/data/f").value(), whole);
}

TEST_F(S3Store, AnUploadCountsUntilItIsAbortedOrHasBeenIdleForAWeek) {
    const client::UploadInfo aborted = begin("a/f"), idle = begin("g");
    ASSERT_TRUE(add(aborted, 4, "bytes"));
    EXPECT_EQ(w.run(w.client.metadata.usage()).value().bytes, 5u);
    ASSERT_TRUE(w.run(s3::abortUpload(tree, aborted.name)));
    EXPECT_EQ(w.run(w.fs.stat("/data/a")).code(), Code::NotFound);
    wait(shard::uploads::kIdleFor - kHour);
    if (add(idle, 1, "idle").code() == Code::Expired) ASSERT_TRUE(add(idle, 1, "idle")); // The reservation has ended meanwhile.
    wait(2 * kHour);
    EXPECT_EQ(now(idle.name).parts.size(), 1u);
    const u64 before = garbage();
    wait(shard::uploads::kIdleFor);
    EXPECT_EQ(w.run(tree.uploads.get(idle.name, 0, 0)).code(), Code::NotFound);
    EXPECT_GT(garbage(), before);
    EXPECT_EQ(w.run(w.client.metadata.usage()).value().bytes, 0u);
}

TEST_F(S3Store, AnUploadObeysItsQuotaAndIsHiddenFromOtherVolumes) {
    KeyedClient key(w, keyOfVolume(newVolume(w, "/lab", {1000, 0})));
    s3::Tree lab(key.client);
    ASSERT_TRUE(w.run(key.fs.mkdir("/data", 0755, {})));
    const client::UploadInfo foreign = begin("f");
    EXPECT_EQ(w.run(lab.uploads.get(foreign.name, 0, 0)).code(), Code::NotFound);
    EXPECT_EQ(w.run(lab.uploads.abort(foreign.name)).code(), Code::NotFound);
    EXPECT_EQ(w.run(lab.uploads.finish(foreign.name, foreign.dir, {}, {})).code(), Code::NotFound);
    EXPECT_EQ(w.run(lab.uploads.begin(foreign.dir, "data", "g", {}, {})).code(), Code::NotFound);
    EXPECT_TRUE(w.run(s3::listUploads(lab, {"data", {}, {}, {}}, "", 10))->uploads.empty());

    const client::UploadName name = *w.run(s3::beginUpload(lab, {"data", "f", {}}, std::nullopt));
    const client::UploadInfo own = w.run(lab.uploads.get(name, 0, 0)).value();
    const auto adding = [&](u32 number) {
        upload.rest = World::bytes(600);
        return w.run(s3::storePart(lab, own, number, 600, upload));
    };
    EXPECT_TRUE(adding(1));
    EXPECT_TRUE(adding(2).is(Why::QuotaExceeded));
}

} // namespace
} // namespace skua::test
