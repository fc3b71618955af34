#include "blocks/source.h"

#include "core/data/checksum.h"
#include "core/net/group.h"

namespace skua::blocks {

Task<> readSource(net::Transport& transport, Source& source, ReadKey key, u32 offset, u32 length) {
    constexpr u64 kReadLimit = 10 * kSecond;
    ReadBlock request{source.from.service, source.from.id, offset, length, key};
    net::Message message{net::Kind::kBlocks, net::encodeRequest(request), {}};
    auto answer = co_await transport.call(source.from.address, std::move(message), kReadLimit);
    ReadBlock::Reply reply;
    source.right = answer && wire::decode(answer->body, reply) && answer->payload.size() == length &&
                   reply.sums.size() == length / kPage &&
                   firstBadPage(source.from.id, offset / kPage, answer->payload.data(), reply.sums) == reply.sums.size();
    source.failed = !source.right;
    if (source.right) source.bytes = std::move(answer->payload);
}

} // namespace skua::blocks
