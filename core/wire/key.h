// Ordered keys: the order of the bytes is the order of the fields.
//
//   integers, enums, strong ids   big-endian, fixed width (unsigned only)
//   a widened id (WIDENED_ID)     as it was; from the old type's largest value on that value, then the whole id
//   std::string                   its bytes; inside a key they end with NUL (so hold none), at the
//                                 end of a key they end with the key
//   Newest                        a number's complement: the larger come first
//
// decodeKey() is exact: true only if all bytes are used. Thread-safety: free functions.
#pragma once

#include <bit>
#include <cstring>
#include <string>
#include <string_view>
#include "core/base/fields.h"
#include "core/base/types.h"
#include "core/wire/codec.h"

namespace skua::wire {

template <class T>
std::size_t keySize(const T& v, bool last = true) {
    if constexpr (Scalar<T>) return sizeof v;
    else if constexpr (WidenedId<T>) return usualSize<T>() + extraOf(v);
    else if constexpr (StrongId<T>) return sizeof v.value;
    else if constexpr (std::is_same_v<T, std::string>) return v.size() + (last ? 0 : 1);
    else {
        static_assert(!GrowsInside<T>, "a key never grows: make another table");
        constexpr std::size_t n = PartsOf<T>::kCount;
        return v.fields([&](const auto&... f) {
            std::size_t i = 0, size = 0;
            ((size += keySize(f, last && ++i == n)), ...);
            return size;
        });
    }
}

// Writes v's key at p, which has room for it; returns the position after it.
template <class T>
char* writeKey(char* p, const T& v, bool last = true) {
    if constexpr (Scalar<T>) {
        static_assert(std::is_enum_v<T> || std::is_unsigned_v<T>);
        u64 big = static_cast<u64>(v);
        if constexpr (sizeof v > 1) big = std::byteswap(big) >> 8 * (8 - sizeof v);
        std::memcpy(p, &big, sizeof v);
        return p + sizeof v;
    } else if constexpr (WidenedId<T>) {
        using Narrow = typename T::narrow;
        if (!v.wide()) [[likely]]
            return writeKey(p, static_cast<Narrow>(v.value));
        return writeKey(writeKey(p, static_cast<Narrow>(-1)), v.value);
    } else if constexpr (StrongId<T>) return writeKey(p, v.value, last);
    else if constexpr (std::is_same_v<T, std::string>) {
        std::memcpy(p, v.data(), v.size());
        p += v.size();
        if (!last) *p++ = '\0';
        return p;
    } else {
        constexpr std::size_t n = PartsOf<T>::kCount;
        v.fields([&](const auto&... f) {
            std::size_t i = 0;
            ((p = writeKey(p, f, last && ++i == n)), ...);
        });
        return p;
    }
}

template <class T>
void putKey(std::string& out, const T& v, bool last = true) {
    writeKey(extend(out, keySize(v, last)), v, last);
}

template <class T>
const char* getKey(const char* p, const char* end, T& v, bool last = true) {
    if constexpr (Scalar<T>) {
        if (static_cast<std::size_t>(end - p) < sizeof v) return nullptr;
        u64 x = 0;
        for (std::size_t i = 0; i < sizeof v; i++) x = x << 8 | static_cast<u8>(p[i]);
        v = static_cast<T>(x);
        return p + sizeof v;
    } else if constexpr (WidenedId<T>) {
        typename T::narrow narrow;
        p = getKey(p, end, narrow);
        v.value = narrow;
        if (!p || !v.wide()) [[likely]]
            return p;
        p = getKey(p, end, v.value);
        return p && v.wide() ? p : nullptr;
    } else if constexpr (StrongId<T>) return getKey(p, end, v.value, last);
    else if constexpr (std::is_same_v<T, std::string>) {
        if (last) {
            v.assign(p, end);
            return end;
        }
        const char* nul = static_cast<const char*>(std::memchr(p, 0, static_cast<std::size_t>(end - p)));
        if (!nul) return nullptr;
        v.assign(p, nul);
        return nul + 1;
    } else {
        constexpr std::size_t n = PartsOf<T>::kCount;
        v.fields([&](auto&... f) {
            std::size_t i = 0;
            (void)((p = getKey(p, end, f, last && ++i == n)) && ...);
        });
        return p;
    }
}

// A number whose larger values come first in key order (~wall: the newest first).
struct Newest {
    using strong_id = void;
    u64 value{}; // as stored: the complement
    static constexpr Newest of(u64 v) { return {~v}; }
    static constexpr Newest of(Wall w) { return {~w.value}; }
    constexpr Wall wall() const { return {~value}; }
    friend constexpr auto operator<=>(const Newest&, const Newest&) = default;
};

template <class T>
[[nodiscard]] bool decodeKey(std::string_view in, T& v) {
    return getKey(in.data(), in.data() + in.size(), v) == in.data() + in.size();
}

// The first key after all that begin with `prefix`; empty if there is none.
inline std::string afterPrefix(std::string prefix) {
    while (!prefix.empty() && static_cast<u8>(prefix.back()) == 0xff) prefix.pop_back();
    if (!prefix.empty()) prefix.back()++;
    return prefix;
}

} // namespace skua::wire
