// AnyRequest: well-formed requests of every kind, put together at random from known ids, names and times. They are what a
// modified client could send, and most of their fields are plausible, so that they get past the checks of their shape.
#pragma once

#include "cdc/messages.h"
#include "core/base/random.h"
#include "core/data/generation.h"
#include "shard/messages.h"

namespace skua::test {

class AnyRequest {
public:
    explicit AnyRequest(u64 seed) : random_(seed) {}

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
    template <class T, std::size_t... I>
    void choose(T& variant, std::index_sequence<I...> /*alternatives*/) {
        const u64 n = random_.below(sizeof...(I));
        (void)((n == I && (fill(variant.template emplace<I>()), true)) || ...);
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
            v.fields([&](auto&... field) { (fill(field), ...); });
        }
    }

    Random random_;
};

} // namespace skua::test
