// A rename between real shards, whose coordinator fails at every possible moment, and goes on from every earlier state.
// Once it has a veto, it replaces nothing. In any case it happens completely or not at all, and leaves no lock.
#include <gtest/gtest.h>
#include <deque>
#include "cdc/state.h"
#include "shard/names/entries.h"
#include "shard/state.h"
#include "tests/common/pure_cluster.h"

namespace skua::cdc {
namespace {

enum class Kind : u8 { kFile, kDirectory };
constexpr u16 kShards = 2;
constexpr ClientId kCaller{7};

// The source is "draft" in one directory, and the target "final" in another.
class Story final : raft::Leader {
public:
    explicit Story(Kind kind) : kind_(kind) {
        for (u16 s = 0; s < kShards; s++) {
            shard::ShardConfig config;
            config.shard = ShardId{s};
            config.shards = kShards;
            shards_.add(groupOf(config.shard), wire::encode(config));
        }
        shards_.allowLeaders(false);
        CoordinatorConfig config;
        config.shards = kShards;
        write([&](store::Transaction& t) { machine_->format(t, shards_.now(), wire::encode(config)); });
        machine_->started(*rows_, shards_.now(), *this);
        from_ = makeDirectory(kRoot, "from");
        to_ = makeDirectory(kRoot, "to");
        draft_ = make(from_, "draft");
        final_ = make(to_, "final");
        apply(net::encodeRequest(Rename{from_, "draft", to_, "final", draft_}), kCaller);
        begun_ = log_.size();
    }

    // Applies one log entry, or else lets a shard answer one call. False: the caller has its answer.
    bool advance() {
        machine_->lead(*rows_, shards_.now(), *this);
        if (!proposals_.empty()) {
            apply(proposals_.front(), {});
            proposals_.pop_front();
        } else if (!calls_.empty()) {
            const Call call = calls_.front();
            calls_.pop_front();
            const raft::Answer said = shards_.askBytes(call.to, {}, call.body, /*server=*/true, /*own=*/false);
            const auto reply = said.error.code == Code::Ok ? Result<std::string>(said.body) : said.error;
            vetoed_ = vetoed_ || !reply;
            machine_->heard(*rows_, shards_.now(), call.token, reply, *this);
        } else {
            wait(kSecond);
        }
        return !answer_;
    }
    Code finish() {
        for (int events = 0; advance(); events++) CHECK(events < 100);
        return answer_->error.code;
    }
    void wait(u64 ns) { shards_.advance(ns); }

    std::size_t entries() const { return log_.size() - begun_; }
    // Another leader takes over. If it lacks entries, that is a recovery.
    void fail(std::size_t lost_entries) {
        log_.resize(log_.size() - lost_entries);
        rows_ = std::make_unique<store::KvMemory>();
        store::Transaction copy(*rows_);
        for (const auto& [key, value] : log_.back()) copy.writes().put(key, value);
        machine_ = std::make_unique<Coordinator>();
        recoveredBeforeVeto_ = lost_entries > 0 && !vetoed_;
        if (lost_entries > 0) machine_->recovered(copy);
        CHECK(rows_->write(copy.writes()));
        calls_.clear();
        proposals_.clear();
        machine_->started(*rows_, shards_.now(), *this);
    }

    bool recoveredBeforeVeto() const { return recoveredBeforeVeto_; }
    std::string names() { return contentOf(from_, "draft") + ", " + contentOf(to_, "final"); }

private:
    struct Call {
        GroupId to;
        std::string body;
        u64 token = 0;
    };
    void propose(std::string body) override { proposals_.push_back(std::move(body)); }
    void call(GroupId to, std::string body, u64 token) override { calls_.push_back({to, std::move(body), token}); }
    void tellHost(std::string, std::string, u64) override {}
    Random& random() override { return shards_.random(); }

