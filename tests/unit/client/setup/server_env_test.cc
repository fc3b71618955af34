// `skua setup` reads server.env as systemd does, keeps what an administrator wrote, and refuses a line that cannot be meant.
#include <gtest/gtest.h>
#include "client/setup/plan.h"

namespace skua::setup {
namespace {

using Words = std::vector<std::string>;

// What `skua setup /d1` plans on a machine with this server.env.
Result<SetupPlan> addDisk(const std::string& env, const std::string& registry = "10.0.0.9:4711") {
    MachineFacts machine;
    machine.host = "node";
    machine.addresses = {"10.0.0.1"};
    machine.cluster = "00000000000000aa";
    machine.config = *Config::parse("cluster = 00000000000000aa\nregistry = " + registry, kSetupConfig);
    machine.env = ServerEnv::parse(env);
    machine.disks.resize(1);
    machine.disks[0].path = "/d1";
    machine.disks[0].folder = true;
    return planSetup({}, machine);
}

// @ stands for the options that every block server has.
std::string filled(std::string text) {
    return text.replace(text.find('@'), 1, "--name blocks-node --domain node --listen 10.0.0.1:4714");
}

TEST(ServerEnv, ANewDiskChangesOneWordOfAnEditedFile) {
    for (const char* form : {
             "BLOCKS_OPTIONS=@ --dir /d0",
             " \tBLOCKS_OPTIONS = @ --dir /d0  \n",
             "BLOCKS_OPTIONS='@ --dir /d0 --scrub-days 7'\n# the end\n",
             "BLOCKS_OPTIONS=\"@\n  --dir /d0\n  --scrub-days 7\"\n",
             "BLOCKS_OPTIONS=@ \\\n    --dir /d0 \\\n    --scrub-days 7\n",
             "; first\r\n\r\nBLOCKS_OPTIONS=@ --dir=/d0\r\nMALLOC_CONF=x\r\n",
             "BLOCKS_OPTIONS=--dir /old\n#BLOCKS_OPTIONS=--dir /older\nBLOCKS_OPTIONS=@ --dir /d0\n",
             "BLOCKS_OPTIONS=@ --dir /d0 --class \"slow disks\"\n",
             "\xef\xbb\xbf# a byte-order mark\nBLOCKS_OPTIONS=@ --dir /d0\n",
         }) {
        std::string text = filled(form);
        const auto plan = addDisk(text);
        ASSERT_TRUE(plan) << form << plan.error().detail;
        EXPECT_EQ(plan->env.text(), text.replace(text.find("/d0"), 3, "/d0,/d1"));
        EXPECT_EQ(plan->env.list(Service::kBlocks, "--dir"), (Words{"/d0", "/d1"}));
    }
}

TEST(ServerEnv, WordsAreThoseThatSystemdPassesOn) {
    for (const auto& [value, words] : std::vector<std::pair<std::string, Words>>{
             {R"(a "b c" 'd e'f "")", {"a", "b c", "d ef", ""}},
             {R"("a b" c)", {"a", "bc"}},
             {R"(a\ b c\\ d)", {"a", "b", "c d"}},
             {R"("a \"b c\" \$d")", {"a", "b c", "$d"}},
             {"a\\\nb \\\r\nc", {"ab"}},
         })
        EXPECT_EQ(ServerEnv::parse("CDC_OPTIONS=" + value).options(Service::kCdc), words) << value;
}

TEST(ServerEnv, AnyValueIsReadBackAsItWasSet) {
    for (const char* before : {"", "CDC_OPTIONS=--a 'x y'\n", "CDC_OPTIONS='--a x'", "# ends with \\", "OTHER=x\\"})
        for (const char* value : {"plain", "two words", "it's \"so\"", "back\\slash"}) {
            ServerEnv env = ServerEnv::parse(before);
            env.set(Service::kCdc, "--a", value);
            EXPECT_EQ(ServerEnv::parse(env.text()).options(Service::kCdc), (Words{"--a", value})) << env.text();
        }
}

TEST(ServerEnv, ALineThatWouldLoseADiskIsRefusedByItsNumber) {
    for (const char* form : {
             "\nexport BLOCKS_OPTIONS=@ --dir /d0\n",
             "\nBLOCK_OPTIONS=@ --dir /d0\n",
             "\nBLOCKS_OPTIONS=\"@ --dir /d0\n",
             "\nBLOCKS_OPTIONS=@ --dir /d0 --dir /d2\n",
             "\nBLOCKS_OPTIONS=@ --dir /d0, /d2\n",
             "\nBLOCKS_OPTIONS=@ --dir /d0 # the old disk\n",
             "DISKS=/d0\nBLOCKS_OPTIONS=@ --dir $DISKS\n",
             "BLOCKS_OPTIONS=@\n  --dir /d0\n",
             "BLOCKS_OPTIONS=@ \\\r\n  --dir /d0\r\n",
             "BLOCKS_OPTIONS=@ --dir /d0\nBLOCKS_OPTIONS=--scrub-days 7\n",
             "\n# a comment \\\nBLOCKS_OPTIONS=@ --dir /d0\n",
         }) {
        const auto plan = addDisk(filled(form));
        ASSERT_FALSE(plan) << form;
        EXPECT_TRUE(plan.error().detail.starts_with("/etc/skua/server.env line 2: ")) << plan.error().detail;
    }
    EXPECT_TRUE(ServerEnv::parse(std::string("B\0L\0", 4)).objection().contains("UTF-16"));
    EXPECT_TRUE(ServerEnv::parse("\xef\xbb\xbf"
                                 "BLOCKS_OPTIONS=--dir /d0")
                    .objection()
                    .contains("byte-order mark"));
}

TEST(ServerEnv, MetadataServersKeepTheirFoldersAndAddresses) {
    const std::string metadata =
        "REGISTRY_OPTIONS=--name registry-node --dir /ssd/registry --listen 127.0.0.1:4711,10.0.0.1:4711\n"
        "CDC_OPTIONS=--name coordinator --dir /ssd/cdc --listen 0.0.0.0:4712\n"
        "SHARD_OPTIONS=--name shard-node --dir=/ssd/shard --listen 10.0.0.1:4713 --listen 10.1.0.1:4713\n";
    const auto plan = addDisk(metadata + filled("BLOCKS_OPTIONS=@ --dir /d0\n"), "10.0.0.1:4711");
    ASSERT_TRUE(plan) << plan.error().detail;
    EXPECT_TRUE(plan->env.text().starts_with(metadata)) << plan->env.text();
    EXPECT_EQ(plan->changed, std::vector{Service::kBlocks});
}

} // namespace
} // namespace skua::setup
