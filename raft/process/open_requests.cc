#include "raft/process/open_requests.h"

#include "core/cluster/host_messages.h"
#include "core/data/backup.h"

namespace skua::raft {

namespace {

Act actOfBackups(std::string_view request) {
    return actIfOneOf<backup::TakeRows, backup::FinishRestore, backup::RestoreDisks, backup::ConfirmRestore>(request);
}

// The sender will ask again, here or elsewhere.
bool passes(Code code) { return code == Code::NotLeader || code == Code::Busy || code == Code::Unavailable; }

bool refusesKey(const Error& error) {
    return error.code == Code::Denied || error.code == Code::ReadOnly ||
           (error.code == Code::NotPermitted && error.detail == net::needsClusterKey().detail);
}

} // namespace

u64 OpenRequests::open(const net::Message& request, net::Reply reply) {
    Open one{std::move(reply), 0, 0, {}};
    if (request.kind == net::Kind::kHost) {
        one.act = actIfOneOf<MoveLeader, RecoverGroup>(request.body);
    } else if (const std::string_view body = net::bodyIn(request.body); !body.empty()) {
        one.tag = one.answer_tag = static_cast<u8>(body[0]);
        if (kinds_.answerTag && one.reply.protocol() < kProtocol) one.answer_tag = kinds_.answerTag(body);
        one.act = one.tag >= backup::kFirstTag ? actOfBackups(body) : kinds_.actOf(body);
    }
    open_.emplace(++lastToken_, std::move(one));
    return lastToken_;
}

void OpenRequests::answer(Effects& due) {
    // A Reply that is dropped tells its client that the outcome is not known here.
    for (const u64 token : due.lost)
        if (const auto one = open_.extract(token)) audit(one.mapped(), Code::OutcomeUnknown);
    for (Effects::Reply& given : due.replies)
        if (const auto one = open_.extract(given.token)) answer(one.mapped(), given.reply);
    for (Effects::HostReply& given : due.host_replies) {
        const auto one = open_.extract(given.token);
        if (!one) continue;
        audit(one.mapped(), given.reply ? Error() : given.reply.error());
        if (given.reply) one.mapped().reply.send({net::Kind::kHost, std::move(*given.reply), {}});
        else one.mapped().reply.fail(given.reply.error());
    }
}

void OpenRequests::answer(Open& open, net::GroupReply& reply) {
    audit(open, reply.error);
    // A client of an older protocol is told that it must be upgraded, in place of an answer that it could not read.
    if (const u32 protocol = open.reply.protocol(); protocol < kProtocol && reply.error.code == Code::Ok)
        if (const u32 needed = kinds_.fitAnswer(open.answer_tag, reply.body.value, protocol); needed > protocol)
            reply = {reply.age, open.reply.tooNew(needed), {}};
    open.reply.send({net::Kind::kGroup, wire::encode(reply), {}});
}

void OpenRequests::audit(const Open& open, const Error& result) {
    const bool refused = refusesKey(result);
    if (!refused && (open.act.text.empty() || passes(result.code))) return;
    log::OncePerSecond* const limit = refused ? &refusals_ : open.act.routine ? &routine_ : nullptr;
    if (limit && !limit->allow()) return;
    const std::string act = open.act.text.empty() ? std::string(kinds_.nameOf(open.tag)) : open.act.text;
    net::audit(open.reply.peer(), act, result, limit ? limit->skipped() : "");
}

} // namespace skua::raft
