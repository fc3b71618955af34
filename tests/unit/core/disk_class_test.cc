// How a policy's `class` and a block server's `--class` are read.
#include "core/data/disk_class.h"

#include <gtest/gtest.h>

namespace skua {
namespace {

TEST(DiskClass, ASpanGetsTheFirstStepInWhichItEnds) {
    EXPECT_EQ(classFor("1M:ssd,1G:hdd,smr", 1u << 20), "ssd");
    EXPECT_EQ(classFor("1M:ssd,1G:hdd,smr", (1u << 20) + 1), "hdd");
    EXPECT_EQ(classFor("1M:ssd,1G:hdd,smr", u64{1} << 50), "smr");
    EXPECT_EQ(classFor("1M:ssd", 2u << 20), "");
}

TEST(DiskClass, NamesOfEarlierReleasesStayNames) {
    for (const char* name : {"", "ssd", "slow disks", "a,b", "rack:7"}) {
        EXPECT_EQ(classFor(name, 1), name);
        EXPECT_EQ(classesOfDisks(name, {"/a"})->at("/a"), name);
    }
}

TEST(DiskClass, StepsMustGrowAndHaveNames) {
    for (const char* text : {"1M:", "hdd,1M:ssd", "2M:a,1M:b", "1M:a,b,c", "big:hdd", ":"})
        EXPECT_EQ(parseClassSteps(text).code(), Code::Invalid) << text;
}

TEST(DiskClass, EachDiskOfAServerMayHaveItsOwn) {
    using Classes = std::map<std::string, std::string>;
    EXPECT_EQ(*classesOfDisks("/a=ssd,hdd", {"/a", "/b"}), (Classes{{"/a", "ssd"}, {"/b", "hdd"}}));
    EXPECT_EQ(*classesOfDisks("/b=ssd", {"/a", "/b"}), (Classes{{"/a", ""}, {"/b", "ssd"}}));
    for (const char* text : {"/c=ssd", "=ssd", "/a=ssd,/a=hdd", "/a=ssd,hdd,smr", "123456789012345678901234567890123"})
        EXPECT_EQ(classesOfDisks(text, {"/a", "/b"}).code(), Code::Invalid) << text;
}

} // namespace
} // namespace skua
