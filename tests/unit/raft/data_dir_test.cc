// A metadata process's folder: whose it is, and what becomes of a store that is set aside.
#include "raft/process/data_dir.h"
#include <gtest/gtest.h>
#include <unistd.h>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include "core/base/version.h"

namespace skua::raft {
namespace {

TEST(DataDir, ARemovedLockFileIsMadeAgainAndStillKeepsOthersOut) {
    const std::string path = testing::TempDir() + "/data_dir_lock_" + std::to_string(::getpid());
    std::filesystem::remove_all(path);
    const auto open = [&] { return DataDir::open(path, "registry", "registry-0", ClusterId{7}); };
    auto dir = open();
    ASSERT_TRUE(dir) << dir.error().message();
    for (const std::string& folder : {dir->logPath(), dir->rowsPath()}) std::filesystem::create_directories(folder);
    std::filesystem::remove(path + "/LOCK");
    EXPECT_EQ(dir->lost(), "");
    EXPECT_EQ(dir->lost(), "") << "by the new file, too";
    EXPECT_EQ(open().code(), Code::Busy);
    std::filesystem::rename(path, path + ".moved");
    EXPECT_NE(dir->lost(), "");
    std::filesystem::remove_all(path + ".moved");
}

TEST(DataDir, AStoreInPlaceOfAnotherHasAnotherIdAndKnowsThatItIsAnHeir) {
    const std::string path = testing::TempDir() + "/data_dir_" + std::to_string(::getpid());
    std::filesystem::remove_all(path);
    auto open = [&] { return DataDir::open(path, "registry", "registry-0", ClusterId{7}); };
    u64 first = 0;
    {
        auto dir = open();
        ASSERT_TRUE(dir) << dir.error().message();
        EXPECT_FALSE(dir->isHeir());
        first = dir->logId();
        for (const std::string& folder : {dir->logPath(), dir->rowsPath()}) std::filesystem::create_directories(folder);
        std::ofstream(dir->logPath() + "/segment-000000000001") << "what it had";
        // It ends before anything is moved, as by a kill.
        ASSERT_TRUE(dir->giveUp({"127.0.0.1:1", "127.0.0.1:2"}));
    }
    {
        auto dir = open();
        ASSERT_TRUE(dir) << dir.error().message();
        EXPECT_TRUE(dir->isHeir()); // so a registry's process forms no second cluster
        EXPECT_EQ(dir->registryOfOld(), (std::vector<std::string>{"127.0.0.1:1", "127.0.0.1:2"}));
        EXPECT_NE(dir->logId(), first);
        ASSERT_TRUE(dir->setAside());
        EXPECT_FALSE(std::filesystem::exists(dir->logPath()));
        EXPECT_TRUE(std::filesystem::exists(dir->asidePath() + "/log/segment-000000000001"));
        EXPECT_TRUE(std::filesystem::exists(dir->asidePath() + "/FORMAT"));
        // Once more changes nothing; and a human may put it back.
        std::filesystem::create_directories(dir->logPath());
        ASSERT_TRUE(dir->setAside());
        EXPECT_TRUE(std::filesystem::exists(dir->logPath()));
        std::filesystem::remove_all(dir->logPath());
        for (const char* name : {"FORMAT", "log", "rows"})
            std::filesystem::rename(dir->asidePath() + "/" + name, path + "/" + name);
    }
    auto dir = open();
    ASSERT_TRUE(dir) << dir.error().message();
    EXPECT_EQ(dir->logId(), first);
    EXPECT_TRUE(std::filesystem::exists(dir->logPath() + "/segment-000000000001"));
    std::filesystem::remove_all(path);
}

TEST(DataDir, KnowsThatItsFolderWasRemovedOrReplacedWhileItIsInUse) {
    const std::string path = testing::TempDir() + "/data_dir_lost_" + std::to_string(::getpid()), away = path + ".away";
    for (const std::string& one : {path, away}) std::filesystem::remove_all(one);
    auto open = [&] { return DataDir::open(path, "cdc", "cdc-0", ClusterId{7}); };
    auto dir = open();
    ASSERT_TRUE(dir) << dir.error().message();
    for (const std::string& folder : {dir->logPath(), dir->rowsPath()}) std::filesystem::create_directories(folder);
    EXPECT_EQ(dir->lost(), "");
    std::filesystem::rename(path, away);
    EXPECT_EQ(dir->lost(), "the folder was removed or moved");
    {
        auto other = open();
        ASSERT_TRUE(other) << other.error().message();
        EXPECT_EQ(dir->lost(), "another folder is in its place");
    }
    std::filesystem::remove_all(path);
    std::filesystem::rename(away, path);
    EXPECT_EQ(dir->lost(), "");
    std::filesystem::remove_all(dir->rowsPath());
    EXPECT_EQ(dir->lost(), dir->rowsPath() + " was removed");
    std::filesystem::remove_all(path);
}

std::map<std::string, std::string> filesOf(const std::string& folder) {
    std::map<std::string, std::string> all;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
        std::stringstream text;
        if (entry.is_regular_file()) text << std::ifstream(entry.path()).rdbuf();
        all[entry.path()] = text.str();
    }
    return all;
}

TEST(DataDir, OpensEveryFormatSinceTheFirstReleaseAndKeepsItsNumberUntilItIsRaised) {
    const std::string path = testing::TempDir() + "/data_dir_format_" + std::to_string(::getpid());
    std::filesystem::remove_all(path);
    auto open = [&] { return DataDir::open(path, "shard", "shard-0", ClusterId{7}); };
    for (u32 level = kOldestLevel; level <= kLevel; level++) {
        auto dir = open();
        ASSERT_TRUE(dir) << dir.error().message();
        EXPECT_EQ(dir->format(), std::max(kOldestLevel, level - 1)) << "the folder is new, or was raised before";
        ASSERT_TRUE(dir->raiseFormat(level));
        ASSERT_TRUE(dir->raiseFormat(kOldestLevel));
        EXPECT_EQ(dir->format(), level) << "it never falls";
    }
    auto dir = open();
    ASSERT_TRUE(dir) << dir.error().message();
    EXPECT_EQ(dir->format(), kLevel);
    EXPECT_FALSE(dir->raiseFormat(kLevel + 1)) << "this process could not open it again";
    EXPECT_EQ(dir->format(), kLevel);
    std::filesystem::remove_all(path);
}

class FormatSum : public testing::Test {
protected:
    void SetUp() override {
        std::filesystem::remove_all(path);
        ASSERT_TRUE(open());
        sound = filesOf(path).at(format);
    }
    void TearDown() override { std::filesystem::remove_all(path); }
    Result<DataDir> open() const { return DataDir::open(path, "shard", "shard-0", ClusterId{7}); }

