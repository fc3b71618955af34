#include "s3/protocol/form.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr std::size_t kLongestBoundary = 70, kMostNesting = 1000;

Fault malformedForm(const std::string& why) { return {Why::MalformedPOSTRequest, "The form is not valid: " + why + "."}; }
Fault longForm() { return {Why::MaxPostPreDataLengthExceededError, "The fields of a form have at most 32 KiB."}; }
Fault badPolicy(const std::string& why) { return {Why::InvalidPolicyDocument, "The policy is not valid: " + why + "."}; }
Fault againstPolicy(const std::string& why) {
    return {Why::AccessDenied, "The form does not comply with its policy: " + why + "."};
}

// Of a header such as `form-data; name="a;b"`.
std::optional<std::string> parameterIn(std::string_view header, std::string_view name) {
    for (std::size_t at = header.find(';'), equals = 0; at != header.npos && (equals = header.find('=', at)) != header.npos;) {
        const bool quoted = header.substr(equals + 1).starts_with('"');
        const std::size_t from = equals + 1 + quoted, end = header.find(quoted ? '"' : ';', from);
        if (lowered(withoutBlanks(header.substr(at + 1, equals - at - 1))) == name)
            return std::string(header.substr(from, end - from));
        at = header.find(';', end);
    }
    return std::nullopt;
}

std::string_view dispositionIn(std::string_view head) {
    for (const std::string_view line : splitAt(head, '\r'))
        if (lowered(line).starts_with("\ncontent-disposition:")) return line;
    return {};
}

// 2030-01-02T03:04:05.678Z
std::optional<u64> fromIsoDate(std::string text) {
    if (text.size() < 20 || !text.ends_with('Z')) return std::nullopt;
    text.resize(19);
    std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
    return fromAmzDate(text + "Z");
}

struct PolicyCheck {
    Pairs fields;
    std::set<std::string> covered{"policy", "signature", "x-amz-signature", "awsaccesskeyid"};
    FileSizes sizes{};

    Outcome<> compare(const std::string& field, const nlohmann::json& value, bool as_prefix) {
        if (!value.is_string()) return badPolicy("the value of a condition must be a string");
        const std::string name = lowered(field), given = fields.get(name), wanted = value.get<std::string>();
        covered.insert(name);
        // A browser takes the last of several types.
        const auto values = name == "content-type" ? splitAt(given, ',') : std::vector<std::string_view>{given};
        const auto begins = [&](std::string_view one) {
            return (values.size() > 1 ? withoutBlanks(one) : one).starts_with(wanted);
        };
        if (as_prefix ? std::ranges::all_of(values, begins) : given == wanted) return Ok{};
        return againstPolicy("the field '" + name + "' has another value");
    }
    Outcome<> apply(const nlohmann::json& condition) {
        if (condition.is_object() && condition.size() == 1) return compare(condition.begin().key(), condition.front(), false);
        if (!condition.is_array() || condition.size() != 3 || !condition[0].is_string())
            return badPolicy("a condition is malformed");
        const std::string kind = lowered(condition[0].get<std::string>());
        if (kind == "content-length-range") {
            const auto number = [](const nlohmann::json& one) -> std::optional<u64> {
                if (one.is_number_unsigned()) return one.get<u64>();
                return one.is_string() ? fromDigits(one.get<std::string>()) : std::nullopt;
            };
            const auto least = number(condition[1]), most = number(condition[2]);
            if (!least || !most) return badPolicy("content-length-range needs two numbers");
            sizes = {std::max(sizes.least, *least), std::min(sizes.most, *most)};
            return Ok{};
        }
        const std::string field = condition[1].is_string() ? condition[1].get<std::string>() : "";
        if ((kind != "eq" && kind != "starts-with") || !field.starts_with('$')) return badPolicy("a condition is unknown");
        return compare(field.substr(1), condition[2], kind != "eq");
    }
};

} // namespace

