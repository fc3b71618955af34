// Whom a shard's leader waits for before a lock is refused, and the notices that a mount fetches before it grants one.
#include "shard/sharing/lock_questions.h"
#include <gtest/gtest.h>

namespace skua::shard {
namespace {

constexpr ClientId kFirstHolder{1}, kSecondHolder{2};

struct Questioned : ::testing::Test {
    Questioned() {
        for (const ClientId holder : holders) (void)watchers.poll(holder, Watch{}, now, true);
    }
    u64 ask(u64 question = 0) { return questions.ask({file, {}, question}, holders, watchers, now).question; }

    const InodeId file{7};
    std::set<ClientId> holders{kFirstHolder, kSecondHolder};
    Age now{kSecond};
    Watchers watchers;
    LockQuestions questions;
};

TEST_F(Questioned, AQuestionEndsWhenEachHolderHasAnsweredOrReleased) {
    const u64 question = ask();
    for (const ClientId holder : holders)
        EXPECT_EQ(watchers.peek(holder).notices, (std::vector<Notice>{{NoticeKind::kLockWanted, file, {}, InodeId{question}}}));
    questions.answered(kFirstHolder, {question, false});
    EXPECT_EQ(ask(question), question);
    holders.erase(kSecondHolder);
    EXPECT_EQ(ask(question), 0u);
}

TEST_F(Questioned, AnAnswerDoesNotCountForALaterQuestion) {
    const u64 earlier = ask(), later = ask();
    for (const ClientId holder : holders) questions.answered(holder, {earlier, false});
    EXPECT_EQ(ask(earlier), 0u);
    EXPECT_EQ(ask(later), later);
}

TEST_F(Questioned, AHolderThatIsClosingIsWaitedForAsLongAsItAnswers) {
    holders = {kFirstHolder};
    u64 question = ask();
    for (int i = 0; i < 10; i++) {
        now.value += LockQuestions::kAnswersWithin / 2;
        questions.answered(kFirstHolder, {question, true});
        question = ask(question);
        ASSERT_NE(question, 0u);
    }
}

TEST_F(Questioned, ASilentHolderIsWaitedForOnceUntilItAnswersAgain) {
    const u64 question = ask();
    now.value += LockQuestions::kAnswersWithin;
    EXPECT_EQ(ask(question), 0u);
    EXPECT_EQ(ask(), 0u);
    questions.answered(kFirstHolder, {question, false});
    EXPECT_NE(ask(), 0u);
}

TEST_F(Questioned, OpenQuestionsAreBounded) {
    for (std::size_t i = 0; i < LockQuestions::kMost; i++) ASSERT_NE(ask(), 0u);
    EXPECT_EQ(ask(), 0u);
}

TEST_F(Questioned, PeekingLeavesTheNoticesForTheWatch) {
    watchers.tell(kFirstHolder, {NoticeKind::kInode, file, {}, {}});
    const Watch::Reply peeked = watchers.peek(kFirstHolder);
    ASSERT_EQ(peeked.notices.size(), 1u);
    EXPECT_EQ((*watchers.poll(kFirstHolder, Watch{peeked.cursor}, now, true))->notices, peeked.notices);
    EXPECT_GT(watchers.peek(kFirstHolder).cursor, peeked.cursor);
    EXPECT_EQ(watchers.peek(ClientId{3}).cursor, 0u);
}

} // namespace
} // namespace skua::shard
