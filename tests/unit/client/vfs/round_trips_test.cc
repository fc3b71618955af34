// How many requests common work costs: a file system with watches and leases, over the client's made-up world.
#include "client/vfs/listing.h"
#include "client/vfs/name_checks.h"
#include "client/vfs/vfs.h"
#include "client/vfs/xattrs.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

constexpr ClientId kOther{99};

// The shards of a World have a clock of their own, and a client would return its leases because of that.
class SameClocks final : public net::Transport {
public:
    explicit SameClocks(World& world) : world_(world) {}
    Task<Result<net::Message>> call(net::Address to, net::Message request, u64 limit_ns) override {
        net::GroupRequest ask;
        const bool takes =
            wire::decode(request.body, ask) && ask.body.value.starts_with(static_cast<char>(shard::TakeLease::kTag));
        auto answer = co_await world_.transport.call(to, std::move(request), limit_ns);
        net::GroupReply reply;
        shard::TakeLease::Reply granted;
        if (takes && answer && wire::decode(answer->body, reply) && wire::decode(reply.body.value, granted)) {
            granted.now = world_.clock.wall();
            reply.body.value = wire::encode(granted);
            answer->body = wire::encode(reply);
        }
        co_return answer;
    }

private:
    World& world_;
};

class RoundTrips : public World, public ::testing::Test {
public:
    ~RoundTrips() override {
        (void)run(mount.finish(std::make_shared<Event>()));
        mounted.stop();
        (void)run(mounted.stopped());
    }

    void mountWith(u64 files) {
        for (u64 n = 0; n < files; n++) ids.push_back(put("/d/" + std::to_string(n), bytes(2048, n))->inode);
        EXPECT_TRUE(run(mounted.start(kSecond)));
        mount.startBackground();
        pass(kSecond);
        transport.asked.clear();
    }
    u64 asked(std::initializer_list<const char*> names) {
        u64 sum = 0;
        for (const char* name : names) sum += transport.asked[name];
        return sum;
    }
    // As READDIRPLUS does.
    std::vector<vfs::NodePtr> list() {
        vfs::Listing listing(mount, dir);
        std::vector<vfs::NodePtr> nodes;
        u64 offset = 0;
        const vfs::Listing::Visit visit = [&](const vfs::Listing::Item& item, u64 next) {
            if (const vfs::NodePtr node = listing.take(item)) nodes.push_back(node);
            offset = next;
            return true;
        };
        for (u64 before = 1; before != offset;) {
            before = offset;
            EXPECT_TRUE(run(listing.read(offset, true, visit)));
        }
        (void)run(listing.close());
        return nodes;
    }
    void remove(u64 from, u64 to) {
        for (u64 n = from; n < to; n++) EXPECT_TRUE(run(mount.names.unlink(call, dir, std::to_string(n))));
    }
    static vfs::Options durableAtFsync() {
        vfs::Options options;
        options.async_close = true;
        return options;
    }

    static client::ClientOptions anotherClient() {
        client::ClientOptions options;
        options.registry = {"registry"};
        options.client = ClientId{78};
        options.limits.total_ns = 20 * kSecond;
        return options;
    }

    SameClocks network{*this};
    client::Client mounted{clock, network, anotherClient()};
    client::Metadata& metadata = mounted.metadata;
    vfs::Front front;
    vfs::Call call{{}};
    vfs::Vfs mount{mounted, front, durableAtFsync()};
    const vfs::NodePtr dir = mount.nodes.of(run(client.metadata.names.mkdir(kRoot, "d", 0755, {}))->inode.value);
    const GroupId group = groupOf(dir->id.shard());
    std::vector<InodeId> ids;
};

TEST_F(RoundTrips, TheFirstListingBringsAllThatLsAsksFor) {
    mountWith(30);
    EXPECT_TRUE(cluster.ask(group, kOther, shard::SetXattr{ids[0], {"user.a", {"b"}}, {}}));
    const std::vector<vfs::NodePtr> nodes = list();
    pass(100 * kMillisecond);
    ASSERT_EQ(nodes.size(), ids.size());
    for (const vfs::NodePtr& node : nodes) {
        EXPECT_TRUE(run(mount.attributes.refresh(node)));
        for (const char* name : {"system.posix_acl_access", "security.capability"})
            EXPECT_EQ(run(getXattr(mount, node, name)).code(), Code::NoAttribute);
        EXPECT_EQ(run(listXattr(mount, node))->size(), node->id == ids[0] ? 1u : 0u);
    }
    EXPECT_EQ(asked({"ReadDir", "GetAttr", "Lookup", "ListXattr", "GetXattr"}), 1u);
}

TEST_F(RoundTrips, ListedXattrsEndWithAnyChange) {
    mountWith(2);
    const std::vector<vfs::NodePtr> nodes = list();
    EXPECT_TRUE(cluster.ask(group, kOther, shard::SetXattr{nodes[0]->id, {"user.a", {"b"}}, {}}));
    EXPECT_TRUE(run(mount.attributes.refreshNow(nodes[0]))); // as an open does, even before the notice
    EXPECT_TRUE(run(setXattr(mount, call, nodes[1], "user.a", "b", 0)));
    for (const vfs::NodePtr& node : nodes) EXPECT_EQ(run(listXattr(mount, node))->size(), 1u);
}

