// The wire codec: turns any struct that lists its FIELDS into bytes and back.
//
//   integers, enums, strong ids   little-endian, fixed width
//   bool                          one byte, 0 or 1
//   std::array<u8, N>             N raw bytes
//   std::string                   u16 length, then the bytes     (names, targets, details)
//   Bytes                         u32 length, then the bytes     (inline contents; at most kMaxBytes)
//   std::vector<T>                u32 count, then the elements   (at most kMaxElements)
//   std::optional<T>              u8 0 or 1, then the value
//   a struct with FIELDS          its fields, in the order listed
//   std::variant of messages      u8 tag (each alternative's kTag), then the alternative
//
// So release 2 wrote everything, and so we do whatever it can express. What came later has forms of its own, which may occur
// only where the group's or the connection's level allows it (level.h says what a value needs):
//
//   a widened id (WIDENED_ID)     as it was; from the old type's largest value on that value, then the whole id
//   fields that came later        behind everything else of the row, message, element or optional that they are in, in the order
//     (GROWN)                     of their levels; also those of its members and of a variant's alternative. Trailing ones that
//                                 have their defaults are left out, so mostly there is nothing
//   std::vector<T>                if an element has any: u32 count with its top bit set, then u32 length and bytes of each
//   std::optional<T>              if the value has any: u8 2, u32 length, bytes
//
// A value has one encoding, and decode() takes no other.
//
// encode() sizes first, then writes without bounds checks; a string over its limit is a broken promise
// (CHECK): whoever fills a message checks sizes before. decode() never reads past its input and
// returns false on a short, long or malformed one; a hostile count buys no memory. decodeRow() lets a
// row end early at the boundary of a top-level field: the rest keep their defaults (rows only grow).
// Thread-safety: free functions on their arguments only.
#pragma once

#include <algorithm>
#include <bit>
#include <cstring>
#include <string_view>
#include "core/base/check.h"
#include "core/wire/shape.h"

