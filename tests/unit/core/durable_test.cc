// Files that are there after a power cut: what is synced, and in which order.
#include "core/base/durable.h"
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include "core/base/version.h"
#include "core/net/security/keys.h"
#include "raft/process/data_dir.h"

namespace skua {
namespace {

class Durable : public testing::Test {
protected:
    Durable() {
        char name[] = "/tmp/skua-durable-test-XXXXXX";
        dir = mkdtemp(name);
        durable::watch([this](std::string_view call, const std::string& path) {
            calls.push_back(std::string(call) + " " + (path == dir ? "." : path.substr(dir.size() + 1)));
        });
    }
    ~Durable() override {
        durable::watch({});
        std::filesystem::remove_all(dir);
    }
    std::string read(const std::string& name) const {
        std::ostringstream text;
        text << std::ifstream(dir + "/" + name).rdbuf();
        return text.str();
    }
    unsigned modeOf(const std::string& name) const {
        struct stat st;
        return ::stat((dir + "/" + name).c_str(), &st) == 0 ? st.st_mode & 0777 : 0;
    }
    using Calls = std::vector<std::string>;
    std::string dir;
    Calls calls;
};

TEST_F(Durable, AFileIsSyncedBeforeItIsNamedAndItsFolderAfterwards) {
    ASSERT_TRUE(durable::writeFile(dir + "/f", "text"));
    EXPECT_EQ(calls, (Calls{"write f.new", "sync f.new", "rename f", "sync ."}));
    EXPECT_EQ(read("f"), "text");
    EXPECT_EQ(modeOf("f"), 0600u);
}

TEST_F(Durable, AKeyIsSyncedAndNeverReplaced) {
    const auto keys = net::Keys::random(ClusterId{7});
    ASSERT_TRUE(keys.save(dir + "/cluster.key"));
    EXPECT_EQ(calls, (Calls{"write cluster.key.new", "sync cluster.key.new", "rename cluster.key", "sync ."}));
    const std::string text = read("cluster.key");
    EXPECT_EQ(net::Keys::random(ClusterId{8}).save(dir + "/cluster.key").code(), Code::Exists);
    EXPECT_EQ(read("cluster.key"), text);
    EXPECT_FALSE(std::filesystem::exists(dir + "/cluster.key.new"));
}

TEST_F(Durable, EachNewFolderIsSyncedInTheOneAboveIt) {
    ASSERT_TRUE(durable::makeFolders(dir + "/a/b"));
    EXPECT_EQ(calls, (Calls{"mkdir a", "sync .", "mkdir a/b", "sync a"}));
    calls.clear();
    ASSERT_TRUE(durable::makeFolders(dir + "/a/b"));
    EXPECT_EQ(calls, Calls{});
    ASSERT_TRUE(durable::writeFile(dir + "/file", ""));
    EXPECT_FALSE(durable::makeFolders(dir + "/file/c"));
}

TEST_F(Durable, ANewMetadataFolderIsThereBeforeItsFormat) {
    ASSERT_TRUE(raft::DataDir::open(dir + "/shard-0", "shard", "shard-0", ClusterId{7}));
    EXPECT_EQ(calls, (Calls{"mkdir shard-0", "sync .", "write shard-0/FORMAT.new", "sync shard-0/FORMAT.new",
                            "rename shard-0/FORMAT", "sync shard-0"}));
}

TEST_F(Durable, AServersFolderIsClosedToOtherUsersWhenItStarts) {
    const mode_t before = ::umask(022);
    for (const char* folder : {"/shard-0", "/shard-0/log", "/shard-0/rows", "/shared", "/shared/log"})
        ASSERT_EQ(::mkdir((dir + folder).c_str(), 0755), 0);
    std::ofstream(dir + "/shard-0/FORMAT") << "kind = shard\nformat = " + std::to_string(kFormat) +
                                                  "\ncluster = 0000000000000007\nname = shard-0\nlog = 0000000000000001\n";
    std::ofstream(dir + "/shared/skua.conf") << "for others";
    ::umask(before);
    ASSERT_EQ(modeOf("shard-0/FORMAT"), 0644u);
    const auto opened = raft::DataDir::open(dir + "/shard-0", "shard", "shard-0", ClusterId{7});
    ASSERT_TRUE(opened) << opened.error().message();
    for (const char* name : {"shard-0", "shard-0/log", "shard-0/rows"}) EXPECT_EQ(modeOf(name), 0700u) << name;
    EXPECT_EQ(modeOf("shard-0/FORMAT"), 0600u);
    // Where something else is in the folder, it may be for others; what is ours is closed.
    durable::makeFolderPrivate(dir + "/shared", {"log"});
    EXPECT_EQ(modeOf("shared"), 0755u);
    EXPECT_EQ(modeOf("shared/log"), 0700u);
    EXPECT_EQ(modeOf("shared/skua.conf"), 0644u);
}

} // namespace
} // namespace skua
