// MESSAGE(tag, Name): what every request declares besides FIELDS. Tags are never reused.
#pragma once

#include <string_view>
#include <type_traits>
#include "core/base/fields.h"
#include "core/base/types.h"

#define MESSAGE(tag, name)                  \
    static constexpr ::skua::u8 kTag = tag; \
    static constexpr std::string_view kName = #name;

namespace skua {
template <class Message, class... Others>
concept Among = (std::is_same_v<Message, Others> || ...);

// The empty reply: it was done.
struct Done {
    FIELDS()
};
} // namespace skua
