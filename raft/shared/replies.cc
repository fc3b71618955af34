#include "raft/shared/replies.h"

#include <fmt/format.h>

namespace skua::raft {

void Replies::give(u64 token, Age age, Error error, std::string body, Effects& out) {
    if (token == 0) return;
    admission_.answered(token);
    bytes_ += body.size();
    net::GroupReply reply;
    reply.age = age;
    reply.error = std::move(error);
    if (body.size() <= kMaxReplyBytes) reply.body.value = std::move(body);
    else reply.error = Error(Code::TooLarge, fmt::format("the reply has {} bytes; ask for less at once", body.size()));
    out.replies.push_back({token, std::move(reply)});
}

void Replies::give(u64 token, const std::vector<u64>& also, Age age, const Error& error, std::string body, Effects& out) {
    std::size_t given = body.size(); // each gets a copy of its own
    for (const u64 one : also) {
        given += body.size();
        if (given <= kMaxJoinedBytes) give(one, age, error, body, out);
        else busy(one, age, "too many clients ask for a large answer at once; try again", out);
    }
    give(token, age, error, std::move(body), out);
}

void Replies::busy(u64 token, Age age, std::string_view why, Effects& out) {
    give(token, age, Error(Code::Busy, why), wire::encode(admission_.retryAfter()), out);
}

void Replies::lose(const std::vector<u64>& tokens, Effects& out) {
    for (const u64 token : tokens) admission_.answered(token);
    out.lost.insert(out.lost.end(), tokens.begin(), tokens.end());
}

} // namespace skua::raft