    const std::string path = testing::TempDir() + "/data_dir_sum_" + std::to_string(::getpid()), format = path + "/FORMAT";
    std::string sound;
};

TEST_F(FormatSum, NoWrongByteChangesWhatTheFileSays) {
    const u64 log = open()->logId();
    for (std::size_t at = 0; at < sound.size(); at++) {
        std::string damaged = sound;
        damaged[at] ^= 1;
        std::ofstream(format) << damaged;
        const auto before = filesOf(path);
        const auto dir = open();
        if (at < std::string_view("# sum = ").size() && dir) EXPECT_EQ(dir->logId(), log); // It is only a comment now.
        else EXPECT_FALSE(dir) << damaged;
        EXPECT_EQ(filesOf(path), before);
    }
}

TEST_F(FormatSum, AFileThatAnEarlierReleaseHasWrittenIsOpenedAndGetsOne) {
    const auto rewritten = Config::load(format);
    std::ofstream(format) << rewritten->text();
    ASSERT_NE(filesOf(path).at(format), sound);
    auto dir = open();
    ASSERT_TRUE(dir) << dir.error().message();
    ASSERT_TRUE(dir->addChecksum());
    EXPECT_EQ(filesOf(path).at(format), sound);
}

TEST(DataDir, MissingRowsAreRefusedUnlessTheLogHasAllChanges) {
    const std::string path = testing::TempDir() + "/data_dir_rows_" + std::to_string(::getpid());
    std::filesystem::remove_all(path);
    const auto open = [&] { return DataDir::open(path, "shard", "shard-0", ClusterId{7}); };
    ASSERT_TRUE(open());
    std::filesystem::create_directories(path + "/log");
    EXPECT_TRUE(open());
    std::ofstream(path + "/log/segment-000000000001") << "all changes";
    EXPECT_TRUE(open());
    std::filesystem::rename(path + "/log/segment-000000000001", path + "/log/segment-000000000002");
    EXPECT_EQ(open().code(), Code::Corrupt);
    std::filesystem::remove_all(path);
}

TEST(DataDir, AFolderOfALaterReleaseIsRefusedWithBothNumbersAndStaysAsItIs) {
    const std::string path = testing::TempDir() + "/data_dir_later_" + std::to_string(::getpid());
    std::filesystem::remove_all(path);
    std::filesystem::create_directories(path + "/log");
    const std::string later = std::to_string(kLevel + 1);
    std::ofstream(path + "/FORMAT") << "kind = shard\nformat = " + later + "\ncluster = 0000000000000007\nname = shard-0\n";
    const auto before = filesOf(path);
    const auto dir = DataDir::open(path, "shard", "shard-0", ClusterId{7});
    ASSERT_FALSE(dir);
    EXPECT_NE(dir.error().detail.find("has format " + later), std::string::npos) << dir.error().detail;
    EXPECT_NE(dir.error().detail.find("formats 2 to " + std::to_string(kLevel)), std::string::npos) << dir.error().detail;
    EXPECT_EQ(filesOf(path), before);
    std::filesystem::remove_all(path);
}

} // namespace
} // namespace skua::raft
