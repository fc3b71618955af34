// What `skua cp` reads of local files: their holes, their errors, and the sums that --verify compares.
#include "client/tree/copy/local_source.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>
#include <string>

namespace skua::client {
namespace {

constexpr u64 kMib = 1u << 20;

// An unlinked file of 64 MiB with a hole in front of its last bytes.
int sparseFile() {
    char name[] = "/tmp/skua-sparse-XXXXXX";
    const int fd = ::mkstemp(name);
    ::unlink(name);
    EXPECT_EQ(::pwrite(fd, "end", 3, 64 * kMib - 3), 3);
    return fd;
}

struct Reading {
    explicit Reading(int fd) : ring(Ring::makeOrExit()), buffers(kLocalBuffer, 4), source(*ring, buffers, fd) {}
    ~Reading() { runBlocking(*ring, source.close()); }
    // All of it; holes as so many zeros that cost nothing.
    Result<u64> readAll() {
        for (u64 given = 0;;) {
            auto some = runBlocking(*ring, source.next());
            if (!some) return some.error();
            if (some->hole == 0 && some->bytes.empty()) return given;
            given += some->hole + some->bytes.size();
        }
    }
    std::unique_ptr<Ring> ring;
    BufferPool buffers;
    LocalSource source;
};

TEST(LocalSource, ASparseFileIsReadToItsEnd) {
    const int fd = sparseFile();
    {
        Reading s(fd);
        auto read = s.readAll();
        ASSERT_TRUE(read) << read.error().message();
        EXPECT_EQ(*read, 64 * kMib);
    }
    ::close(fd);
}

TEST(LocalSource, DataThatCannotBeFoundIsAnErrorAndNoZeros) {
    const int fd = sparseFile();
    Reading s(fd);
    s.source.name = "disk.img";
    ::close(fd); // lseek() fails, and not with ENXIO
    auto read = s.readAll();
    ASSERT_FALSE(read);
    EXPECT_NE(read.error().message().find("disk.img: its holes cannot be found"), std::string::npos) << read.error().message();
}

TEST(LocalSource, AFileThatLostItsEndIsAnErrorAndNoZeros) {
    const int fd = sparseFile();
    {
        Reading s(fd);
        ASSERT_EQ(::ftruncate(fd, 1 * kMib), 0);
        auto read = s.readAll();
        ASSERT_FALSE(read);
        EXPECT_NE(read.error().message().find("became shorter"), std::string::npos) << read.error().message();
    }
    ::close(fd);
}

TEST(Sum, IsTheSameForAHoleAndForItsZeros) {
    const std::vector<u8> data(3 * kMib + 5, 7), zeros(5 * kMib);
    Sum bytes, hole, other;
    for (Sum* s : {&bytes, &hole, &other}) s->add(data);
    bytes.add(zeros);
    hole.addZeros(zeros.size());
    other.addZeros(zeros.size() - 1);
    EXPECT_EQ(bytes.value(), hole.value());
    EXPECT_NE(bytes.value(), other.value());
    for (Sum* s : {&bytes, &hole}) s->add(data);
    EXPECT_EQ(bytes.value(), hole.value());
    hole.addZeros(1ull << 59); // at once
    EXPECT_NE(bytes.value(), hole.value());
}

} // namespace
} // namespace skua::client
