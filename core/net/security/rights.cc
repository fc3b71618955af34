#include "core/net/security/rights.h"

#include <algorithm>
#include <cstring>
#include "core/base/hmac.h"

namespace skua::net {

const char* nameOf(Right right) {
    switch (right) {
        case Right::kWrite: return "write";
        case Right::kPurge: return "purge";
        case Right::kPolicy: return "policy";
        case Right::kQuota: return "quota";
    }
    return "unknown";
}

Error Limits::refusal(std::string_view why) const { return {Code::Denied, "the key '" + key + "' " + std::string(why)}; }

Result<> Limits::need(Right right) const {
    if (has(right)) return Ok{};
    Error lacking = refusal(std::string("lacks the right '") + nameOf(right) + "'");
    if (!has(Right::kWrite)) lacking.code = Code::ReadOnly;
    return lacking;
}

Result<> Limits::needAllVolumes() const {
    if (!confined()) return Ok{};
    return refusal("is confined to one volume, and this needs a key for all volumes");
}

// The volume is a part of it, so that a name that is used again inherits nothing from another volume.
ClientId Limits::idOf(ClientId chosen) const {
    const u64 numbers[] = {volume.value, chosen.value};
    const auto hash = Hmac(std::span(reinterpret_cast<const u8*>(key.data()), key.size()))
                          .mac({reinterpret_cast<const char*>(numbers), sizeof numbers});
    u64 id = 0;
    std::memcpy(&id, hash.data(), sizeof id);
    return {std::max<u64>(id, 1)};
}

u64 Limits::print() const {
    if (!any()) return 0;
    const ClientId with_rights = idOf({rights});
    return squash ? idOf({with_rights.value ^ (u64{squash->uid} << 32 | squash->gid)}).value : with_rights.value;
}

} // namespace skua::net
