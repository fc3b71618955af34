// What the codec knows of a type before it sees a value: its kind, its usual size, which of its fields came later, and proofs
// that a declaration is complete. Thread-safety: free functions on their arguments only.
#pragma once

#include <array>
#include <bit>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>
#include "core/base/fields.h"
#include "core/base/types.h"
#include "core/base/version.h"

namespace skua {

// A byte string that may be longer than a name: inline contents, xattr values, nested messages.
struct Bytes {
    std::string value;
    friend bool operator==(const Bytes&, const Bytes&) = default;
};

namespace wire {

template <class T>
concept Scalar = std::is_integral_v<T> || std::is_enum_v<T>;
template <class T>
inline constexpr bool kIsByteArray = false;
template <std::size_t N>
inline constexpr bool kIsByteArray<std::array<u8, N>> = true;
template <class T, template <class...> class Template>
inline constexpr bool kIsInstance = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool kIsInstance<Template<Arguments...>, Template> = true;

template <class T>
concept ByteArray = kIsByteArray<T>;
template <class T>
concept Vector = kIsInstance<T, std::vector>;
template <class T>
concept Optional = kIsInstance<T, std::optional>;
template <class T>
concept Variant = kIsInstance<T, std::variant>;
template <class T>
concept Grown = Fielded<T> && requires { T::kGrown; };

template <class... T>
struct Types {
    static constexpr std::size_t kCount = sizeof...(T);
};
template <class T>
constexpr auto partsOf() {
    if constexpr (Fielded<T>)
        return decltype(std::declval<T&>().fields([](auto&... f) { return Types<std::remove_cvref_t<decltype(f)>...>{}; })){};
    else if constexpr (Variant<T>)
        return []<class... M>(std::type_identity<std::variant<M...>>) { return Types<M...>{}; }(std::type_identity<T>{});
    else return Types<>{};
}
// The types of a struct's fields, or of a variant's alternatives. Other types have no parts.
template <class T>
using PartsOf = decltype(partsOf<T>());

// --- sizes ------------------------------------------------------------------------------------------

template <class T>
constexpr std::size_t usualSize();
template <class... F>
consteval std::size_t usualSizeOfAll(Types<F...>) {
    if constexpr ((true && ... && (usualSize<F>() != 0))) return (0 + ... + usualSize<F>());
    else return 0;
}
// Bytes that every value of T takes in which no widened id is wide, or 0 where it depends on more.
template <class T>
constexpr std::size_t usualSize() {
    if constexpr (Scalar<T>) return sizeof(T);
    else if constexpr (WidenedId<T>) return sizeof(typename T::narrow);
    else if constexpr (StrongId<T>) return sizeof(T::value);
    else if constexpr (ByteArray<T>) return sizeof(T);
    else if constexpr (Fielded<T> && !Grown<T>) return usualSizeOfAll(PartsOf<T>{});
    else return 0;
}

template <class T>
constexpr bool holdsWidened() {
    return WidenedId<T> || []<class... P>(Types<P...>) { return (false || ... || holdsWidened<P>()); }(PartsOf<T>{});
}

// --- proofs at compile time --------------------------------------------------------------------------

struct AnyType {
    template <class T>
    constexpr operator T() const {
        return T{};
    }
};
template <class T, class... A>
consteval std::size_t memberCount() {
    if constexpr (requires { T{A{}..., AnyType{}}; }) return memberCount<T, A..., AnyType>();
    else return sizeof...(A);
}
// FIELDS names every member.
template <class T>
concept Complete = memberCount<T>() == PartsOf<T>::kCount;

// GROWN names levels that there are, and fewer fields than there are; both rise.
template <Grown T>
consteval bool grewInOrder() {
    u32 level = kOldestLevel;
    std::size_t fields = 0;
    for (std::size_t i = 0; i + 1 < std::size(T::kGrown); i += 2) {
        if (T::kGrown[i] <= level || (i > 0 && T::kGrown[i + 1] <= fields)) return false;
        level = T::kGrown[i];
        fields = T::kGrown[i + 1];
    }
    return std::size(T::kGrown) % 2 == 0 && level <= kLevel && fields < PartsOf<T>::kCount;
}

template <class V>
struct Tags;
template <class... M>
struct Tags<std::variant<M...>> {
    static constexpr bool unique = [] {
        constexpr u8 t[] = {M::kTag...};
        for (std::size_t i = 0; i < sizeof...(M); i++)
            for (std::size_t j = 0; j < i; j++)
                if (t[i] == t[j]) return false;
        return true;
    }();
    static constexpr bool complete = (Complete<M> && ...) && (Complete<typename M::Reply> && ...);
};

// --- fields by their level -----------------------------------------------------------------------------

// From which level on a struct has its field `index`.
template <class T>
constexpr u32 levelOfField([[maybe_unused]] std::size_t index) {
    u32 level = kOldestLevel;
    if constexpr (Grown<T>)
        for (std::size_t i = 0; i < std::size(T::kGrown); i += 2)
            if (index >= T::kGrown[i + 1]) level = T::kGrown[i];
    return level;
}

// visit(field) for those that are as old as the struct.
template <class T, class V>
constexpr void eachFirstField(T& v, V&& visit) {
    if constexpr (!Grown<std::remove_const_t<T>>) v.fields([&](auto&... f) { (visit(f), ...); });
    else
        v.fields([&](auto&... f) {
            std::size_t i = 0;
            ((i++ < T::kGrown[1] ? visit(f) : void()), ...);
        });
}

// The levels with which fields came into T or into one of its members, a bit for each.
template <class T>
constexpr u64 grownLevels() {
    static_assert(kLevel < 64);
    u64 levels = []<class... P>(Types<P...>) { return (u64{0} | ... | grownLevels<P>()); }(PartsOf<T>{});
    if constexpr (Grown<T>) {
        static_assert(grewInOrder<T>(), "GROWN(level, n, ...): levels up to kLevel, and how many fields there were before");
        for (std::size_t i = 0; i < std::size(T::kGrown); i += 2) levels |= u64{1} << T::kGrown[i];
    }
    return levels;
}
template <class T>
inline constexpr u64 kGrownLevels = grownLevels<std::remove_const_t<T>>();
// It has fields that came later. Those in the elements of its vectors and optionals do not count, because they are encoded there.
template <class T>
concept GrowsInside = (kGrownLevels<T> != 0);
template <class T>
inline const T kDefault{};

// The walk below takes the levels as template arguments. With levels that are only known when it runs, it looks at every
// field once for each level, and every new level makes every row slower.
template <u64 Levels, class T, class V>
constexpr void eachFieldOfLevels(T& v, V& visit);

template <u32 Level, u32 Since, class F, class V>
constexpr void visitAtLevel(F& field, const std::remove_const_t<F>& fresh, V& visit) {
    constexpr u64 bit = u64{1} << Level;
    if constexpr (Since == Level) visit(field, fresh, Level);
    // A field that comes with this level brings along all that it has grown by until then.
    constexpr u64 inside = kGrownLevels<F> & (Since < Level ? bit : Since == Level ? 2 * bit - 1 : 0);
    if constexpr (inside != 0) eachFieldOfLevels<inside>(field, visit);
}

// visit(field, its default, its level) for those that came with one of `Levels`, the lowest level first.
template <u64 Levels, class T, class V>
constexpr void eachFieldOfLevels(T& v, V& visit) {
    using Plain = std::remove_const_t<T>;
    constexpr u32 level = std::countr_zero(Levels);
    constexpr u64 bit = u64{1} << level;
    if constexpr (Variant<Plain>) {
        std::visit(
            [&]<class M>(M& m) {
                if constexpr ((kGrownLevels<M> & Levels) != 0) eachFieldOfLevels<(kGrownLevels<M> & Levels)>(m, visit);
            },
            v);
    } else {
        v.fields([&](auto&... f) {
            kDefault<Plain>.fields([&](const auto&... d) {
                [&]<std::size_t... I>(std::index_sequence<I...>) {
                    (visitAtLevel<level, levelOfField<Plain>(I)>(f, d, visit), ...);
                }(std::make_index_sequence<sizeof...(d)>{});
            });
        });
        if constexpr (Levels != bit) eachFieldOfLevels<Levels - bit>(v, visit);
    }
}

// visit(field, its default, its level) for all that came later, in the order in which they are encoded.
template <class T, class V>
constexpr void eachLateField([[maybe_unused]] T& v, [[maybe_unused]] V&& visit) {
    if constexpr (GrowsInside<T>) eachFieldOfLevels<kGrownLevels<T>>(v, visit);
}

// How many of them are encoded: none behind the last that has not its default.
template <class T>
constexpr std::size_t lateFields(const T& v) {
    std::size_t seen = 0, last = 0;
    eachLateField(v, [&](const auto& field, const auto& fresh, u32) {
        seen++;
        if (!(field == fresh)) last = seen;
    });
    return last;
}

} // namespace wire
} // namespace skua
