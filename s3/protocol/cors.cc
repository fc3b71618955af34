#include "s3/protocol/cors.h"

#include <algorithm>
#include <set>
#include "s3/protocol/description.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr std::size_t kMostRules = 100;

Outcome<> checkRule(const Pairs& rule) {
    static const std::set<std::string_view> names{"ID",           "AllowedOrigin", "AllowedMethod", "AllowedHeader",
                                                  "ExposeHeader", "MaxAgeSeconds"},
        methods{"GET", "PUT", "POST", "DELETE", "HEAD"};
    if (!rule.has("AllowedOrigin") || !rule.has("AllowedMethod"))
        return malformedXml("each CORSRule needs an AllowedOrigin and an AllowedMethod");
    for (const auto& [name, value] : rule) {
        if (!names.contains(name) || (name == "MaxAgeSeconds" && !fromDigits(value)))
            return malformedXml("a CORSRule has an unknown element, or a malformed one");
        if (name == "AllowedMethod" && !methods.contains(value))
            return Fault(Why::InvalidRequest, "An AllowedMethod is GET, PUT, POST, DELETE or HEAD.");
        if (name.starts_with("Allowed") && std::ranges::count(value, '*') > 1)
            return Fault(Why::InvalidRequest, "An " + name + " can have only one wildcard.");
    }
    return Ok{};
}

bool allows(const Pairs& rule, std::string_view element, std::string_view asked) {
    const std::string text = lowered(withoutBlanks(asked));
    return std::ranges::any_of(rule, [&](const auto& one) {
        const std::string pattern = lowered(one.second);
        const std::size_t star = pattern.find('*');
        if (one.first != element || star == pattern.npos) return one.first == element && pattern == text;
        return text.size() + 1 >= pattern.size() && text.starts_with(pattern.substr(0, star)) &&
               text.ends_with(pattern.substr(star + 1));
    });
}

} // namespace

Outcome<CorsRules> CorsRules::of(const Element& configuration) {
    CorsRules all;
    if (configuration.children.empty() || configuration.children.size() > kMostRules)
        return malformedXml("it must have 1 to 100 rules");
    for (const Element& element : configuration.children) {
        if (element.name != "CORSRule") return malformedXml("it has an element that is no CORSRule");
        Pairs& rule = all.rules_.emplace_back();
        for (const Element& part : element.children) rule.emplace_back(part.name, withoutBlanks(part.text));
        TRY_OK(checkRule(rule));
    }
    if (all.value().size() > kMostDescribed)
        return Fault(Why::InvalidRequest, "The CORS rules of a bucket have at most 3,900 bytes.");
    return all;
}

CorsRules CorsRules::stored(std::string_view value) {
    CorsRules all;
    for (const std::string_view line : splitAt(value, '\n'))
        if (auto rule = parseQuery(line); rule && checkRule(*rule)) all.rules_.push_back(std::move(*rule));
    return all;
}

std::string CorsRules::value() const {
    std::string text;
    for (const Pairs& rule : rules_) text += queryText(rule) + "\n";
    return text;
}

Response CorsRules::document() const {
    Xml xml("CORSConfiguration");
    for (const Pairs& rule : rules_) {
        xml.open("CORSRule");
        for (const auto& [name, value] : rule) xml.add(name, value);
        xml.close();
    }
    return xml.response();
}

std::optional<Pairs> CorsRules::permit(const std::string& origin, const std::string& method, const std::string& headers) const {
    for (const Pairs& rule : rules_) {
        const auto allowed = [&](std::string_view name) {
            return withoutBlanks(name).empty() || allows(rule, "AllowedHeader", name);
        };
        if (!allows(rule, "AllowedOrigin", origin) || !allows(rule, "AllowedMethod", method) ||
            !std::ranges::all_of(splitAt(headers, ','), allowed))
            continue;
        const bool everybody = std::ranges::count(rule, Pairs::value_type("AllowedOrigin", "*")) > 0;
        Pairs answer{{"Access-Control-Allow-Origin", everybody ? "*" : origin},
                     {"Access-Control-Allow-Methods", rule.get("AllowedMethod")}};
        if (!everybody) answer.set("Access-Control-Allow-Credentials", "true");
        if (!headers.empty()) answer.set("Access-Control-Allow-Headers", headers);
        if (rule.has("ExposeHeader")) answer.set("Access-Control-Expose-Headers", rule.get("ExposeHeader"));
        if (rule.has("MaxAgeSeconds")) answer.set("Access-Control-Max-Age", rule.get("MaxAgeSeconds"));
        answer.set("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
        return answer;
    }
    return std::nullopt;
}

} // namespace skua::s3
