// A bucket's rules for requests from web pages. Pure.
#pragma once

#include "s3/protocol/xml.h"

namespace skua::s3 {

class CorsRules {
public:
    static Outcome<CorsRules> of(const Element& configuration);
    // The value of the attribute has a line for each rule, written like the query of a URL.
    static CorsRules stored(std::string_view value);
    std::string value() const;

    bool empty() const { return rules_.empty(); }
    Response document() const;
    // The headers of the response by the first rule that permits this; none: no rule does. `headers` is a list with commas.
    std::optional<Pairs> permit(const std::string& origin, const std::string& method, const std::string& headers) const;

private:
    std::vector<Pairs> rules_; // by the names of their elements
};

} // namespace skua::s3
