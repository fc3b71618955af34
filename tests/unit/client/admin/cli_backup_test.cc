// The file of `skua admin backup`: whole, or refused by name; an older one stays until the new one is there.
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <filesystem>
#include <fstream>
#include "client/admin/backup/backup_file.h"

namespace skua::admin {
namespace {

namespace fs = std::filesystem;

class CliBackup : public testing::Test {
protected:
    CliBackup() {
        std::string name = fs::temp_directory_path() / "skua-backup-XXXXXX";
        dir = ::mkdtemp(name.data());
        path = dir + "/b";
    }
    ~CliBackup() override { fs::remove_all(dir); }
    void write(const std::string& text, bool finish = true) {
        auto file = BackupWriter::create(path);
        ASSERT_TRUE(file);
        EXPECT_TRUE((*file)->begin({ClusterId{7}, 1, Wall{5}, 4, "0.1.0"}));
        const GroupId group = groupOf(ShardId{0});
        for (u64 part = 0; part < 2; part++) EXPECT_TRUE((*file)->add({group, part, {{{"key"}, {text}}}}));
        if (finish) EXPECT_TRUE((*file)->finish({{{group, 2, 2, Age{3}, 2}}}));
    }
    std::string bytes() {
        std::ifstream in(path, std::ios::binary);
        return {std::istreambuf_iterator<char>(in), {}};
    }
    void put(const std::string& text) { std::ofstream(path, std::ios::binary | std::ios::trunc) << text; }
    std::string dir, path;
};

TEST_F(CliBackup, IsReadAsItWasWrittenAndOnlyByItsOwner) {
    write("value");
    auto reader = BackupReader::open(path);
    ASSERT_TRUE(reader);
    EXPECT_EQ(reader->backup().head.cluster, ClusterId{7});
    BackupPart part;
    EXPECT_TRUE(*reader->next(part));
    EXPECT_EQ(part.rows.at(0).value.value, "value");
    EXPECT_TRUE(*reader->next(part));
    EXPECT_FALSE(*reader->next(part));
    EXPECT_EQ(reader->backup().end.groups.at(0).age, Age{3});
    struct stat st;
    ASSERT_EQ(::stat(path.c_str(), &st), 0);
    EXPECT_EQ(st.st_mode & 0777, 0600u);
}

TEST_F(CliBackup, AnOlderOneStaysUntilTheNewOneIsWhole) {
    write("old");
    const std::string old = bytes();
    write("new", false);
    EXPECT_EQ(bytes(), old);
    EXPECT_FALSE(fs::exists(path + ".new"));
    write("new");
    EXPECT_NE(bytes(), old);
}

TEST_F(CliBackup, ADamagedOrCutFileIsRefusedWhereverItIsDamaged) {
    write("value");
    const std::string whole = bytes();
    for (std::size_t at = 0; at < whole.size(); at++) {
        put(whole.substr(0, at));
        EXPECT_FALSE(checkBackup(path)) << "cut at " << at;
        std::string other = whole;
        other[at] ^= 1;
        put(other);
        EXPECT_FALSE(checkBackup(path)) << "another byte at " << at;
    }
    put(whole);
    EXPECT_TRUE(checkBackup(path));
}

TEST_F(CliBackup, AFolderGivesItsNewestBackup) {
    EXPECT_EQ(backupToWrite(dir, Wall{1'800'000'000 * kSecond}), dir + "/skua-20270115-080000.backup");
    EXPECT_EQ(backupToRead(dir).code(), Code::NotFound);
    for (const char* name : {"/skua-20270115-080000.backup", "/skua-20261231-080000.backup", "/other"})
        std::ofstream(dir + name) << "x";
    EXPECT_EQ(*backupToRead(dir), dir + "/skua-20270115-080000.backup");
}

} // namespace
} // namespace skua::admin
