// AnyRequest: well-formed requests of every kind, put together at random from known ids, names and times. They are what a
// modified client could send, and most of their fields are plausible, so that they get past the checks of their shape.
#pragma once

#include "cdc/messages.h"
#include "core/base/random.h"
#include "core/base/version.h"
#include "core/data/generation.h"
#include "shard/messages.h"

namespace skua::test {

class AnyRequest {
public:
    // It uses only the requests and the fields that `level` has.
    explicit AnyRequest(u64 seed, u32 level = kLevel) : random_(seed), level_(level) {}

    std::vector<InodeId> inodes;
    std::vector<ContentId> contents;
    std::vector<ReservationId> reservations;
    std::vector<BlockId> blocks;
    std::vector<std::string> names;
    std::vector<Wall> times;
    std::vector<u64> numbers; // such as tokens of sessions

    template <class Request>
    Request draw() {
        Request request;
        fill(request);
        return request;
    }
    Random& random() { return random_; }

private:
    template <class T>
    T oneOf(const std::vector<T>& known) {
        return known.empty() ? T{} : known[random_.below(known.size())];
    }
    template <class T>
    bool has() const {
        if constexpr (requires { T::kSince; }) return T::kSince <= level_;
        else return true;
    }
    template <class T>
    std::size_t fieldsOf() const {
        if constexpr (requires { T::kGrown; })
            for (std::size_t at = 0; at < std::size(T::kGrown); at += 2)
                if (T::kGrown[at] > level_) return T::kGrown[at + 1];
        return ~std::size_t{0};
    }
    template <class T, std::size_t... I>
    void choose(T& variant, std::index_sequence<I...> /*alternatives*/) {
        u64 n = random_.below((u64{has<std::variant_alternative_t<I, T>>()} + ...));
        (void)((has<std::variant_alternative_t<I, T>>() && n-- == 0 && (fill(variant.template emplace<I>()), true)) || ...);
    }
    template <class T>
    void fillScalar(T& v) {
        if constexpr (std::is_same_v<T, bool>) v = random_.oneIn(3);
        else if constexpr (std::is_enum_v<T>) v = static_cast<T>(random_.below(3));
        else if (random_.oneIn(2)) return; // it keeps its default
        else if constexpr (std::is_same_v<T, u64>) v = random_.oneIn(2) ? oneOf(numbers) : random_.below(3);
        else v = static_cast<T>(random_.oneIn(8) ? 04755 : 1 + random_.below(100));
    }
    template <class T>
    void fill(T& v) {
        if constexpr (std::is_same_v<T, InodeId>) v = random_.oneIn(5) ? InodeId{} : oneOf(inodes);
        else if constexpr (std::is_same_v<T, ContentId>) v = oneOf(contents);
        else if constexpr (std::is_same_v<T, ReservationId>) v = oneOf(reservations);
        else if constexpr (std::is_same_v<T, BlockId>) v = oneOf(blocks);
        else if constexpr (std::is_same_v<T, Wall>) v = oneOf(times);
        else if constexpr (std::is_same_v<T, Generation>) v = kFirstGeneration;
        else if constexpr (std::is_same_v<T, std::string>) v = oneOf(names);
        else if constexpr (Among<T, Bytes, Age, Policy> || wire::ByteArray<T>) return;
        else if constexpr (wire::Scalar<T> || std::is_same_v<T, bool>) fillScalar(v);
        else if constexpr (StrongId<T>) v.value = static_cast<decltype(v.value)>(random_.below(4));
        else fillParts(v);
    }
    template <class T>
    void fillParts(T& v) {
        if constexpr (wire::Vector<T>) {
            v.resize(random_.below(3));
            for (auto& element : v) fill(element);
        } else if constexpr (wire::Optional<T>) {
            if (random_.oneIn(2)) fill(v.emplace());
        } else if constexpr (wire::Variant<T>) {
            choose(v, std::make_index_sequence<std::variant_size_v<T>>{});
        } else {
            v.fields([&, left = fieldsOf<T>()](auto&... field) mutable { (void)((left-- > 0 && (fill(field), true)) && ...); });
        }
    }

    Random random_;
    u32 level_;
};

} // namespace skua::test
