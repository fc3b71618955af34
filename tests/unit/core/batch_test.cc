// Batch: each key once, the last value counts, whatever grows and however many there are.
#include "core/store/batch.h"

#include <gtest/gtest.h>
#include <map>
#include "core/base/random.h"

namespace skua::store {
namespace {

using Model = std::map<std::string, std::optional<std::string>>;

Model all(const Batch& batch) {
    Model rows;
    for (const RowView& row : batch)
        EXPECT_TRUE(rows.emplace(row.key, row.value ? std::optional(std::string(*row.value)) : std::nullopt).second) << row.key;
    return rows;
}

TEST(Batch, HasTheLastValueOfEachKey) {
    for (u64 seed = 1; seed <= 20; seed++) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Random random(seed);
        Batch batch;
        Model model;
        const u64 keys = random.between(1, 200);
        for (int i = 0; i < 1000; i++) {
            const std::string key = std::string(random.below(2) * 30, 'p') + std::to_string(random.below(keys));
            if (random.below(4) == 0) {
                batch.erase(key);
                model[key] = std::nullopt;
            } else {
                const std::string value(random.below(40), static_cast<char>('a' + random.below(26)));
                batch.put(key, value);
                model[key] = value;
            }
            const std::string asked = std::to_string(random.below(keys));
            const auto row = batch.find(asked);
            ASSERT_EQ(row.has_value(), model.contains(asked));
            if (row) ASSERT_EQ(row->value.has_value(), model[asked].has_value());
            if (row && row->value) ASSERT_EQ(*row->value, *model[asked]);
        }
        ASSERT_EQ(all(batch), model);
        const std::string from = std::to_string(random.below(keys)), to = from + "5";
        std::vector<std::string> within, expected;
        for (const RowView& row : batch.within(from, to)) within.emplace_back(row.key);
        for (auto at = model.lower_bound(from); at != model.lower_bound(to); ++at) expected.push_back(at->first);
        ASSERT_EQ(within, expected);
        batch.clear();
        ASSERT_TRUE(batch.empty());
        ASSERT_FALSE(batch.find("1"));
    }
}

TEST(Batch, KeepsEmptyKeysAndValues) {
    Batch batch{{"", ""}, {"a", std::nullopt}};
    ASSERT_EQ(batch.size(), 2u);
    EXPECT_EQ(batch.find("")->value, "");
    EXPECT_EQ(batch.find("a")->value, std::nullopt);
    EXPECT_FALSE(batch.find("b"));
}

} // namespace
} // namespace skua::store
