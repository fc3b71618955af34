// Objects and listings over the production shards, in virtual time.
#include "s3/store/objects.h"
#include "s3/store/walk.h"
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
    co_return Ok{};
}

Task<> creating(s3::Tree& tree, std::string key) {
    GivenBytes none;
    const s3::NewObject object{"data", key, {}};
    const auto made = co_await s3::storeObject(tree, object, none);
    EXPECT_TRUE(made);
    co_return Ok{};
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
    ASSERT_TRUE(w.run(tree.make("data", {"aaaaaaaaa", "left", "behind"})));
    for (u64 round = 0; round < 300; round++) {
        const s3::Listing listing{text(3), text(round % 3), text(round % 2 * 5), 1 + round % 7};
        ASSERT_EQ(list(listing), modelOf(keys, listing)) << listing.prefix << " " << listing.delimiter << " " << listing.after;
    }
    for (const std::string& key : keys) w.run(removing(tree, key));
    EXPECT_EQ(w.run(w.fs.list("/data")).value().size(), 1u) << "only what was left behind";
    EXPECT_TRUE(put(tree, "aaaaaaaaa"));
}

TEST_F(S3Store, APageOfDirectoriesWithoutKeysEndsEarlyAndTheNextOneGoesOn) {
    for (u32 n = 0; n <= s3::kMostDirectories / 10; n++) { // Each costs a page ten directories.
        std::vector<std::string> path(11, "d");
        path[0] = std::to_string(n);
        ASSERT_TRUE(w.run(tree.make("data", path)));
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

} // namespace
} // namespace skua::test
