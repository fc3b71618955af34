// Acts: the requests that get an audit line (docs/operating/security.md, "Audit"). Each role's main.cc lists its own.
#pragma once

#include <string>
#include <variant>
#include "core/wire/print.h"

namespace skua::raft {

struct Act {
    std::string text;     // the request with its fields; empty: it is no act
    bool routine = false; // one of many that follow from a single act, so they are logged at a limited rate
};

// The request as an act, if it has one of these types.
template <class... Requests>
Act actIfOneOf(std::string_view request) {
    constexpr std::size_t kLongest = 600;
    if (request.empty() || ((static_cast<u8>(request[0]) != Requests::kTag) && ...)) return {};
    std::variant<Requests...> decoded;
    if (!wire::decode(request, decoded)) return {};
    std::string text = wire::toString(decoded);
    if (text.size() > kLongest) text.replace(kLongest, text.npos, "...");
    return {std::move(text)};
}

template <class Variant>
struct NamesOf;
template <class... Requests>
struct NamesOf<std::variant<Requests...>> {
    static std::string_view nameOf(u8 tag) {
        std::string_view name = "unknown";
        (void)((Requests::kTag == tag && (name = Requests::kName, true)) || ...);
        return name;
    }
};

} // namespace skua::raft
