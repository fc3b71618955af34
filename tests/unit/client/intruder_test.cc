// A modified client with a confined key sends every request, with the ids and names of other volumes, and achieves nothing.
#include <fmt/format.h>
#include "blocks/access.h"
#include "core/wire/print.h"
#include "tests/common/any_request.h"
#include "tests/unit/support/keyed_client.h"

namespace skua::test {
namespace {

constexpr u16 kShards = 2;
constexpr ClientId kVictim{77}; // the intruder chooses the same id
constexpr const char* kSecret = "top-secret";

class Intruder : public testing::TestWithParam<u64> {
protected:
    struct Session {
        u64 token = 0, batches = 0;
    };
    using Rows = std::map<std::string, std::string>;

    void SetUp() override {
        any.names = {"f", "long", "d", "gone", "new", "user.note"};
        for (const std::string top : {"", "/office", "/lab"}) furnish(top, top == "/lab" ? "mine" : kSecret);
        for (u16 s = 0; s < kShards; s++) {
            learn(ShardId{s});
            reserve(ShardId{s});
        }
    }

    void furnish(const std::string& top, const std::string& text) {
        const InodeId in = top.empty() ? kRoot : top == "/lab" ? lab : office;
        for (u32 n = 0; n < 4 * kShards; n++) // the coordinator spreads them over the shards
            ASSERT_TRUE(w.cluster.ask(kCoordinatorGroup, kVictim, cdc::MakeDir{in, fmt::format("spread-{}", n), 0755, 0, 0}));
        for (const std::string& dir : {top, top + "/d", top + "/d/d"}) {
            ASSERT_TRUE(w.run(w.fs.mkdir(dir + "/gone", 0755, {}, true)));
            ASSERT_TRUE(w.run(w.fs.rmdir(dir + "/gone")));
            ASSERT_TRUE(w.put(dir + "/" + text, text));
            ASSERT_TRUE(w.put(dir + "/f", text));
            const InodeId file = w.put(dir + "/f", text).value().inode; // the first one is a past version now
            ASSERT_TRUE(w.run(w.client.metadata.inodes.setXattr(file, "user.note", text, {})));
            ASSERT_TRUE(w.put(dir + "/long", World::bytes(200'000)));
            ASSERT_TRUE(w.run(w.fs.truncate(dir + "/long", 150'000)));
            ASSERT_TRUE(w.run(w.fs.symlink(text, dir + "/link", {})));
        }
    }

    void learn(ShardId shard) {
        const store::Reader& rows = w.cluster.rows(groupOf(shard));
        shard::Inodes::scan(rows, shard::OnlyKey{}, [&](const shard::InodeKey& key, const shard::Inode& row) {
            // Most requests name a directory.
            any.inodes.insert(any.inodes.end(), row.directory ? 3 : 1, key.inode);
            if (!row.content.none()) any.contents.push_back(row.content);
            if (row.volume != lab) foreign.insert({key.inode.value, row.content.value});
            if (row.volume == lab && row.directory && !row.directory->closed) own_dir[shard.value] = key.inode;
            if (row.volume != lab && row.directory && !row.directory->closed && key.inode != kRoot)
                other_dir[shard.value] = key.inode;
            return true;
        });
        foreign.erase(0);
        shard::PastEntries::scan(rows, shard::OnlyKey{}, [&](const shard::PastEntryKey& key, const shard::PastEntryRow& row) {
            pasts.push_back({key.dir, key.name, key.until.wall(), row.target, {}, "new"});
            any.times.push_back(key.until.wall());
            return true;
        });
        shard::SpanRows::scan(rows, shard::OnlyKey{}, [&](const shard::SpanKey&, const SpanRecord& span) {
            for (const BlockRef& block : span.blocks)
                any.blocks.push_back(block.id), any.reservations.push_back(block.id.reservation);
            return true;
        });
    }

    // Both get ids, and a lease on a new directory.
    void reserve(ShardId shard) {
        const GroupId group = groupOf(shard);
        const auto lease = [&](const shard::ReserveIds::Reply& ids, InodeId in) {
            const InodeId dir = InodeId::make(InodeType::kDirectory, ids.first | InodeId::kByShard, shard);
            any.inodes.insert(any.inodes.end(), 5, dir);
            any.numbers.push_back(dir.value);
            return shard::MakeDirHere{in, "leased", ids.reservation, dir, 0755, 0, 0, dir.value};
        };
        const auto theirs = lease(w.cluster.ask(group, kVictim, shard::ReserveIds{100}).value(), other_dir[shard.value]);
        const auto made = w.cluster.ask(group, kVictim, theirs);
        ASSERT_TRUE(made && made->leased) << (made ? "" : made.error().message());
        foreign.insert(theirs.inode.value);
        const auto ids = key.send(group, shard::ReserveIds{100}).value();
        const auto mine = lease(ids, own_dir[shard.value]);
        const auto own = key.send(group, mine);
        ASSERT_TRUE(own && own->leased) << (own ? "" : own.error().message());
        sessions[shard.value].token = mine.lease;
        any.reservations.insert(any.reservations.end(), any.reservations.size(), ids.reservation);
        for (u64 n = 1; n < 4; n++) {
            any.inodes.push_back(InodeId::make(n == 1 ? InodeType::kFile : InodeType::kSpecial, ids.first + n, shard));
            any.contents.push_back(ContentId::make(ids.first + n, shard));
        }
    }

    // All rows about other volumes, and the victim's sessions.
    Rows foreignRows() {
        Rows found;
        for (u16 s = 0; s < kShards; s++)
            w.cluster.rows(groupOf(ShardId{s})).scan("", "\xff", [&](std::string_view at, std::string_view row) {
                u64 id = 0;
                const bool by_id = std::string_view("iepvsPWBfOthlKQY").contains(at[0]) && at.size() > sizeof id;
                if (by_id && wire::decodeKey(at.substr(1, sizeof id), id) && foreign.contains(id)) found[std::string(at)] = row;
                return true;
            });
        return found;
    }

    void expectNoLeak(const std::string& request, const std::string& answer) {
        EXPECT_FALSE(answer.contains(kSecret)) << request;
        for (const u64 id : foreign) {
            if (!InodeId{id}.wellFormed() || id == kRoot.value) continue; // the top directory names its parent
            EXPECT_FALSE(answer.contains(wire::encode(id))) << request << " tells of " << id;
        }
    }

    template <class Request>
    void attack(GroupId group, const Request& request) {
        const std::string body = wire::encode(request), text = wire::toString(request);
        if (!w.cluster.clientsMayAsk(group, body)) return;
        const raft::Answer answer = w.cluster.askBytes(group, key.limits->idOf(kVictim), body, false, false, key.limits);
        if (answer.error.code == Code::Ok) done++;
        expectNoLeak(text, answer.body + answer.error.detail);
        if constexpr (std::is_same_v<Request, shard::Request>) {
            const auto* spans = std::get_if<shard::Spans>(&request);
            if (spans && foreign.contains(spans->content.value)) EXPECT_NE(answer.error.code, Code::Ok) << text;
            if (net::isOneOf<shard::CommitBatch>(body) && answer.error.code == Code::Ok) sessions[numberOf(group)].batches++;
        }
        ASSERT_TRUE(foreignRows() == before) << text << " has changed another volume";
    }

    void attackAShard() {
        const ShardId shard{static_cast<u16>(any.random().below(kShards))};
        shard::Request request = any.draw<shard::Request>();
        if (any.random().oneIn(8)) request = shard::CommitBatch{0, 0, {any.draw<shard::Decision>()}};
        if (any.random().oneIn(30)) request = any.draw<shard::Spans>();
        if (auto* batch = std::get_if<shard::CommitBatch>(&request))
            batch->session = sessions[shard.value].token, batch->number = sessions[shard.value].batches + 1;
        if (!std::holds_alternative<shard::EndLeases>(request) || any.random().oneIn(20)) attack(groupOf(shard), request);
    }

    void attackTheCoordinator() {
        cdc::Request request = any.draw<cdc::Request>();
        if (auto* undelete = std::get_if<cdc::UndeleteDir>(&request)) {
            *undelete = pasts[any.random().below(pasts.size())];
            undelete->to_dir = own_dir[any.random().below(kShards)];
        }
        attack(kCoordinatorGroup, request);
    }

    // The victim changes every directory of its own. The intruder must hear nothing of that.
    void listen() {
        for (const std::string dir : {"", "/office", "/office/d", "/office/d/d", "/d", "/d/d"})
            ASSERT_TRUE(w.run(w.fs.rename(dir + "/" + kSecret, dir + "/" + kSecret + "2")) &&
                        w.run(w.fs.rename(dir + "/" + kSecret + "2", dir + "/" + kSecret)));
        for (u16 s = 0; s < kShards; s++) {
            const auto heard = key.send(groupOf(ShardId{s}), shard::Watch{cursors[s]}).value();
            cursors[s] = heard.cursor;
            expectNoLeak("Watch", wire::encode(heard.notices));
        }
        before = foreignRows();
    }

    World w{6, geometry::defaultPolicy(6), kShards};
    const InodeId lab = newVolume(w, "/lab"), office = newVolume(w, "/office");
    KeyedClient key{w, {"lab-1", lab, net::kAllRights - static_cast<u8>(net::Right::kQuota), std::nullopt}, kVictim};
    AnyRequest any{GetParam()};
    std::set<u64> foreign; // ids of inodes and contents
    std::array<InodeId, kShards> own_dir, other_dir;
    std::array<Session, kShards> sessions;
    std::array<u64, kShards> cursors{};
    std::vector<cdc::UndeleteDir> pasts;
    Rows before;
    u64 done = 0;
};

TEST_P(Intruder, NeitherChangesNorLearnsAnythingOfOtherVolumes) {
    constexpr int kRounds = 40, kInARound = 30;
    for (int round = 0; round < kRounds && !HasFailure(); round++) {
        listen();
        for (int n = 0; n < kInARound && !HasFailure(); n++) n % 5 == 0 ? attackTheCoordinator() : attackAShard();
    }
    EXPECT_GT(done, kRounds * kInARound / 20u) << "the requests are too odd to show anything";
}

TEST_P(Intruder, HearsOfChangesOnlyWhereItsReadsWereAnswered) {
    const ShardId shard{static_cast<u16>(GetParam() % kShards)};
    const GroupId group = groupOf(shard);
    u64 cursor = key.send(group, shard::Watch{}).value().cursor;
    for (const InodeId dir : {other_dir[shard.value], own_dir[shard.value]}) {
        const bool answered = key.send(group, shard::ReadDir{dir, 0, 1}).has_value();
        ASSERT_TRUE(w.cluster.ask(group, kVictim, shard::SetXattr{dir, {"user.note", {"changed"}}}));
        const auto heard = key.send(group, shard::Watch{cursor}).value();
        cursor = heard.cursor;
        EXPECT_EQ(answered, dir == own_dir[shard.value]);
        EXPECT_EQ(std::ranges::count(heard.notices, dir, &shard::Notice::inode) > 0, answered);
    }
}

INSTANTIATE_TEST_SUITE_P(Seeds, Intruder, testing::Range<u64>(1, 7));

class BlockAccess : public testing::Test {
protected:
    Code ask(const blocks::Request& request, const net::Limits& limits) {
        net::Peer peer;
        peer.limits = std::make_shared<const net::Limits>(limits);
        return blocks::checkAccess(keys, peer, request).code();
    }
    const net::Keys keys = net::Keys::random(ClusterId{1});
    const InodeId lab = InodeId::make(InodeType::kDirectory, 1, ShardId{0});
    const BlockId block{ContentId::make(7, ShardId{1}), ReservationId{3}, 1};
};

TEST_F(BlockAccess, AReadKeyWorksOnlyWithAKeyOfItsVolume) {
    const auto read = [&](InodeId volume) {
        return blocks::ReadBlock{{1}, block, 0, kPage, readKeyOf(keys.readKeyKey(), block.content, volume)};
    };
    const InodeId office = InodeId::make(InodeType::kDirectory, 2, ShardId{0});
    EXPECT_EQ(ask(read(lab), keyOfVolume(lab)), Code::Ok);
    EXPECT_EQ(ask(read(lab), keyOfVolume(office)), Code::Denied);
    EXPECT_EQ(ask(read({}), keyOfVolume(office)), Code::Denied);
    EXPECT_EQ(ask(blocks::HaveBlocks{{1}, {block}}, keyOfVolume(lab)), Code::Denied);
}

TEST_F(BlockAccess, AWriteKeyWorksOnlyForItsShardAndReservation) {
    const auto all = [&](ShardId shard, ReservationId reservation) {
        const Mac key = writeKeyOf(keys.readKeyKey(), shard, reservation);
        return std::vector<blocks::Request>{blocks::OpenBlock{{1}, {1}, block, kPage, key}, blocks::Piece{{1}, block, 0, {}, key},
                                            blocks::FinishBlock{{1}, block, kPage, 0, key}, blocks::DropBlock{{1}, block, key},
                                            blocks::WriteBlock{{1}, {1}, block, 0, {}, key}};
    };
    for (const auto& request : all(ShardId{1}, ReservationId{3})) {
        EXPECT_EQ(ask(request, keyOfVolume(lab)), Code::Ok);
        EXPECT_EQ(ask(request, {"reader", lab, 0, std::nullopt}), Code::ReadOnly);
    }
    for (const auto& request : all(ShardId{0}, ReservationId{3})) EXPECT_EQ(ask(request, keyOfVolume(lab)), Code::Denied);
    for (const auto& request : all(ShardId{1}, ReservationId{4})) EXPECT_EQ(ask(request, keyOfVolume(lab)), Code::Denied);
}

} // namespace
} // namespace skua::test