TEST_F(RoundTrips, AclsAreNotKeptForLongerThanTheShardReportsTheirChanges) {
    mountWith(1);
    vfs::Options options;
    options.watched_attr_timeout = 600;
    vfs::Vfs patient{mounted, front, options}; // It hears no notices.
    const vfs::NodePtr node = patient.nodes.of(ids[0].value);
    EXPECT_EQ(run(getXattr(patient, node, client::kDefaultAcl)).code(), Code::NoAttribute);
    ASSERT_TRUE(metadata.watches.alive(ids[0].shard()));
    EXPECT_TRUE(cluster.ask(group, kOther, shard::SetXattr{ids[0], {client::kDefaultAcl, {client::Acl::ofMode(0).bytes()}}, {}}));
    pass(31 * kSecond);
    EXPECT_TRUE(run(getXattr(patient, node, client::kDefaultAcl)));
}

TEST_F(RoundTrips, ASmallFileIsSentAgainOnlyWhenItHasChanged) {
    mountWith(1);
    const vfs::NodePtr node = *run(mount.names.lookup(dir, "0"));
    for (const bool again : {false, true}) {
        const auto opened = run(openByName(mount, call, node));
        EXPECT_EQ(opened->as_known, again);
        EXPECT_EQ(opened->inline_bytes.value().value, bytes(2048, 0));
    }
    const Attributes& is = node->attributes;
    EXPECT_TRUE(cluster.ask(group, kOther, shard::EditContent{is.inode, {}, is.content, is.generation, 3, Bytes{"new"}, {}, {}}));
    EXPECT_EQ(run(openByName(mount, call, node))->inline_bytes.value().value, "new");
}

TEST(SmallFiles, TheOldestAreDroppedAtTheLimit) {
    constexpr u64 kFit = 32;
    vfs::SmallFiles files;
    shard::Open::Reply reply;
    reply.inline_bytes = Bytes{std::string(vfs::SmallFiles::kMostBytes / kFit, 'x')};
    for (u64 n = 1; n <= kFit + 1; n++) {
        reply.attributes.inode = InodeId{n};
        files.opened(reply);
        EXPECT_TRUE(files.find(InodeId{1}));
    }
    EXPECT_FALSE(files.find(InodeId{2}));
    EXPECT_TRUE(files.find(InodeId{3}));
}

TEST_F(RoundTrips, ABurstInAnExistingDirectoryIsCommittedInBatches) {
    mountWith(60);
    remove(0, 50);
    EXPECT_EQ(asked({"Unlink"}), client::LeaseWishes::kBurst - 1);
    EXPECT_EQ(asked({"TakeLease", "LeasedNames"}), 2u);
    EXPECT_EQ(run(metadata.inodes.lookup(dir->id, "50"))->attributes.nlink, 1u);
    EXPECT_TRUE(run(metadata.contents.openNamed(dir->id, "51", ids[51])));
    EXPECT_EQ(asked({"CommitBatch"}), 0u) << "files that no decision concerns are read without a commit";
    EXPECT_EQ(run(metadata.inodes.getAttr(ids[49]))->nlink, 0u);
    EXPECT_EQ(asked({"CommitBatch"}), 1u);
}

TEST_F(RoundTrips, AnotherNameOfARemovedFileShowsItsNewLinkCount) {
    mountWith(12);
    const InodeId beside = InodeId::make(InodeType::kDirectory, 1'000'000, dir->id.shard());
    const std::string step = net::encodeRequest(shard::Step{TxnId{1'000}, 0, {}, shard::CreateDir{beside, kRoot, 0755, 0, 0}});
    ASSERT_EQ(cluster.askBytes(group, {}, step, true, false).error.code, Code::Ok);
    for (const u64 n : {10, 11}) EXPECT_TRUE(cluster.ask(group, kOther, shard::LinkHere{ids[n], beside, std::to_string(n)}));
    remove(0, 11);
    ASSERT_FALSE(metadata.leases.settled(dir->id.shard()));
    EXPECT_EQ(run(metadata.inodes.lookup(beside, "10"))->attributes.nlink, 1u);
    remove(11, 12);
    const auto listed = run(metadata.inodes.readDir(beside, 0, 10));
    for (const shard::DirEntry& entry : listed->entries) EXPECT_EQ(entry.attributes->nlink, 1u);
}

TEST_F(RoundTrips, NoLeaseIsTakenWhileAnUnansweredChangeMayStillArrive) {
    mountWith(20);
    transport.unanswered = "Symlink";
    transport.arrives = false;
    EXPECT_EQ(run(metadata.names.symlink(dir->id, "late", "x", {})).code(), Code::OutcomeUnknown);
    transport.unanswered.clear();
    remove(0, 20);
    transport.arriveLate();
    EXPECT_TRUE(run(metadata.inodes.lookup(dir->id, "late")));
}

TEST_F(RoundTrips, ChangesGoOnIfTheLeaseIsRefused) {
    mountWith(30);
    transport.unknown.emplace(group, shard::TakeLease::kTag);
    remove(0, 30);
    EXPECT_EQ(asked({"Unlink"}), 30u);
    EXPECT_FALSE(metadata.leases.any());
}

} // namespace
} // namespace skua::test
