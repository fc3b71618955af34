// The XML of requests and responses. Pure. Only xml.cc includes the parser.
#pragma once

#include "s3/protocol/message.h"

namespace skua::s3 {

inline constexpr std::size_t kMostXmlBytes = 4u << 20, kMostXmlElements = 50'000, kMostXmlDepth = 8;
inline constexpr std::string_view kXmlDeclaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

// Writes a document. Names are the caller's constants; all values are escaped.
class Xml {
public:
    explicit Xml(std::string_view root);
    Xml& open(std::string_view name);
    Xml& close();
    Xml& text(std::string_view value); // in the element that is open
    Xml& add(std::string_view name, std::string_view value) { return open(name).text(value).close(); }
    Xml& add(std::string_view name, u64 value) { return add(name, std::to_string(value)); }
    // Closes all elements.
    Response response(int status = 200);

private:
    std::string out_;
    std::vector<std::string_view> open_;
};

Response responseOf(const Fault& fault, std::string_view resource, std::string_view request_id);

struct Element {
    std::string name, text;
    std::vector<Element> children;
    const Element* child(std::string_view wanted) const;
    std::string textOf(std::string_view wanted) const { return child(wanted) ? child(wanted)->text : ""; }
};
// It expands no entities but XML's own.
Outcome<Element> parseXml(std::string_view text, std::string_view root);
Fault malformedXml(const std::string& why);

} // namespace skua::s3
