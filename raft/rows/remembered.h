// RememberedAnswers: the answers that a replica's rows keep, one row each beside the effect of the request, and how they are
// forgotten: when their client says that it has heard them, else after ten minutes of age (docs/internals/consistency.md,
// "Exactly once").
//
// Nearly every entry ends the memory of an earlier answer. To find it without searching millions of rows, each replica lists the
// answers that the rows have of a client, and reads the list again from the rows where it was lost. What is written does not
// depend on whether there is a list, so replicas stay equal.
//
// Thread-safety: none; pure.
#pragma once

#include <map>
#include <optional>
#include <vector>
#include "raft/consensus/entry.h"

namespace skua::raft {

inline constexpr std::size_t kForgetClients = 4, kForgetAnswers = 64;       // with one entry, and of each client
inline constexpr std::size_t kMostListed = 4096, kMostListedClients = 1024; // answers of a client; clients

class RememberedAnswers {
public:
    // What the rows have for a request. `client` is the client's row; where it says that there is nothing, nobody looks.
    static std::optional<StoredAnswer> find(const store::Reader& rows, const std::optional<ClientRow>& client,
                                            const AnswerKey& key);

    // Stores an answer (none: pending) beside its effect. `known`: the client's row.
    void remember(store::Transaction& t, const Entry& entry, const Answer* answer, const std::optional<ClientRow>& known);
    // Forgets what is due at this age: a bounded number with each entry.
    void forgetOld(store::Transaction& t, Age now);
    // The transaction of the last forgetOld() was not written.
    void undo();
    // Other rows have taken the place of the earlier ones.
    void reset() { *this = {}; }

private:
    struct Listed { // the answers that the rows have of a client, from its ClientRow::swept on
        struct One {
            RequestId request;
            bool pending = false;
        };
        bool known = false;       // false: there are too many, or nobody has looked
        RequestId look_again;     // when the client has asked so much
        std::vector<One> answers; // by request
        void tooMany(RequestId highest);
        void note(RequestId request, bool pending);
    };
    Listed& listOf(const store::Reader& rows, ClientId client, const ClientRow& row);
    void forgetHeard(store::Transaction& t, ClientId client, ClientRow& row);

    std::map<ClientId, Listed> listed_;
    Age forgetFrom_, before_; // nothing has to be forgotten before; 0: not known. before_: as it was before forgetOld()
};

} // namespace skua::raft
