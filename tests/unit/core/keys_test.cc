// Key files, and the keys that are made from the cluster's.
#include "core/net/security/keys.h"
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

namespace skua::net {
namespace {

constexpr ClusterId kCluster{0x1122334455667788};
constexpr MacKey kMaster{1, 2, 3};

struct Folder {
    std::string path = "/tmp/skua_net_XXXXXX";
    Folder() { EXPECT_NE(nullptr, mkdtemp(path.data())); }
    ~Folder() { std::filesystem::remove_all(path); }
};

TEST(Keys, ComeBackFromTheirFiles) {
    Folder folder;
    const Keys keys = Keys::random(kCluster);
    ASSERT_TRUE(keys.save(folder.path + "/cluster.key"));
    EXPECT_FALSE(keys.save(folder.path + "/cluster.key")); // never overwritten
    const auto back = Keys::load(folder.path + "/cluster.key");
    ASSERT_TRUE(back) << back.error().message();
    EXPECT_EQ(kCluster, back->cluster());
    EXPECT_EQ(keys.serverKey(), back->serverKey());

    ASSERT_TRUE(Credentials::client(keys, "local", 3).saveClient(folder.path + "/local.key"));
    const auto client = Credentials::loadClient(folder.path + "/local.key");
    ASSERT_TRUE(client) << client.error().message();
    EXPECT_EQ("local", client->name);
    EXPECT_EQ(3u, client->version);
    EXPECT_EQ(keys.clientKey("local", 3), client->key);
}

TEST(Keys, AreReadAsAnyEditorSavesThem) {
    Folder folder;
    const Credentials mine = Credentials::client(Keys::random(kCluster), "local", 3);
    std::string cr_lf, wide = "\xff\xfe";
    for (const char c : mine.clientText()) cr_lf += c == '\n' ? "\r\n" : std::string(1, c);
    for (const char c : cr_lf) wide += std::string{c, '\0'};
    int n = 0;
    for (const std::string& text : {cr_lf, "\xef\xbb\xbf" + cr_lf, wide}) {
        const std::string path = folder.path + "/" + std::to_string(n++) + ".key";
        std::ofstream(path, std::ios::binary) << text;
        ::chmod(path.c_str(), 0600);
        const auto back = Credentials::loadClient(path);
        ASSERT_TRUE(back) << n << back.error().message();
        EXPECT_EQ(mine.key, back->key);
        EXPECT_EQ("local", back->name);
        EXPECT_EQ(3u, back->version);
    }
}

TEST(Keys, AreRefusedWhenOthersCanReadThem) {
    Folder folder;
    const std::string path = folder.path + "/cluster.key";
    ASSERT_TRUE(Keys::random(kCluster).save(path));
    ::chmod(path.c_str(), 0640);
    const auto refused = Keys::load(path);
    ASSERT_EQ(Code::Denied, refused.code());
    EXPECT_NE(std::string::npos, refused.error().detail.find(path));
    EXPECT_NE(std::string::npos, refused.error().detail.find("chmod 600"));
    EXPECT_EQ(Code::NotFound, Keys::load(folder.path + "/none").code());
}

TEST(Keys, AreDifferentForEverythingTheyAreFor) {
    const Keys keys(kCluster, kMaster), other(ClusterId{9}, kMaster);
    const std::set<MacKey> all{keys.receiptKey({1}),   keys.receiptKey({2}),   keys.readKeyKey(),
                               keys.serverKey(),       keys.clientKey("a", 1), keys.clientKey("a", 2),
                               keys.clientKey("b", 1), other.serverKey(),      other.clientKey("a", 1)};
    EXPECT_EQ(9u, all.size());
}

} // namespace
} // namespace skua::net
