#include "raft/replica/requests.h"

#include "core/base/probe.h"
#include "raft/replica/backup.h"
#include "raft/replica/replica.h"

namespace skua::raft {

namespace {
const Error kUnread(Code::Unavailable, "a read of the rows failed; look at the disk");
constexpr std::size_t kMostCold = 1024; // requests of a group that wait for the disk
} // namespace

Age Requests::toldAge(Moment now) const {
    if (!replica_.leading()) return {};
    const Age age = replica_.timeOf(now).age;
    return age.value <= replica_.rows().applied().age.value + kMostUnloggedNs ? age : Age{};
}

void Requests::give(const Read& question, Age age, const Error& error, std::string body, Effects& out) {
    shared_.replies.give(question.token, question.also, age, error, std::move(body), out);
}

// A client that repeats a request has long hung up on its first attempts.
void Requests::wait(const Key& key, u64 token, Age age, Effects& out) {
    auto& tokens = byRequest_[key];
    tokens.push_back(token);
    if (tokens.size() <= kMaxWaiting) return;
    shared_.replies.give(tokens.front(), age, Error(Code::Busy, "it was asked again since"), {}, out);
    tokens.erase(tokens.begin());
}

void Requests::answer(const std::vector<u64>& tokens, const Answer& answer, Age age, Effects& out) {
    for (const u64 token : tokens) shared_.replies.give(token, age, answer.error, answer.body, out);
}

bool Requests::current() const {
    const Group* group = replica_.group();
    if (!group || group->needsRows() || replica_.rows().applied().index == Index{}) return false;
    return replica_.leading() ||
           (group->role() == Group::Role::kFollower && group->leader().store != 0 && !replica_.rows().kv().full());
}

void Requests::ask(Moment now, Asked asked, Effects& out) {
    lookAt(now, std::move(asked), out);
    tellNews(now, out);
}

void Requests::tellNews(Moment now, Effects& out) {
    if (replica_.leading() && replica_.rows().machine().hasNews()) retryReads(now, out);
}

bool Requests::triesCache(const Asked& asked) const {
    return shared_.options.fetches && !asked.fetched && replica_.rows().machine().waitsForRows(asked.request.body.value);
}

void Requests::fetch(Moment now, Asked asked, bool recent, Effects& out) {
    PROBE("a request waits until its rows are in the cache");
    if (cold_.size() >= kMostCold) return shared_.replies.give(asked.token, asked.also, {}, Code::Busy, {}, out);
    shared_.reading += 1 + asked.also.size();
    std::vector jobs{replica_.rows().machine().prefetch(replica_.timeOf(now), asked.command())};
    cold_.emplace(fetches_.begin(now.monotonic, std::move(jobs), recent, out), std::move(asked));
}

void Requests::fetched(Moment now, u64 number, Effects& out) {
    auto node = cold_.extract(number);
    if (node.empty()) return;
    shared_.reading -= 1 + node.mapped().also.size();
    node.mapped().fetched = true;
    lookAt(now, std::move(node.mapped()), out);
}

void Requests::askRead(Moment now, Asked asked, bool anywhere, Effects& out) {
    Query query{std::move(asked), anywhere};
    if (shared_.loops.several() && !anywhere && replica_.rows().machine().waitsForRows(query.asked.request.body.value)) {
        if (!std::exchange(querying_, true)) shared_.querying.push_back(this);
        return queued_.push_back(std::move(query));
    }
    evaluate(replica_.timeOf(now), query);
    finishQuery(now, std::move(query), out);
}

GroupLoops::Work Requests::work(Moment now) {
    const auto job = [this, time = replica_.timeOf(now)] {
        for (Query& query : queued_) evaluate(time, query);
    };
    return {replica_.id(), queued_.size(), job};
}

void Requests::workDone(Moment now, Effects& out) {
    querying_ = false;
    for (Query& query : std::exchange(queued_, {})) { // A read that has failed ends the leadership.
        if (replica_.leading()) finishQuery(now, std::move(query), out);
        else shared_.replies.give(query.asked.token, query.asked.also, {}, kUnread, {}, out);
    }
    tellNews(now, out);
}

// This may run on the group's loop.
void Requests::evaluate(Time time, Query& query) const {
    const ReplicaRows& rows = replica_.rows();
    store::Kv& kv = replica_.rows().kv();
    const bool cached_only = triesCache(query.asked);
    if (cached_only) kv.beginCachedOnly();
    query.answer = rows.machine().query(rows.reader(), time, query.asked.command(), shared_.reading >= kMaxParked);
    query.cold = cached_only && kv.endCachedOnly();
    query.unread = kv.failed();
    kv.forgive();
}

void Requests::finishQuery(Moment now, Query query, Effects& out) {
    Asked& asked = query.asked;
    if (query.cold) return fetch(now, std::move(asked), false, out);
    if (query.unread) replica_.rows().kv().fail();
    const Command command = asked.command();
    const Monotonic until{now.monotonic.value + kParkNs};
    Read question{asked.token, std::move(asked.also), command, std::move(asked.request.body.value), until, {}, query.anywhere};
    finishRead(now, std::move(question), std::move(query.answer), query.anywhere, out);
}

void Requests::lookAt(Moment now, Asked asked, Effects& out) {
    const u64 token = asked.token;
    const bool from_server = asked.from.server;
    net::GroupRequest& request = asked.request;
    std::vector<u64>& also = asked.also;
    Replies& replies = shared_.replies;
    auto refuse = [&](const Error& why) { replies.give(token, also, {}, why, {}, out); };
    const Group* group = replica_.group();
    const std::string& trouble = replica_.log().trouble();
    if (!trouble.empty()) return refuse(Error(Code::Unavailable, "the group does not work: " + trouble));
    if (!group || group->members().voters.empty())
        return refuse(Error(Code::Unavailable, "the group is not here, or not formatted yet"));
    if (replica_.rows().machine().anyMemberAnswers(request.body.value) && current())
        return askRead(now, std::move(asked), true, out);
    const std::vector<Member>& voters = group->members().voters;
    if (!group->leads() && (voters.size() > 1 || voters[0] != group->self())) // a group of one may have gone to another server
        return refuse(Error::notLeader(voters.size() > 1 ? group->leader().server : voters[0].server));
    if (!replica_.leading()) {
        PROBE("a group is asked before its first entry of a term is applied");
        return refuse(Error(Code::Unavailable, "the group is starting"));
    }
    StateMachine& machine = replica_.rows().machine();
    const store::Reader& rows = replica_.rows().reader();
    const std::string& body = request.body.value;
    const auto kind = body.empty() ? StateMachine::Class::kVolatile : machine.classify(body);
    const bool seldom = kind == StateMachine::Class::kQuery && (from_server || machine.routine(body));
    replica_.step(now, Touch{seldom ? kServersAgeNs : kIdleAgeNs}, out);
    if (!replica_.leading()) return refuse(kUnread);
    const Time time = replica_.timeOf(now);
    const Age told = toldAge(now);
    const Command command = asked.command();
    const Monotonic until{now.monotonic.value + kParkNs};
    if (body.empty()) { // only the age is asked for
        Read question{token, std::move(also), command, {}, until, replica_.group()->log().last()};
        if (told != Age{} || shared_.reading >= kMaxParked)
            return give(question, told, told == Age{} ? Error(Code::Busy) : Error(), {}, out);
        PROBE("an age is told once it is in the log");
        shared_.reading += question.askers();
        confirming_.emplace(token, std::move(question));
        return;
    }
    if (command.limits && !time.has(Feature::kVolumes))
        return replies.give(token, also, told, Error(Code::Busy, "the group has not reached the cluster's level yet"), {}, out);
    if (kind == StateMachine::Class::kQuery) return askRead(now, std::move(asked), false, out);
    if (kind == StateMachine::Class::kVolatile) {
        Answer answer = replica_.leadership().tell(now, command, out);
        if (replica_.readFailed(now, out)) return refuse(kUnread);
        return replies.give(token, told, std::move(answer.error), std::move(answer.body), out);
    }
    auto reject = [&](const Error& why) { replies.give(token, told, why, {}, out); }; // Nobody joins a change.
    const bool remembered = request.client.value != 0 && request.request.value != 0;
    const Key key{request.client, request.request};
    if (request.client.value != 0 && !remembered) return reject(Error(Code::Invalid, "a change needs a request id"));
    if (request.client.value == 0 && !from_server)
        return reject(Error(Code::NotPermitted, "only servers ask without a client id"));
    if (remembered) {
        if (byRequest_.contains(key)) { // in the log, or pending
            PROBE("a repeat finds its request under way");
            return wait(key, token, told, out);
        }
        const auto row = Clients::get(rows, {request.client});
        if (auto stored = RememberedAnswers::find(rows, row, {request.client, request.request})) {
            if (!stored->pending) {
                PROBE("a repeat finds its remembered answer");
                return replies.give(token, told, stored->error, stored->body.value, out);
            }
            PROBE("a repeat finds its request pending, in rows only");
            return wait(key, token, told, out);
        }
        if (replica_.readFailed(now, out)) return refuse(kUnread);
        if (row && request.request < row->lowest) {
            PROBE("a repeat comes after its client has heard the answer");
            return reject(Error(Code::Expired, "its answer was forgotten"));
        }
        if (time.age.value > request.base.value + kRepeatFor) {
            PROBE("a request comes five minutes after it was first sent");
            return reject(Error(Code::Expired, "it was first sent too long ago"));
        }
    }
    if (replica_.readFailed(now, out)) return refuse(kUnread);
    if (shared_.load.full()) return replies.busy(token, told, "the log has too much to do", out);
    if (!from_server && mostAreLow(*replica_.group(), shared_.hosts, shared_.low) && !machine.frees(body)) {
        if (shared_.troubles.contains(kFolderTrouble))
            return reject(Error(Code::Io, "the folder of a metadata server is lost; `skua status` says which"));
        const char* why = "the disks of the metadata servers are almost full; free space there, or remove files";
        return reject(Error(Code::NoSpace, why));
    }
    const bool cached_only = triesCache(asked);
    if (cached_only) replica_.rows().kv().beginCachedOnly();
    auto admitted = machine.admit(rows, time, command);
    if (cached_only && replica_.rows().kv().endCachedOnly()) return fetch(now, std::move(asked), true, out);
    if (replica_.readFailed(now, out)) return refuse(kUnread);
    if (!admitted) return reject(admitted.error());
    Entry entry;
    entry.kind = EntryKind::kCommand;
    entry.client = request.client;
    entry.request = request.request;
    entry.lowest = request.lowest;
    entry.base = request.base;
    entry.server = from_server;
    if (command.limits) entry.limits = *command.limits;
    entry.age = leastAge(request.body.value);
    entry.payload = std::move(request.body);
    const Error refused = replica_.leadership().propose(now, std::move(entry), out);
    if (refused.code == Code::OutcomeUnknown) return replies.lose({token}, out); // a repeat hears what became of it
    if (refused.code != Code::Ok) return reject(refused);
    if (remembered) wait(key, token, told, out);
    else byIndex_[replica_.group()->log().last()] = token;
}

void Requests::read(Moment now, Read question, bool confirmed, Effects& out) {
    question.command.body = question.body;
    const Age told = toldAge(now);
    if (question.body.empty()) { // it waited for the age
        const Error early(Code::Unavailable, "the group's age is not in its log yet");
        return give(question, told, told == Age{} ? early : Error(), {}, out);
    }
    const ReplicaRows& rows = replica_.rows();
    auto answer = rows.machine().query(rows.reader(), replica_.timeOf(now), question.command, shared_.reading >= kMaxParked);
    finishRead(now, std::move(question), std::move(answer), confirmed, out);
}

// Evaluated first, the lease is checked after; without a lease a majority says whether we still lead.
void Requests::finishRead(Moment now, Read question, std::optional<Answer> answer, bool confirmed, Effects& out) {
    const Age told = toldAge(now);
    const bool many = shared_.reading >= kMaxParked;
    // What could not be read is no answer: the client asks again, here or another member.
    if (replica_.readFailed(now, out)) return give(question, {}, kUnread, {}, out);
    if (!answer) {
        shared_.reading += question.askers();
        const std::pair key(question.until, question.token);
        waiting_.emplace(key, std::move(question));
        return;
    }
    if (confirmed || replica_.group()->mayRead(shared_.clockNow(now)))
        return give(question, told, answer->error, std::move(answer->body), out);
    if (many) return give(question, told, Code::Busy, {}, out);
    const u64 token = question.token;
    shared_.reading += question.askers();
    confirming_.emplace(token, std::move(question));
    // By the clock of now, not of the turn's beginning: the lease may have ended while the rows were read.
    replica_.step({shared_.clockNow(now), now.wall}, ReadIndex{token}, out);
}

void Requests::confirmed(const std::vector<GroupEffects::Read>& reads, Effects& out) {
    for (const auto& r : reads) {
        auto at = confirming_.find(r.token);
        if (at == confirming_.end()) continue;
        if (r.ok && replica_.leading()) {
            at->second.index = std::max(r.index, Index{1});
            continue;
        }
        shared_.reading -= at->second.askers();
        give(at->second, {}, Error::notLeader(replica_.group()->leader().server), {}, out);
        confirming_.erase(at);
    }
}

void Requests::answerConfirmed(Moment now, Effects& out) {
    for (auto at = confirming_.begin(); at != confirming_.end();) {
        const Index index = at->second.index;
        const bool there = replica_.rows().applied().index >= index;
        if (index == Index{} || (!there && now.monotonic < at->second.until)) {
            ++at;
            continue;
        }
        Read question = std::move(at->second);
        shared_.reading -= question.askers();
        confirming_.erase(at);
        if (there) read(now, std::move(question), true, out);
        else give(question, {}, Error(Code::Unavailable, "the group is behind with its rows"), {}, out);
        if (!replica_.leading()) return; // its rows could not be read, and nobody waits here any more
        at = confirming_.begin();
    }
}

void Requests::retryReads(Moment now, Effects& out) {
    if (waiting_.empty()) return;
    if (retryFrom_) retryAgain_ = true;
    else retryFrom_.emplace();
    retrySome(now, out);
}

void Requests::retrySome(Moment now, Effects& out) {
    for (std::size_t n = 0; retryFrom_ && n < kRetriedTogether; n++) {
        const auto at = waiting_.lower_bound(*retryFrom_);
        if (at != waiting_.end()) {
            retryFrom_ = {at->first.first, at->first.second + 1};
            n += at->second.also.size();
            retry(now, at, out);
        } else if (std::exchange(retryAgain_, false)) {
            retryFrom_.emplace();
        } else {
            retryFrom_.reset();
        }
    }
}

// The read leaves `waiting_` first, because a failed read can end the leadership, and with it all that wait.
void Requests::retry(Moment now, Waiting::iterator at, Effects& out) {
    auto node = waiting_.extract(at);
    Read& question = node.mapped();
    question.command.body = question.body; // the string has moved
    const bool last = now.monotonic >= question.until;
    const ReplicaRows& rows = replica_.rows();
    const auto able = [&] { return question.anywhere ? current() : replica_.leading(); };
    std::optional<Answer> answer;
    if (able()) answer = rows.machine().query(rows.reader(), replica_.timeOf(now), question.command, last);
    if (replica_.readFailed(now, out)) {
        answer = Answer{kUnread, {}};
    } else if (!able()) {
        answer = Answer{Error(Code::Unavailable, "this member of the group has no leader"), {}};
    } else if (!answer && !last) {
        waiting_.insert(std::move(node));
        return;
    } else if (!answer || !(question.anywhere || replica_.group()->mayRead(shared_.clockNow(now)))) {
        answer = Answer{Code::Busy, {}};
    }
    shared_.reading -= question.askers();
    give(question, toldAge(now), answer->error, std::move(answer->body), out);
}

void Requests::tick(Moment now, Effects& out) {
    while (!waiting_.empty() && now.monotonic >= waiting_.begin()->second.until) retry(now, waiting_.begin(), out);
    retrySome(now, out);
}

void Requests::applied(const Entry& entry, const Outcome& outcome, Effects& out) {
    if (outcome.answer) {
        if (auto at = byIndex_.find(entry.index); at != byIndex_.end()) {
            answer({at->second}, *outcome.answer, entry.age, out);
            byIndex_.erase(at);
        }
        if (auto at = byRequest_.find({entry.client, entry.request}); entry.client.value != 0 && at != byRequest_.end()) {
            answer(at->second, *outcome.answer, entry.age, out);
            byRequest_.erase(at);
        }
    }
    for (const LateAnswer& late : outcome.late)
        if (auto at = byRequest_.find({late.client, late.request}); at != byRequest_.end()) {
            answer(at->second, late.answer, entry.age, out);
            byRequest_.erase(at);
        }
}

void Requests::end(const Error& why, Effects& out) {
    Replies& replies = shared_.replies;
    const auto refuse = [&](u64 token, const std::vector<u64>& also) {
        shared_.reading -= 1 + also.size();
        replies.give(token, also, {}, why, {}, out);
    };
    for (const auto& [_, tokens] : std::exchange(byRequest_, {})) replies.lose(tokens, out);
    for (const auto& [_, token] : std::exchange(byIndex_, {})) replies.lose({token}, out);
    for (const auto& [_, asked] : std::exchange(cold_, {})) refuse(asked.token, asked.also);
    for (const Query& query : std::exchange(queued_, {})) replies.give(query.asked.token, query.asked.also, {}, why, {}, out);
    for (const auto& [_, question] : std::exchange(waiting_, {})) refuse(question.token, question.also);
    for (const auto& [_, question] : std::exchange(confirming_, {})) refuse(question.token, question.also);
}

} // namespace skua::raft
