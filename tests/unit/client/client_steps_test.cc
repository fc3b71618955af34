// One fault at every request of a write and of a read: the file must be right and keep its full redundancy.
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

enum class Mishap : u8 { kBadPage, kWrongBlock, kHang, kResetBefore, kResetAfter };

// Spoils the request with a given number. Damaged data hits only block servers; hangs and resets also hit shards.
class SpoilingTransport final : public net::Transport {
public:
    SpoilingTransport(World& world, Mishap mishap, u32 step) : world_(world), mishap_(mishap), step_(step) {}
    bool struck() const { return seen_ > step_; }

    Task<Result<net::Message>> call(net::Address to, net::Message request, u64 limit_ns) override {
        // The world's shards have no host that remembers answers by request id (raft/replica/requests.cc), so this class does it.
        if (lostId_.value != 0 && idOf(request) == lostId_) co_return lostAnswer_;
        if (!isStep(request) || seen_++ != step_) co_return co_await world_.transport.call(to, request, limit_ns);
        if (mishap_ == Mishap::kHang) co_await sleepFor(world_.clock, limit_ns);
        if (mishap_ == Mishap::kResetAfter) {
            lostAnswer_ = co_await world_.transport.call(to, request, limit_ns);
            lostId_ = idOf(request);
        }
        if (!damagesData()) co_return Error(Code::OutcomeUnknown, "no answer");
        spoil(request.payload);
        auto answer = co_await world_.transport.call(to, request, limit_ns);
        if (!answer) co_return answer;
        spoil(answer->payload);
        if (mishap_ == Mishap::kWrongBlock) answerForAnotherBlock(request, *answer);
        co_return answer;
    }

private:
    static RequestId idOf(const net::Message& request) {
        net::GroupRequest decoded;
        return request.kind == net::Kind::kGroup && wire::decode(request.body, decoded) ? decoded.request : RequestId{};
    }
    bool damagesData() const { return mishap_ == Mishap::kBadPage || mishap_ == Mishap::kWrongBlock; }
    bool isStep(const net::Message& request) const {
        if (request.kind == net::Kind::kBlocks) return true;
        net::GroupRequest decoded;
        return !damagesData() && wire::decode(request.body, decoded) && decoded.group != kRegistryGroup;
    }
    void spoil(Buffer& payload) const {
        if (payload.empty()) return;
        payload = Buffer::copyOf(mishap_ == Mishap::kBadPage ? std::string(payload.view()) : World::bytes(payload.size(), 99));
        payload.data()[step_ * kPage % payload.size()] ^= 1;
    }
    // The answer is consistent in itself, but belongs to the next block id.
    static void answerForAnotherBlock(const net::Message& request, net::Message& answer) {
        blocks::Request decoded;
        CHECK(wire::decode(request.body, decoded));
        if (auto* read = std::get_if<blocks::ReadBlock>(&decoded)) {
            blocks::ReadBlock::Reply reply;
            reply.sums.resize(read->length / kPage);
            read->id.n++;
            makePageSums(read->id, read->offset / kPage, answer.payload.data(), reply.sums);
            answer.body = wire::encode(reply);
        } else if (std::holds_alternative<blocks::FinishBlock>(decoded)) {
            blocks::FinishBlock::Reply reply;
            CHECK(wire::decode(answer.body, reply));
            reply.receipt.id.n++;
            answer.body = wire::encode(reply);
        }
    }

    World& world_;
    const Mishap mishap_;
    const u32 step_;
    u32 seen_ = 0;
    RequestId lostId_;
    Result<net::Message> lostAnswer_ = Error(Code::OutcomeUnknown);
};

// A second client of the world, which meets the fault.
struct Victim {
    Victim(World& w, Mishap mishap, u32 step)
        : world(w), transport(w, mishap, step), client(w.clock, transport, options(w, step)) {
        EXPECT_TRUE(world.run(client.start(10 * kSecond)));
    }
    ~Victim() {
        client.stop();
        (void)world.run(client.stopped());
    }
    static client::ClientOptions options(const World& w, u32 step) {
        client::ClientOptions o = w.client.options;
        o.client = ClientId{1000 + step};
        return o;
    }

    World& world;
    SpoilingTransport transport;
    client::Client client;
    client::FileSystem fs{client};
};

void expectAllBlocksStored(World& w, const std::string& path) {
    const auto reader = w.run(w.fs.open(path));
    ASSERT_TRUE(reader);
    const auto span = w.run((*reader)->spanAt(0));
    ASSERT_TRUE(span);
    std::set<u32> disks;
    for (const BlockRef& block : (*span)->blocks) {
        const auto& stored = w.transport.disks.at(block.service.value).blocks.at(block.id);
        EXPECT_TRUE(stored.whole && stored.sum == block.sum);
        disks.insert(block.service.value);
    }
    EXPECT_EQ(disks.size(), (*span)->geometry.blocks());
}

class EveryStep : public testing::TestWithParam<std::tuple<Mishap, u32>> {
protected:
    const Mishap mishap_ = std::get<0>(GetParam());
    const std::string data_ = World::bytes(std::get<1>(GetParam()));
};

TEST_P(EveryStep, OfAWriteSurvivesAFault) {
    u32 step = 0;
    for (;; step++) {
        SCOPED_TRACE(step);
        World w;
        Victim victim(w, mishap_, step);
        client::MemorySource source(data_);
        const auto put = w.run(victim.fs.putFile("/f", {}, source));
        ASSERT_TRUE(put) << put.error().message();
        const auto got = w.get("/f");
        ASSERT_TRUE(got && *got == data_);
        expectAllBlocksStored(w, "/f");
        if (!victim.transport.struck()) break;
    }
    EXPECT_GE(step, 3u);
}

TEST_P(EveryStep, OfAReadSurvivesAFaultEvenWithADiskDown) {
    World w;
    ASSERT_TRUE(w.put("/f", data_));
    const auto reader = w.run(w.fs.open("/f"));
    const u32 first_disk = (*w.run((*reader)->spanAt(0)))->blocks[0].service.value;
    for (const bool down : {false, true}) {
        w.fault(first_disk).refuse = down;
        u32 step = 0;
        for (;; step++) {
            Victim victim(w, mishap_, step);
            const auto got = w.run(victim.fs.readAll("/f"));
            ASSERT_TRUE(got && *got == data_) << "step " << step << ", down " << down;
            if (!victim.transport.struck()) break;
        }
        EXPECT_GE(step, 1u);
    }
}

// The sizes give three copies, blocks of one message, and blocks of several pieces.
INSTANTIATE_TEST_SUITE_P(Client, EveryStep,
                         testing::Combine(testing::Values(Mishap::kBadPage, Mishap::kWrongBlock, Mishap::kHang,
                                                          Mishap::kResetBefore, Mishap::kResetAfter),
                                          testing::Values(100'000u, 600'000u, 4'300'000u)));

TEST(Features, ARefusalConcernsOneFeatureUntilTheRegistryReportsIt) {
    World w;
    client::Features& features = w.client.metadata.features;
    features.refused(Feature::kRemovers);
    EXPECT_TRUE(features.lacks(Feature::kRemovers));
    EXPECT_FALSE(features.lacks(Feature::kEdits));
    w.pass(10 * kMillisecond);
    EXPECT_FALSE(features.lacks(Feature::kRemovers));
}

} // namespace
} // namespace skua::test
