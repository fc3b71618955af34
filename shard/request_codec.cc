// The only place that compiles the decoders of all requests.
// Compiled alone.
#include "core/wire/level.h"
#include "shard/messages.h"

namespace skua::shard {

bool decodeRequest(std::string_view body, Request& request) { return wire::decode(body, request); }

u32 levelOf(const Request& request) { return wire::levelOf(request); }

} // namespace skua::shard