    void write(const std::function<void(store::Transaction&)>& change) {
        store::Transaction t(*rows_);
        change(t);
        CHECK(rows_->write(t.writes()));
        auto& all = log_.emplace_back();
        rows_->scan({}, {}, [&](std::string_view key, std::string_view value) { return all.emplace(key, value).second; });
    }
    void apply(const std::string& body, ClientId client) {
        const bool own = client != kCaller;
        raft::Outcome out;
        write([&](store::Transaction& t) { machine_->apply(t, shards_.now(), {client, RequestId{1}, own, own, body}, out); });
        answer_.reset();
        for (const auto& late : out.late) answer_ = late.answer;
    }
    shard::Entry entryOf(InodeId dir, const std::string& name) {
        return shard::Entries::get(shards_.rows(groupOf(dir.shard())), shard::entries::keyOf(dir, name)).value_or(shard::Entry{});
    }
    std::string contentOf(InodeId dir, const std::string& name) {
        const shard::Entry entry = entryOf(dir, name);
        if (entry.lock.value != 0) return "locked";
        return entry.target == draft_ ? "draft" : entry.target == final_ ? "final" : "nothing";
    }
    InodeId makeDirectory(InodeId dir, const std::string& name) {
        apply(net::encodeRequest(MakeDir{dir, name}), kCaller);
        CHECK(finish() == Code::Ok);
        return entryOf(dir, name).target;
    }
    InodeId make(InodeId dir, const std::string& name) {
        if (kind_ == Kind::kDirectory) return makeDirectory(dir, name);
        const auto ids = shards_.ask(groupOf(dir.shard()), kCaller, shard::ReserveIds{.count = 1});
        shard::CommitFile file;
        file.dir = dir;
        file.name = name;
        file.reservation = ids->reservation;
        file.inode = InodeId::make(InodeType::kFile, ids->first, dir.shard());
        file.content.content = ContentId::make(ids->first, dir.shard());
        CHECK(shards_.ask(groupOf(dir.shard()), kCaller, file));
        return file.inode;
    }

    const Kind kind_;
    test::PureCluster shards_{1, [](GroupId) { return std::make_unique<shard::Shard>(net::Keys(ClusterId{1}, MacKey{})); }};
    std::unique_ptr<store::KvMemory> rows_ = std::make_unique<store::KvMemory>();
    std::unique_ptr<Coordinator> machine_ = std::make_unique<Coordinator>();
    std::vector<std::map<std::string, std::string>> log_; // the coordinator's rows after each entry
    std::size_t begun_ = 0;
    std::deque<Call> calls_;
    std::deque<std::string> proposals_;
    std::optional<raft::Answer> answer_;
    bool vetoed_ = false, recoveredBeforeVeto_ = false;
    InodeId from_, to_, draft_, final_;
};

using Chapter = std::function<void(Story&)>;

// Tells the story once for each moment after `beginning`, and for each number of entries that can be lost then.
void withEveryFailure(Kind kind, const Chapter& beginning, const Chapter& end) {
    for (int moment = 0;; moment++) {
        for (std::size_t lost = 0;; lost++) {
            SCOPED_TRACE(testing::Message() << "failure after " << moment << " events, " << lost << " entries lost");
            Story story(kind);
            beginning(story);
            for (int event = 0; event < moment; event++)
                if (!story.advance()) return end(story);
            if (lost > story.entries()) break;
            story.fail(lost);
            end(story);
        }
    }
}

void expectRefusal(Story& story) {
    const bool completes = story.recoveredBeforeVeto(); // isFromBeforeRecovery() in cdc/state.cc has the reason.
    EXPECT_EQ(story.finish(), completes ? Code::Ok : Code::Locked);
    EXPECT_EQ(story.names(), completes ? "nothing, draft" : "draft, final");
}

class LateLocks : public testing::TestWithParam<Kind> {};

TEST_P(LateLocks, ARenameThatLocksItsSourceLateReplacesNothing) {
    withEveryFailure(GetParam(), [](Story& story) { story.wait(26 * kMinute); }, expectRefusal);
}

TEST_P(LateLocks, ARenameThatLocksItsTargetLateReplacesNothing) {
    const auto lockOnlyTheSource = [](Story& story) {
        while (story.entries() == 0) story.advance();
        ASSERT_EQ(story.names(), "locked, final");
        story.wait(kLockWithin + 1);
    };
    withEveryFailure(GetParam(), lockOnlyTheSource, expectRefusal);
}

TEST_P(LateLocks, ARenameThatBeganInTimeHappensCompletelyOrNotAtAll) {
    std::set<Code> answers;
    const auto expectWhatItAnswers = [&](Story& story) {
        const Code answer = story.finish();
        answers.insert(answer);
        EXPECT_EQ(story.names(), answer == Code::Ok ? "nothing, draft" : "draft, final");
    };
    withEveryFailure(GetParam(), [](Story&) {}, expectWhatItAnswers);
    EXPECT_EQ(answers, (std::set{Code::Ok, Code::Locked}));
}

INSTANTIATE_TEST_SUITE_P(Of, LateLocks, testing::Values(Kind::kFile, Kind::kDirectory));

} // namespace
} // namespace skua::cdc