namespace skua::wire {

static_assert(std::endian::native == std::endian::little, "the wire format is the host's layout");

inline constexpr std::size_t kMaxString = 65'535, kMaxBytes = 8u << 20, kMaxElements = 1u << 20;
inline constexpr u32 kSizedElements = 1u << 31; // in a vector's count: each has its length before it
inline constexpr u8 kSizedValue = 2;            // of an optional: it has its length before it

// --- size -----------------------------------------------------------------------------------------

template <class T>
constexpr std::size_t wholeSizeOf(const T& v);

// Bytes beyond usualSize<T>() that the wide ids in v take.
template <class T>
constexpr std::size_t extraOf(const T& v) {
    if constexpr (WidenedId<T>) return v.wide() ? sizeof v.value : 0;
    else if constexpr (holdsWidened<T>()) return v.fields([](const auto&... f) { return (std::size_t{0} + ... + extraOf(f)); });
    else return 0;
}

// Without the fields that came later: those stand behind the whole of which v is a part.
template <class T>
constexpr std::size_t sizeOf(const T& v) {
    if constexpr (usualSize<T>() != 0) return usualSize<T>() + extraOf(v);
    else if constexpr (std::is_same_v<T, std::string>) return 2 + v.size();
    else if constexpr (std::is_same_v<T, Bytes>) return 4 + v.value.size();
    else if constexpr (Vector<T>) {
        using E = typename T::value_type;
        std::size_t n = 4;
        if constexpr (usualSize<E>() != 0 && !holdsWidened<E>()) return n + v.size() * usualSize<E>();
        else {
            if constexpr (GrowsInside<E>)
                if (std::any_of(v.begin(), v.end(), [](const E& e) { return lateFields(e) != 0; })) {
                    for (const auto& e : v) n += 4 + wholeSizeOf(e);
                    return n;
                }
            for (const auto& e : v) n += sizeOf(e);
            return n;
        }
    } else if constexpr (Optional<T>) {
        if (!v) return 1;
        if constexpr (GrowsInside<typename T::value_type>)
            if (lateFields(*v) != 0) return 1 + 4 + wholeSizeOf(*v);
        return 1 + sizeOf(*v);
    } else if constexpr (Variant<T>) return 1 + std::visit([](const auto& m) { return sizeOf(m); }, v);
    else {
        std::size_t n = 0;
        eachFirstField(v, [&n](const auto& f) { n += sizeOf(f); });
        return n;
    }
}

// Of a row, a message, or anything else that does not continue.
template <class T>
constexpr std::size_t wholeSizeOf(const T& v) {
    std::size_t n = sizeOf(v);
    if constexpr (GrowsInside<T>) {
        std::size_t left = lateFields(v);
        eachLateField(v, [&](const auto& f, const auto&, u32) { n += left == 0 ? 0 : (left--, sizeOf(f)); });
    }
    return n;
}

// --- encode: writes v at p, which has room for it; returns the position after it -------------------

template <class T>
inline u8* put(u8* p, const T& v);
template <class T>
inline u8* putWhole(u8* p, const T& v);

template <class T>
inline u8* putSized(u8* p, const T& v) {
    u8* const after = putWhole(p + 4, v);
    const u32 size = static_cast<u32>(after - p - 4);
    std::memcpy(p, &size, sizeof size);
    return after;
}

// Of a value that takes its usual size: no id in it is wide.
template <class T>
inline u8* putUsual(u8* p, const T& v) {
    if constexpr (Scalar<T>) std::memcpy(p, &v, sizeof v);
    else if constexpr (WidenedId<T>) putUsual(p, static_cast<typename T::narrow>(v.value));
    else if constexpr (StrongId<T>) putUsual(p, v.value);
    else if constexpr (ByteArray<T>) std::memcpy(p, v.data(), v.size());
    else v.fields([p](const auto&... f) mutable { ((p = putUsual(p, f)), ...); });
    return p + usualSize<T>();
}
template <class T>
[[gnu::noinline, gnu::cold]] u8* putWide(u8* p, const T& v) {
    if constexpr (WidenedId<T>) return putUsual(putUsual(p, static_cast<typename T::narrow>(-1)), v.value);
    else v.fields([&p](const auto&... f) { ((p = put(p, f)), ...); });
    return p;
}

template <class T>
inline u8* put(u8* p, const T& v) {
    if constexpr (usualSize<T>() != 0) {
        if constexpr (holdsWidened<T>())
            if (extraOf(v) != 0) [[unlikely]]
                return putWide(p, v);
        return putUsual(p, v);
    } else if constexpr (std::is_same_v<T, std::string>) {
        CHECK(v.size() <= kMaxString);
        p = put(p, static_cast<u16>(v.size()));
        std::memcpy(p, v.data(), v.size());
        return p + v.size();
    } else if constexpr (std::is_same_v<T, Bytes>) {
        CHECK(v.value.size() <= kMaxBytes);
        p = put(p, static_cast<u32>(v.value.size()));
        std::memcpy(p, v.value.data(), v.value.size());
        return p + v.value.size();
    } else if constexpr (Vector<T>) {
        using E = typename T::value_type;
        CHECK(v.size() <= kMaxElements);
        const u32 count = static_cast<u32>(v.size());
        if constexpr (GrowsInside<E>)
            if (std::any_of(v.begin(), v.end(), [](const E& e) { return lateFields(e) != 0; })) {
                p = put(p, count | kSizedElements);
                for (const auto& e : v) p = putSized(p, e);
                return p;
            }
        p = put(p, count);
        if constexpr (usualSize<E>() != 0) {
            std::size_t extra = 0;
            u8* at = p;
            for (const E& e : v) at = putUsual(at, e), extra |= extraOf(e);
            if (extra == 0) [[likely]]
                return at;
        }
        for (const auto& e : v) p = put(p, e);
        return p;
    } else if constexpr (Optional<T>) {
        if constexpr (GrowsInside<typename T::value_type>)
            if (v && lateFields(*v) != 0) return putSized(put(p, kSizedValue), *v);
        *p++ = v.has_value();
        return v ? put(p, *v) : p;
    } else if constexpr (Variant<T>) {
        return std::visit(
            [p](const auto& m) {
                *p = std::remove_cvref_t<decltype(m)>::kTag;
                return put(p + 1, m);
            },
            v);
    } else {
        eachFirstField(v, [&p](const auto& f) { p = put(p, f); });
        return p;
    }
}

template <class T>
inline u8* putWhole(u8* p, const T& v) {
    p = put(p, v);
    if constexpr (GrowsInside<T>) {
        std::size_t left = lateFields(v);
        eachLateField(v, [&](const auto& f, const auto&, u32) { p = left == 0 ? p : (left--, put(p, f)); });
    }
    return p;
}

// Makes room for `size` bytes at the end of `out`, to be filled in at once: no zeros are written first. Returns where.
// (libstdc++ 12 forgets the capacity that it has where resize_and_overwrite grows: so reserve.)
inline char* extend(std::string& out, std::size_t size) {
    const std::size_t at = out.size();
    if (at + size > out.capacity()) out.reserve(std::max(at + size, 2 * out.capacity()));
    out.resize_and_overwrite(at + size, [](char*, std::size_t n) { return n; });
    return out.data() + at;
}

// Appends v's bytes to `out`.
template <class T>
void encode(const T& v, std::string& out) {
    putWhole(reinterpret_cast<u8*>(extend(out, wholeSizeOf(v))), v);
}
template <class T>
std::string encode(const T& v) {
    std::string out;
    encode(v, out);
    return out;
}

// --- decode: reads v from [p, end); returns the position after it, or nullptr -----------------------

template <class T>
inline const u8* get(const u8* p, const u8* end, T& v);

template <class... M>
const u8* getVariant(const u8* p, const u8* end, u8 tag, std::variant<M...>& v) {
    const u8* after = nullptr;
    (void)((M::kTag == tag && (after = get(p, end, v.template emplace<M>()), true)) || ...);
    return after;
}

// Reads a value of its usual size, after the caller found so many bytes there. False: some of them are no such value, or say
// that an id is wide: getUnusual() knows.
template <class T>
inline bool getUsual(const u8* p, T& v) {
    if constexpr (std::is_same_v<T, bool>) {
        v = *p & 1;
        return *p <= 1;
    } else if constexpr (WidenedId<T>) {
        typename T::narrow narrow;
        std::memcpy(&narrow, p, sizeof narrow);
        v.value = narrow;
        return !v.wide();
    } else if constexpr (Scalar<T>) std::memcpy(&v, p, sizeof v);
    else if constexpr (StrongId<T>) std::memcpy(&v.value, p, sizeof v.value);
    else if constexpr (ByteArray<T>) std::memcpy(v.data(), p, v.size());
    else {
        bool good = true;
        v.fields([&good, p](auto&... f) mutable {
            ((good &= getUsual(p, f), p += usualSize<std::remove_cvref_t<decltype(f)>>()), ...);
        });
        return good;
    }
    return true;
}
template <class T>
[[gnu::noinline, gnu::cold]] const u8* getUnusual(const u8* p, const u8* end, T& v) {
    if constexpr (WidenedId<T>) {
        p = get(p + sizeof(typename T::narrow), end, v.value);
        return p && v.wide() ? p : nullptr;
    } else if constexpr (Fielded<T>) {
        v.fields([&p, end](auto&... f) { (void)((p = get(p, end, f)) && ...); });
        return p;
    } else return nullptr;
}

// [p, end) is the whole of v, in the one way in which it is encoded; `end`, or nullptr.
template <class T>
inline const u8* getWhole(const u8* p, const u8* end, T& v) {
    const u8* const begin = p;
    p = get(p, end, v);
    if constexpr (GrowsInside<T>) {
        if (!p) return nullptr;
        eachLateField(v, [&](auto& f, const auto& fresh, u32) {
            if (p == end) f = fresh;
            else if (p) p = get(p, end, f);
        });
        if (p == end && wholeSizeOf(v) != static_cast<std::size_t>(end - begin)) return nullptr; // defaults, written out
    }
    return p == end ? p : nullptr;
}

// As putSized() wrote it, which is only done for fields that came later.
template <class T>
inline const u8* getSized(const u8* p, const u8* end, T& v) {
    u32 size;
    if (!(p = get(p, end, size)) || static_cast<std::size_t>(end - p) < size) return nullptr;
    return getWhole(p, p + size, v);
}

template <class T>
inline const u8* get(const u8* p, const u8* end, T& v) {
    const std::size_t left = static_cast<std::size_t>(end - p);
    if constexpr (usualSize<T>() != 0) {
        if (left < usualSize<T>()) return nullptr;
        if (getUsual(p, v)) [[likely]]
            return p + usualSize<T>();
        return getUnusual(p, end, v);
    } else if constexpr (std::is_same_v<T, std::string>) {
        u16 n;
        if (!(p = get(p, end, n)) || static_cast<std::size_t>(end - p) < n) return nullptr;
        v.assign(reinterpret_cast<const char*>(p), n);
        return p + n;
    } else if constexpr (std::is_same_v<T, Bytes>) {
        u32 n;
        if (!(p = get(p, end, n)) || n > kMaxBytes || static_cast<std::size_t>(end - p) < n) return nullptr;
        v.value.assign(reinterpret_cast<const char*>(p), n);
        return p + n;
    } else if constexpr (Vector<T>) {
        using E = typename T::value_type;
        u32 n;
        if (!(p = get(p, end, n))) return nullptr;
        const bool sized = GrowsInside<E> && n & kSizedElements;
        if (sized) n ^= kSizedElements;
        if (n > kMaxElements) return nullptr;
        const std::size_t least = sized ? 4 : usualSize<E>() != 0 ? usualSize<E>() : 1;
        if (static_cast<std::size_t>(end - p) / least < n) return nullptr; // a hostile count buys no memory
        v.clear();
        if constexpr (usualSize<E>() != 0 && !std::is_same_v<E, bool>) { // so many bytes are here
            v.resize(n);
            bool good = true;
            const u8* at = p;
            for (E& e : v) good &= getUsual(at, e), at += usualSize<E>();
            if (good) [[likely]]
                return at;
            v.clear();
        }
        v.reserve(n < 1024 ? n : 1024);
        if constexpr (GrowsInside<E>)
            if (sized) {
                bool late = false;
                for (u32 i = 0; i < n && p; i++) {
                    p = getSized(p, end, v.emplace_back());
                    late |= lateFields(v.back()) != 0;
                }
                return late ? p : nullptr;
            }
        for (u32 i = 0; i < n && p; i++) p = get(p, end, v.emplace_back());
        return p;
    } else if constexpr (Optional<T>) {
        if (left < 1) return nullptr;
        const u8 form = *p++;
        if constexpr (GrowsInside<typename T::value_type>)
            if (form == kSizedValue) {
                p = getSized(p, end, v.emplace());
                return lateFields(*v) != 0 ? p : nullptr;
            }
        v.reset();
        if (form == 0) return p;
        return form == 1 ? get(p, end, v.emplace()) : nullptr;
    } else if constexpr (Variant<T>) {
        return left < 1 ? nullptr : getVariant(p + 1, end, *p, v);
    } else {
        eachFirstField(v, [&p, end](auto& f) { p = p ? get(p, end, f) : nullptr; });
        return p;
    }
}

// All of `in` is one T. On false, v holds a part.
template <class T>
[[nodiscard]] bool decode(std::string_view in, T& v) {
    const u8* p = reinterpret_cast<const u8*>(in.data() ? in.data() : "");
    return getWhole(p, p + in.size(), v) != nullptr;
}

// A row that an older build wrote may end before the fields that came later.
template <Fielded T>
[[nodiscard]] bool decodeRow(std::string_view in, T& v) {
    const u8* p = reinterpret_cast<const u8*>(in.data());
    const u8* const end = p + in.size();
    eachFirstField(v, [&p, end](auto& f) { p = p && p != end ? get(p, end, f) : p; });
    if constexpr (GrowsInside<T>) eachLateField(v, [&](auto& f, const auto&, u32) { p = p && p != end ? get(p, end, f) : p; });
    return p == end;
}

} // namespace skua::wire
