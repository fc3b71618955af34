#include "raft/rows/remembered.h"

#include <algorithm>
#include "core/base/probe.h"

namespace skua::raft {

namespace {
// Of one client; when it is to be looked at again, 0: never, nothing of it is left.
Age forgetAnswers(store::Transaction& t, ClientId client, Age now) {
    const auto row = Clients::get(t, {client});
    if (!row) return {};
    std::vector<AnswerKey> old;
    std::size_t seen = 0;
    bool pending = false, more = false;
    Age again = row->until;
    Answers::scan(
        t, ClientKey{client},
        [&](const AnswerKey& key, const StoredAnswer& stored) {
            more = ++seen > kForgetAnswers || (!stored.pending && stored.until > now);
            if (more) again = seen > kForgetAnswers ? now : stored.until;
            else if (stored.pending) pending = true;
            else old.push_back(key);
            return !more;
        },
        AnswerKey{client, row->swept}); // lower ones are gone
    for (const AnswerKey& key : old) {
        PROBE("an answer is forgotten: ten minutes of age are over");
        Answers::erase(t, key);
    }
    if (more && again <= now && old.empty()) again = Age{now.value + kMinute}; // all of these are pending
    if (more) return again;
    if (pending) return Age{now.value + kRemember};
    if (row->until > now) return row->until;
    Clients::erase(t, {client});
    return {};
}
} // namespace

// Answers live ten minutes of age. A client's are looked at when the oldest may be due; a bounded number goes with each entry.
void RememberedAnswers::forgetOld(store::Transaction& t, Age now) {
    before_ = forgetFrom_;
    if (now < forgetFrom_) return;
    std::vector<ForgetKey> due;
    // From where the last look ended: below are only the tombstones of what was forgotten.
    Age next{now.value + kRemember};
    Forgets::scan(
        t, Forgets::All{},
        [&](const ForgetKey& key, const Nothing&) {
            next = key.at;
            if (key.at > now) return false;
            due.push_back(key);
            return due.size() < kForgetClients;
        },
        ForgetKey{forgetFrom_, {}});
    for (const ForgetKey& key : due) {
        Forgets::erase(t, key);
        listed_.erase(key.client);
        const Age again = forgetAnswers(t, key.client, now);
        if (again == Age{}) continue;
        Forgets::put(t, {again, key.client}, {});
        next = std::min(next, again);
    }
    forgetFrom_ = next;
}

// What the rows have of a client, if it is little.
RememberedAnswers::Listed& RememberedAnswers::listOf(const store::Reader& rows, ClientId client, const ClientRow& row) {
    if (listed_.size() > kMostListedClients) listed_.clear();
    Listed& list = listed_[client];
    if (list.known || row.highest < list.look_again) return list;
    list.known = true;
    Answers::scan(
        rows, ClientKey{client},
        [&](const AnswerKey& key, const StoredAnswer& stored) {
            list.answers.push_back({key.request, stored.pending});
            list.known = list.answers.size() <= kMostListed;
            return list.known;
        },
        AnswerKey{client, row.swept}); // below are only tombstones, and pending ones that nobody waits for
    if (!list.known) list.tooMany(row.highest);
    return list;
}

void RememberedAnswers::Listed::tooMany(RequestId highest) {
    known = false;
    look_again = RequestId{highest.value + kMostListed};
    answers = {};
}

void RememberedAnswers::Listed::note(RequestId request, bool pending) {
    const auto at =
        std::lower_bound(answers.begin(), answers.end(), request, [](const One& a, RequestId r) { return a.request < r; });
    if (at != answers.end() && at->request == request) at->pending = pending;
    else answers.insert(at, {request, pending});
}

// Drops what the client said it will not ask again: a bounded number, the next entry goes on there.
void RememberedAnswers::forgetHeard(store::Transaction& t, ClientId client, ClientRow& row) {
    if (row.swept >= row.lowest) return;
    Listed& list = listOf(t, client, row);
    std::vector<RequestId> heard;
    RequestId swept = row.lowest;
    auto look = [&](RequestId request, bool pending) {
        if (request >= row.lowest) return false;
        if (heard.size() == kForgetAnswers) {
            swept = request;
            return false;
        }
        if (!pending) heard.push_back(request);
        return true;
    };
    if (list.known) {
        for (const Listed::One& one : list.answers)
            if (!look(one.request, one.pending)) break;
    } else {
        Answers::scan(
            t, ClientKey{client},
            [&](const AnswerKey& key, const StoredAnswer& stored) { return look(key.request, stored.pending); },
            AnswerKey{client, row.swept});
    }
    if (!heard.empty()) PROBE("answers are dropped that their client has heard");
    for (const RequestId request : heard) Answers::erase(t, {client, request});
    std::erase_if(list.answers, [&](const Listed::One& one) { return one.request < swept; });
    row.swept = swept;
}

// Stores an answer (none: pending) beside its effect. `known`: the client's row.
void RememberedAnswers::remember(store::Transaction& t, const Entry& entry, const Answer* answer,
                                 const std::optional<ClientRow>& known) {
    ClientRow row = known.value_or(ClientRow{});
    // A late answer is to one that was pending, perhaps for longer than its client had a row.
    const bool late = entry.index == Index{};
    const bool first = known && !late && !row.knows(entry.request); // nobody has asked this before
    row.lowest = std::max(row.lowest, std::min(entry.lowest, entry.request));
    forgetHeard(t, entry.client, row);
    row.until = Age{entry.age.value + kRemember};
    if (!known || row.highest.value != 0) row.highest = std::max(row.highest, entry.request);
    Clients::put(t, {entry.client}, row);
    if (!known) Forgets::put(t, {row.until, entry.client}, {});
    const AnswerKey key{entry.client, entry.request};
    if (answer && entry.request < row.swept) return Answers::erase(t, key); // nobody asks for it again
    StoredAnswer stored;
    stored.pending = answer == nullptr;
    if (answer) {
        stored.error = answer->error;
        stored.body.value = answer->body;
        stored.until = row.until;
    }
    if (first) Answers::add(t, key, stored);
    else Answers::put(t, key, stored);
    Listed& list = listOf(t, entry.client, row);
    if (!list.known) return;
    list.note(entry.request, stored.pending);
    if (list.answers.size() > kMostListed) list.tooMany(row.highest);
}

void RememberedAnswers::undo() {
    listed_.clear();
    forgetFrom_ = before_;
}

std::optional<StoredAnswer> RememberedAnswers::find(const store::Reader& rows, const std::optional<ClientRow>& client,
                                                    const AnswerKey& key) {
    if (client && !client->knows(key.request)) return std::nullopt;
    return Answers::get(rows, key);
}

} // namespace skua::raft
