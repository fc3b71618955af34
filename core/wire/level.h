// The least level (core/base/version.h) that a value's encoding needs. Whoever gives a field that came later another value than
// its default, or a widened id a wide one, asks first whether the group (of rows and log entries) or the connection (of
// messages) has that level. For types that never grew it is a constant.
#pragma once

#include <algorithm>
#include "core/base/fields.h"
#include "core/wire/codec.h"

namespace skua::wire {

// Is there a value of T that needs more than the oldest level?
template <class T>
constexpr bool mayNeedMore() {
    if constexpr (WidenedId<T> || Grown<T> || requires { T::kSince; }) return true;
    else if constexpr (Vector<T> || Optional<T>) return mayNeedMore<typename T::value_type>();
    else return []<class... P>(Types<P...>) { return (false || ... || mayNeedMore<P>()); }(PartsOf<T>{});
}

template <class T>
constexpr u32 levelOf(const T& v) {
    u32 level = kOldestLevel;
    if constexpr (!mayNeedMore<T>()) return level;
    else if constexpr (WidenedId<T>) return v.wide() ? T::kWidened : level;
    else if constexpr (Vector<T>) {
        for (const auto& e : v) level = std::max(level, levelOf(e));
    } else if constexpr (Optional<T>) {
        if (v) level = levelOf(*v);
    } else if constexpr (Variant<T>) {
        level = std::visit([](const auto& m) { return levelOf(m); }, v);
    } else {
        if constexpr (requires { T::kSince; }) level = T::kSince;
        v.fields([&](const auto&... f) { ((level = std::max(level, levelOf(f))), ...); });
        if constexpr (Grown<T>)
            eachLateField(v, [&](const auto& field, const auto& fresh, u32 since) {
                if (since > level && !(field == fresh)) level = since;
            });
    }
    return level;
}

// Clients of earlier releases work without the fields of this level, so replies to them leave those out.
constexpr bool hasOptionalFields(u32 level) { return level == 12; }

// Gives their defaults to the optional fields that a peer of that protocol does not know.
template <class T>
void dropOptionalFields([[maybe_unused]] T& v, [[maybe_unused]] u32 protocol) {
    if constexpr (!mayNeedMore<T>() || WidenedId<T>) return;
    else if constexpr (Vector<T>) {
        for (auto& e : v) dropOptionalFields(e, protocol);
    } else if constexpr (Optional<T>) {
        if (v) dropOptionalFields(*v, protocol);
    } else if constexpr (Variant<T>) {
        std::visit([protocol](auto& m) { dropOptionalFields(m, protocol); }, v);
    } else {
        v.fields([protocol](auto&... f) { (dropOptionalFields(f, protocol), ...); });
        if constexpr (Grown<T>)
            eachLateField(v, [protocol](auto& field, const auto& fresh, u32 since) {
                if (since > protocol && hasOptionalFields(since)) field = fresh;
            });
    }
}

// Of an encoded reply to the request of a service (its variant) with this tag.
template <class V>
struct RepliesOf;
template <class... M>
struct RepliesOf<std::variant<M...>> {
    // Drops the optional fields that a peer of that protocol does not know, and returns the level that the rest needs.
    static u32 fit(u8 tag, std::string& bytes, u32 protocol) {
        u32 level = kOldestLevel;
        const auto of = [&]<class Reply>(std::type_identity<Reply>) {
            Reply reply{};
            if constexpr (mayNeedMore<Reply>()) {
                if (!decode(bytes, reply) || (level = wire::levelOf(reply)) <= protocol) return;
                dropOptionalFields(reply, protocol);
                bytes = encode(reply);
                level = wire::levelOf(reply);
            }
        };
        (void)((M::kTag == tag && (of(std::type_identity<typename M::Reply>{}), true)) || ...);
        return level;
    }
};

} // namespace skua::wire
