#include "s3/protocol/conditions.h"

#include <algorithm>
#include "s3/protocol/text.h"

namespace skua::s3 {

bool hasEtag(std::string_view list, std::string_view etag, bool weak_too) {
    return std::ranges::any_of(splitAt(list, ','), [&](std::string_view one) {
        one = withoutBlanks(one);
        if (weak_too && one.starts_with("W/")) one.remove_prefix(2);
        return one == "*" || one == etag || one == etag.substr(1, etag.size() - 2);
    });
}

// A condition about the ETag takes the place of its counterpart about the time.
Verdict judge(const Pairs& headers, const std::string& prefix, const Validators& object) {
    const auto same = headers.find(prefix + "if-match"), other = headers.find(prefix + "if-none-match");
    const auto until = fromHttpDate(headers.get(prefix + "if-unmodified-since"));
    const auto since = fromHttpDate(headers.get(prefix + "if-modified-since"));
    if (same ? !hasEtag(*same, object.etag) : until && object.modified > *until) return Verdict::kFailed;
    if (other ? hasEtag(*other, object.etag, true) : since && object.modified <= *since) return Verdict::kNotModified;
    return Verdict::kRead;
}

Fault conditionFailed() { return {Why::PreconditionFailed, "At least one of the pre-conditions you specified did not hold."}; }

Outcome<std::optional<Range>> rangeOf(const Pairs& headers, u64 size, const Validators& object) {
    const std::optional<Range> whole;
    const std::string header = headers.get("range");
    const auto only_if = headers.find("if-range");
    if (!header.starts_with("bytes=") || (only_if && *only_if != object.etag && fromHttpDate(*only_if) != object.modified))
        return whole;
    const auto ends = splitAt(std::string_view(header).substr(6), '-');
    if (ends.size() != 2) return whole;
    const auto first = fromDigits(ends[0]), last = ends[1].empty() ? ~u64{0} : fromDigits(ends[1]);
    const bool suffix = ends[0].empty() && !ends[1].empty();
    if (!last || (!suffix && (!first || *first > *last))) return whole;
    const u64 offset = suffix ? size - std::min(size, *last) : *first;
    if (offset >= size)
        return Fault(Why::InvalidRange, "The range begins after the object's " + std::to_string(size) + " bytes.");
    return std::optional(Range{offset, (suffix ? size - 1 : std::min(*last, size - 1)) - offset + 1});
}

} // namespace skua::s3
