#include "s3/protocol/description.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <set>
#include "core/data/generation.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr std::string_view kUserPrefix = "x-amz-meta-";
constexpr std::size_t kLongestTagKey = 128, kLongestTagValue = 256;

bool isDescribing(std::string_view name) {
    if (!name.starts_with(kUserPrefix)) return isContentHeader(name);
    return name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~") == name.npos;
}

bool hasControls(std::string_view text) {
    return std::ranges::any_of(text, [](char c) { return static_cast<u8>(c) < 0x20 && c != '\t'; });
}

// aws-chunked describes the request, and not the object.
std::string withoutChunking(std::string_view encodings) {
    std::vector<std::string_view> kept = splitAt(encodings, ',');
    std::erase_if(kept, [](std::string_view one) { return withoutBlanks(one) == "aws-chunked"; });
    return std::string(withoutBlanks(fmt::to_string(fmt::join(kept, ","))));
}

Outcome<> checkTags(const Pairs& tags) {
    if (tags.size() > kMostTags) return Fault(Why::InvalidTag, "An object has at most 10 tags.");
    const auto fits = [](std::string_view text, std::size_t most) {
        const auto characters = std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; });
        return isUtf8(text) && !hasControls(text) && static_cast<std::size_t>(characters) <= most;
    };
    std::set<std::string_view> keys;
    for (const auto& [key, value] : tags) {
        if (key.empty() || !fits(key, kLongestTagKey) || !fits(value, kLongestTagValue))
            return Fault(Why::InvalidTag, "A tag's key has 1 to 128 characters, and its value at most 256.");
        if (!keys.insert(key).second) return Fault(Why::InvalidTag, "Two tags have the same key.");
    }
    return Ok{};
}

} // namespace

bool isContentHeader(std::string_view name) {
    static const std::set<std::string_view> names{"cache-control",    "content-disposition", "content-encoding",
                                                  "content-language", "content-type",        "expires"};
    return names.contains(name);
}

Outcome<Description> Description::of(const Pairs& request_headers) {
    std::map<std::string, std::string> joined;
    for (const auto& [name, value] : request_headers) {
        if (!name.starts_with(kUserPrefix) && !isContentHeader(name)) continue;
        if (!isDescribing(name) || hasControls(value))
            return Fault(Why::InvalidArgument, "The metadata has a character that a header cannot have.");
        if (const auto [at, first] = joined.emplace(name, value); !first) at->second += "," + value;
    }
    Description description;
    for (auto& [name, value] : joined) {
        if (name == "content-encoding") value = withoutChunking(value);
        if (!value.empty() || name.starts_with(kUserPrefix)) description.headers.emplace_back(name, value);
    }
    const auto tags = parseQuery(request_headers.get("x-amz-tagging"));
    if (!tags) return Fault(Why::InvalidArgument, "The header x-amz-tagging must be encoded like the query of a URL.");
    description.tags = *tags;
    TRY_OK(description.check());
    return description;
}

Outcome<> Description::check() const {
    TRY_OK(checkTags(tags));
    std::size_t of_user = 0;
    for (const auto& [name, value] : headers)
        if (name.starts_with(kUserPrefix)) of_user += name.size() - kUserPrefix.size() + value.size();
    if (of_user <= kMostUserMetadata && headersValue().size() + tagsValue().size() <= kMostDescribed) return Ok{};
    return Fault(Why::MetadataTooLarge,
                 "An object has at most 2 KiB of user metadata, and 3,900 bytes with its other headers and its tags.");
}

Description Description::stored(std::string_view headers_value, std::string_view tags_value) {
    Description description;
    for (const std::string_view line : splitAt(headers_value, '\n'))
        if (const std::size_t colon = line.find(':');
            colon != line.npos && isDescribing(line.substr(0, colon)) && !hasControls(line))
            description.headers.emplace_back(line.substr(0, colon), withoutBlanks(line.substr(colon + 1)));
    if (const auto tags = parseQuery(tags_value); tags && checkTags(*tags)) description.tags = *tags;
    return description;
}

std::string Description::headersValue() const {
    std::string text;
    for (const auto& [name, value] : headers) text += name + ": " + value + "\n";
    return text;
}

Outcome<Pairs> tagsOf(const Element& tagging) {
    const Element* const set = tagging.child("TagSet");
    if (!set) return malformedXml("it has no TagSet");
    Pairs tags;
    for (const Element& tag : set->children) {
        const Element *const key = tag.child("Key"), *const value = tag.child("Value");
        if (tag.name != "Tag" || !key || !value) return malformedXml("each Tag needs a Key and a Value");
        tags.emplace_back(key->text, value->text);
    }
    return tags;
}

Seal Seal::ofMd5(std::string_view digest) { return {'"' + hexOf(digest) + '"'}; }

std::optional<Seal> Seal::parse(std::string_view text) {
    const auto words = splitAt(text, ' ');
    if (words[0].empty() || words[0].find_first_not_of("0123456789abcdef-") != text.npos) return std::nullopt;
    Seal seal{fmt::format("\"{}\"", words[0])};
    if (words.size() < 3) return seal;
    const auto halves = splitAt(words[2], '-');
    seal.checksum = Checksum::parse(words[1], halves[0]);
    if (seal.checksum && halves.size() > 1) seal.checksum->parts = fromDigits(halves[1]).value_or(1);
    return seal;
}

std::string Seal::text() const {
    const std::string bare = etag.substr(1, etag.size() - 2);
    return checksum ? fmt::format("{} {} {}", bare, checksum->header(), checksum->text()) : bare;
}

Seal Seal::stored(std::string_view value, ClusterId cluster, const Attributes& file) {
    std::string state = etagState(cluster, file.content, file.generation);
    if (const auto seal = value.starts_with(state) ? parse(value.substr(state.size())) : std::nullopt) return *seal;
    state.pop_back();
    return {'"' + hexOf(digestOf(Algorithm::kMd5, state)) + "-1\""};
}

std::string Seal::value(ClusterId cluster, ContentId content) const {
    return etagState(cluster, content, kFirstGeneration) + text();
}

} // namespace skua::s3