Outcome<FormDecoder> FormDecoder::of(std::string_view content_type) {
    const std::string boundary = parameterIn(content_type, "boundary").value_or("");
    if (!lowered(content_type).starts_with("multipart/form-data") || boundary.empty() || boundary.size() > kLongestBoundary)
        return malformedForm("its Content-Type must be multipart/form-data, with a boundary");
    FormDecoder decoder;
    decoder.delimiter_ = "\r\n--" + boundary;
    return decoder;
}

Outcome<> FormDecoder::takeFields() {
    for (std::size_t part = 0; (part = input_.find(delimiter_, at_)) != input_.npos;) {
        part += delimiter_.size();
        if (input_.compare(part, 2, "--") == 0) return Fault(Why::InvalidArgument, "The form has no field named 'file'.");
        const std::size_t blank = input_.find("\r\n\r\n", part);
        if (blank > kMostFormBytes) break;
        const std::string_view disposition = dispositionIn(std::string_view(input_).substr(part, blank - part));
        const std::string name = lowered(parameterIn(disposition, "name").value_or(""));
        if (name.empty() || fields_.has(name)) return malformedForm("each field needs a name of its own");
        if (name == "file") {
            std::string key = fields_.get("key"), file_name = parameterIn(disposition, "filename").value_or("");
            file_name.erase(0, file_name.find_last_of("/\\") + 1);
            if (const std::size_t mark = key.find("${filename}"); mark != key.npos)
                fields_.set("key", key.replace(mark, 11, file_name));
            input_.erase(0, blank + 4);
            phase_ = Phase::kFile;
            return Ok{};
        }
        const std::size_t end = input_.find(delimiter_, blank + 4);
        if (end == input_.npos) break;
        fields_.emplace_back(name, input_.substr(blank + 4, end - blank - 4));
        at_ = end;
    }
    if (input_.size() > kMostFormBytes + 4) return longForm();
    return Ok{};
}

Outcome<> FormDecoder::take(std::string_view bytes) {
    input_ += bytes;
    if (phase_ == Phase::kFields) TRY_OK(takeFields());
    if (phase_ == Phase::kFile) {
        // The last bytes may be the beginning of the delimiter.
        const std::size_t end = input_.find(delimiter_);
        const std::size_t certain =
            std::min(end, input_.size() - (end == input_.npos ? std::min(input_.size(), delimiter_.size()) : 0));
        file_.append(input_, 0, certain);
        input_.erase(0, certain);
        if (end != input_.npos) phase_ = Phase::kEpilogue;
    }
    if (phase_ == Phase::kEpilogue && input_.size() > kMostFormBytes) return longForm();
    return Ok{};
}

Outcome<FileSizes> checkPolicy(const Pairs& fields, const std::string& bucket, u64 now) {
    const std::string text = fromBase64(fields.get("policy")).value_or("");
    if (static_cast<std::size_t>(std::ranges::count(text, '[') + std::ranges::count(text, '{')) > kMostNesting)
        return badPolicy("it has too many conditions");
    const auto policy = nlohmann::json::parse(text, nullptr, false);
    if (!policy.is_object() || !policy.contains("expiration") || !policy.contains("conditions") ||
        !policy["conditions"].is_array())
        return badPolicy("it must be JSON in base64, with an expiration and conditions");
    const auto until = policy["expiration"].is_string() ? fromIsoDate(policy["expiration"].get<std::string>()) : std::nullopt;
    if (!until) return badPolicy("its expiration must be like 2030-01-31T12:00:00Z");
    if (*until <= now) return againstPolicy("the policy has expired");
    if (fields.find("bucket").value_or(bucket) != bucket) return againstPolicy("the form names another bucket than its URL");
    PolicyCheck check{fields};
    check.fields.set("bucket", bucket);
    for (const auto& condition : policy["conditions"]) TRY_OK(check.apply(condition));
    for (const auto& [name, _] : check.fields)
        if (!check.covered.contains(name) && !name.starts_with("x-ignore-") && !name.starts_with("x-amz-checksum-"))
            return againstPolicy("it has no condition for the field '" + name + "'");
    return check.sizes;
}

} // namespace skua::s3
