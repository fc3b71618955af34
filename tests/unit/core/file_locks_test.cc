// The rules for locks are Linux's: the same random requests are made of a real file.
#include "core/data/file_locks.h"
#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>
#include "core/base/random.h"

namespace skua {
namespace {

constexpr u64 kBytes = 12, kOwners = 4, kToTheEnd = 5; // an owner is an open file

class RealFile {
public:
    RealFile() {
        std::string path = ::testing::TempDir() + "skua-locks-XXXXXX";
        files_[0] = ::mkstemp(path.data());
        for (u64 i = 1; i <= kOwners; i++) files_[i] = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
        ::unlink(path.c_str());
    }
    ~RealFile() {
        for (const int fd : files_) ::close(fd);
    }
    RealFile(const RealFile&) = delete;
    bool set(const FileLock& l) { return ::fcntl(files_[l.owner], F_OFD_SETLK, &asked(l)) == 0; }
    // The lock that forbids `l`, as text; empty: none.
    std::string holder(const FileLock& l) {
        struct flock& answer = asked(l);
        EXPECT_EQ(::fcntl(files_[l.owner], F_OFD_GETLK, &answer), 0);
        return answer.l_type == F_UNLCK ? "" : answer.l_type == F_WRLCK ? "exclusive" : "shared";
    }

private:
    struct flock& asked(const FileLock& l) {
        static struct flock f;
        f = {};
        f.l_type = l.type == LockType::kNone ? F_UNLCK : l.type == LockType::kShared ? F_RDLCK : F_WRLCK;
        f.l_start = static_cast<off_t>(l.from);
        f.l_len = l.to == kLockToEnd ? 0 : static_cast<off_t>(l.to - l.from);
        return f;
    }
    std::array<int, kOwners + 1> files_{};
};

FileLock at(u64 owner, LockType type, u64 from, u64 to) {
    FileLock l;
    l.client = {7};
    l.owner = owner;
    l.kind = LockKind::kRange;
    l.type = type;
    l.from = from;
    l.to = to;
    return l;
}

TEST(FileLocks, AnswerAsLinuxDoes) {
    RealFile real;
    Random random(5);
    std::vector<FileLock> locks;
    u64 refused = 0;
    for (int i = 0; i < 20'000; i++) {
        const u64 from = random.below(kBytes), to = random.below(kToTheEnd) == 0 ? kLockToEnd : from + 1 + random.below(kBytes);
        const FileLock wanted = at(1 + random.below(kOwners), static_cast<LockType>(random.below(3)), from, to);
        const bool fits = wanted.type == LockType::kNone || !findConflict(locks, wanted);
        ASSERT_EQ(real.set(wanted), fits) << i;
        if (fits) setLock(locks, wanted);
        refused += !fits;
        // Every byte has the locks that it has there.
        for (u64 byte = 0; byte < 2 * kBytes; byte++) {
            const FileLock probe = at(0, LockType::kExclusive, byte, byte + 1);
            const FileLock* holder = findConflict(locks, probe);
            const std::string expected = !holder ? "" : holder->type == LockType::kExclusive ? "exclusive" : "shared";
            ASSERT_EQ(real.holder(probe), expected) << i << " byte " << byte;
        }
        ASSERT_LE(locks.size(), kOwners * kBytes * 2) << "neighbours that are alike become one";
    }
    EXPECT_GT(refused, 1000u);
}

TEST(FileLocks, TheTwoKindsDoNotSeeEachOther) {
    FileLock whole = at(1, LockType::kExclusive, 0, kLockToEnd);
    whole.kind = LockKind::kWhole;
    std::vector<FileLock> locks;
    setLock(locks, whole);
    EXPECT_FALSE(findConflict(locks, at(2, LockType::kExclusive, 0, 1)));
    FileLock other = whole;
    other.client = {8}; // whose owners have the same numbers
    EXPECT_TRUE(findConflict(locks, other));
}

} // namespace
} // namespace skua
