// How anybody asks a replicated group, and what comes back: the envelope of every request to a
// registry, coordinator or shard. docs/internals/consistency.md, "Exactly once", rests on these fields.
#pragma once

#include "core/base/errors.h"
#include "core/wire/codec.h"

namespace skua::net {

// A request's bytes as its service's variant has them. Encoding the variant itself would compile the codec of every request.
template <class R>
std::string encodeRequest(const R& request) {
    std::string out(1, static_cast<char>(R::kTag));
    wire::encode(request, out);
    return out;
}

struct GroupRequest {
    GroupId group;
    ClientId client;   // 0 between servers
    RequestId request; // 0: a query, or remembered by the machine itself (steps, outbox)
    RequestId lowest;  // the client's lowest unanswered id: lower answers may be forgotten
    Age base;          // the group's age last heard when this was first sent
    Bytes body;        // the service's Request variant; empty: only the age is asked
    FIELDS(group, client, request, lowest, base, body)
};

// The body of an encoded GroupRequest. Its first byte is its tag.
inline std::string_view bodyIn(std::string_view group_request) {
    static const std::size_t at = wire::sizeOf(GroupRequest{}); // the body's bytes are the last
    return group_request.substr(std::min(at, group_request.size()));
}

struct GroupReply {
    Age age;     // of the group, for the next `base`; 0: not told, it is not in the log yet (ask with an empty body)
    Error error; // code Ok: `body` is the request's Reply; Busy: a RetryAfter, or nothing
    Bytes body;
    FIELDS(age, error, body)
};

// With Busy: before that it is hardly of use to ask again.
struct RetryAfter {
    u32 ms = 0;
    FIELDS(ms)
};

} // namespace skua::net
