// Check goes through a shard in steps that stay small, however long a directory or a file is.
#include "tests/unit/support/shard_content_world.h"

namespace skua::shard {
namespace {

// Counts the rows that are looked at.
class Counting final : public store::Reader {
public:
    explicit Counting(const store::Reader& base) : base_(base) {}
    std::optional<std::string_view> find(std::string_view whole, std::string& room) const override {
        rows++;
        return base_.find(whole, room);
    }
    void walk(std::string_view from, std::string_view to, const store::Visit& visit) const override {
        base_.walk(from, to, [&](std::string_view k, std::string_view v) {
            rows++;
            return visit(k, v);
        });
    }
    mutable u64 rows = 0;

private:
    const store::Reader& base_;
};

struct CheckInSteps : testing::Test {
    static constexpr u32 kNames = 1'500, kSpans = 1'500, kBudget = 100;
    ContentWorld w;
    ContentWorld::Ids ids = w.reserve();
    Attributes long_one;

    // One directory and one file, both longer than many steps; garbage of the file.
    void SetUp() override {
        const ContentId content = ids.content();
        for (u64 i = 0; i < kSpans / 50; i++) {
            std::vector<SpanWithProofs> spans;
            for (u64 n = 0; n < 50; n++) spans.push_back(w.span(ids, content, (i * 50 + n) * 4'096, 4'096));
            ASSERT_TRUE(w.write(StageSpans{ids.reservation, content, spans}));
        }
        NewContent whole;
        whole.content = content;
        whole.size = u64{kSpans} * 4'096;
        whole.span_count = kSpans;
        const auto made = w.write(w.commit(ids, "long", whole));
        ASSERT_TRUE(made) << made.error().message();
        long_one = made->attributes;
        for (u32 i = 0; i < kNames; i++)
            ASSERT_TRUE(w.write(w.commit(ids, "f" + std::to_string(i), ContentWorld::inlineOf(ids.content(), "x"))));
        store::Transaction t(w.kv);
        for (u32 n = 0; n < kNames; n++) Garbage::put(t, {{1}, {content, {77}, n}}, {});
        ASSERT_TRUE(w.kv.write(t.writes()));
    }
    // All problems; each step looks at few rows.
    std::string problems(const std::function<void(int step)>& between = {}) {
        std::string all;
        std::string cursor;
        int steps = 0;
        do {
            const Counting rows(w.kv);
            const auto part = invariants::checkPart(rows, {{cursor}}, kBudget);
            EXPECT_TRUE(part);
            if (!part) return part.error().message();
            cursor = part->cursor.value;
            EXPECT_LT(rows.rows, 10 * kBudget) << "step " << steps;
            for (const std::string& problem : part->problems) all += problem + "\n";
            if (between) between(steps);
            if (++steps == 10'000) return "the steps do not end";
        } while (!cursor.empty());
        EXPECT_GT(steps, 50);
        return all;
    }
    void change(const std::function<void(store::Transaction&)>& how) {
        store::Transaction t(w.kv);
        how(t);
        ASSERT_TRUE(w.kv.write(t.writes()));
    }
};

TEST_F(CheckInSteps, FindNoProblemWhereThereIsNone) { EXPECT_EQ(problems(), ""); }

TEST_F(CheckInSteps, FindWhatIsWrongAtTheEndOfALongDirectoryOrFile) {
    change([&](store::Transaction& t) {
        Inode root = *Inodes::get(t, {kRoot});
        root.directory->entries++;
        Inodes::put(t, {kRoot}, root);
        SpanRows::erase(t, {long_one.content, u64{kSpans - 1} * 4'096});
        Garbage::put(t, {{1}, {long_one.content, ids.reservation, 0}}, {});
    });
    const std::string all = problems();
    EXPECT_NE(all.find("1501 entries, its row says 1502"), std::string::npos) << all;
    EXPECT_NE(all.find("spans cover 6139904 of 6144000 bytes"), std::string::npos) << all;
    EXPECT_NE(all.find("1499 blocks on service 1, the on-service row says 1500"), std::string::npos) << all;
    EXPECT_NE(all.find("is referenced, and garbage"), std::string::npos) << all;
}

TEST_F(CheckInSteps, DoNotJudgeADirectoryThatChangesWhileItIsCounted) {
    u32 n = 0;
    EXPECT_EQ(problems([&](int step) {
                  if (step < 100) ASSERT_TRUE(w.write(Unlink{kRoot, "f" + std::to_string(n++), {}, false}));
              }),
              "");
}

TEST_F(CheckInSteps, RefuseAPlaceThatIsNone) {
    for (std::string cursor : {"?", "+", "+nonsense", "+\xff\xff\xff\xff\xff"})
        EXPECT_EQ(invariants::checkPart(w.kv, {{cursor}}, kBudget).code(), Code::Invalid) << cursor;
}

} // namespace
} // namespace skua::shard
