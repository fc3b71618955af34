// Writers whose machine slept for hours, or was cut off: the shards have forgotten their reservations.
#include "client/data/edit.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

TEST(Writer, AFileIsWholeThoughItsWriterWasAwayForHours) {
    class Slow final : public client::Source {
    public:
        Slow(World& w, const std::string& bytes, u64 away_at) : w_(w), bytes_(bytes), awayAt_(away_at) {}
        Task<Result<Some>> next() override {
            if (at_ >= awayAt_) {
                awayAt_ = ~0ull;
                w_.cluster.advance(2 * kHour);
                w_.cluster.settle();
            }
            Some some;
            const u64 n = std::min<u64>(bytes_.size() - at_, 100'000);
            some.bytes = {reinterpret_cast<const u8*>(bytes_.data()) + at_, n};
            at_ += n;
            co_return some;
        }

    private:
        World& w_;
        const std::string& bytes_;
        u64 at_ = 0, awayAt_;
    };
    Policy many = geometry::defaultPolicy(8); // spans, that are staged
    many.cell = 4096;
    many.span = 16384;
    for (const Policy& policy : {geometry::defaultPolicy(8), many})
        for (const u64 size : {3'000u, 6'000'000u})
            for (const u64 away_at : {u64{0}, size / 2, size}) {
                World w(8, policy);
                const std::string bytes = World::bytes(size);
                Slow source(w, bytes, away_at);
                auto put = w.run(w.fs.putFile("/f", {}, source));
                ASSERT_TRUE(put) << put.error().message();
                EXPECT_TRUE(*w.get("/f") == bytes) << size << " " << away_at;
            }
}

TEST(Edit, IsDoneAgainWhereItsReservationEndedMeanwhile) {
    World w;
    std::string data = World::bytes(20u << 20);
    auto put = w.put("/f", data);
    ASSERT_TRUE(put);
    w.transport.before = [&w, slept = false](const std::string& name) mutable {
        if (name != "EditContent" || std::exchange(slept, true)) return;
        w.cluster.advance(2 * kHour);
        w.cluster.settle();
    };
    client::Edit edit;
    edit.inode = put->inode;
    edit.pieces.push_back({5'000'000, Buffer::copyOf("edited")});
    auto done = w.run(client::editFile(w.client, std::move(edit)));
    ASSERT_TRUE(done) << done.error().message();
    data.replace(5'000'000, 6, "edited");
    EXPECT_TRUE(*w.get("/f") == data);
}

} // namespace
} // namespace skua::test
