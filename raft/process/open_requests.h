// OpenRequests: the requests that a host has not answered yet. It sends their answers, and writes the audit lines.
//
// Belongs to the ring's thread.
#pragma once

#include <map>
#include "core/base/log.h"
#include "core/net/server.h"
#include "raft/process/acts.h"
#include "raft/shared/effects.h"

namespace skua::raft {

// What a host must know of its role's requests, without knowing their types.
struct RequestKinds {
    // Adapts an encoded answer to an older protocol, and returns the level that it still needs (core/wire/level.h).
    u32 (*fitAnswer)(u8 tag, std::string& answer, u32 protocol) = nullptr;
    std::string_view (*nameOf)(u8 tag) = nullptr;
    Act (*actOf)(std::string_view request) = nullptr;
    u8 (*answerTag)(std::string_view request) = nullptr; // only if a request can have the answer of another
};

class OpenRequests {
public:
    explicit OpenRequests(RequestKinds kinds) : kinds_(kinds) {}

    // Returns the request's token.
    u64 open(const net::Message& request, net::Reply reply);
    // Takes the answers out of `due`, and the requests that will have none.
    void answer(Effects& due);

private:
    struct Open {
        net::Reply reply;
        u8 tag = 0, answer_tag = 0;
        Act act;
    };
    void answer(Open& open, net::GroupReply& reply);
    void audit(const Open& open, const Error& result);

    const RequestKinds kinds_;
    std::map<u64, Open> open_;
    u64 lastToken_ = 0;
    log::OncePerSecond refusals_, routine_;
};

} // namespace skua::raft
