#include "s3/protocol/xml.h"

#include <fmt/format.h>
#include <algorithm>
#include <pugixml.hpp>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

Outcome<Element> elementOf(const pugi::xml_node& node, std::size_t depth) {
    if (depth > kMostXmlDepth) return malformedXml("its elements are nested too deeply");
    Element element{node.name(), {}, {}};
    for (const pugi::xml_node& inner : node.children()) {
        if (inner.type() == pugi::node_element) {
            TRY(Element child, elementOf(inner, depth + 1));
            element.children.push_back(std::move(child));
        } else {
            element.text += inner.value();
        }
    }
    return element;
}

// The parser would end a text there, so that the key "a&#0;b" would be "a".
bool hasNul(std::string_view text) {
    for (std::size_t at = 0; (at = text.find("&#", at)) != text.npos;) {
        at += 2;
        const bool hex = text.substr(at).starts_with('x');
        const std::size_t end = text.find_first_not_of("0123456789abcdefABCDEF", at + hex);
        if (end == text.npos || text[end] != ';') continue;
        const u64 character = fromDigits(text.substr(at + hex, end - at - hex), hex ? 16 : 10).value_or(0);
        if (character == 0 || character > 0x10ffff) return true;
    }
    return text.contains('\0');
}

} // namespace

Xml::Xml(std::string_view root) : out_(kXmlDeclaration), open_{root} {
    out_ += fmt::format("<{}{}>", root, root == "Error" ? "" : " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"");
}

Xml& Xml::open(std::string_view name) {
    out_.append("<").append(name).append(">");
    open_.push_back(name);
    return *this;
}

Xml& Xml::close() {
    out_.append("</").append(open_.back()).append(">");
    open_.pop_back();
    return *this;
}

// XML 1.0 has no control characters. S3 writes them as references anyway, and so clients ask for keys in percent encoding.
Xml& Xml::text(std::string_view value) {
    const bool valid = isUtf8(value);
    for (const char c : value) {
        const auto byte = static_cast<u8>(c);
        if (c == '<') out_ += "&lt;";
        else if (c == '>') out_ += "&gt;";
        else if (c == '&') out_ += "&amp;";
        else if (c == '"') out_ += "&quot;";
        else if (byte == 0 || (byte >= 0x80 && !valid)) out_ += '?';
        else if (byte < 0x20) out_ += fmt::format("&#x{:X};", byte);
        else out_ += c;
    }
    return *this;
}

Response Xml::response(int status) {
    while (!open_.empty()) close();
    return {status, {{"Content-Type", "application/xml"}}, std::move(out_)};
}

Response responseOf(const Fault& fault, std::string_view resource, std::string_view request_id) {
    std::string message = fault.message;
    std::ranges::replace_if(message, [](char c) { return static_cast<u8>(c) < 0x20; }, '?');
    Xml xml("Error");
    xml.add("Code", fault.code()).add("Message", message).add("Resource", percentEncoded(resource, Slash::kKeep));
    return xml.add("RequestId", request_id).response(fault.status());
}

const Element* Element::child(std::string_view wanted) const {
    const auto found = std::ranges::find(children, wanted, &Element::name);
    return found == children.end() ? nullptr : &*found;
}

Outcome<Element> parseXml(std::string_view text, std::string_view root) {
    std::size_t opened = 0;
    for (std::size_t at = 1; at < text.size(); at++) opened += text[at - 1] == '<' && text[at] != '/';
    if (opened > kMostXmlElements) return malformedXml("it has too many elements");
    if (hasNul(text)) return malformedXml("it has a character that does not exist");
    pugi::xml_document document;
    // A key may consist of blanks.
    const auto parsed =
        document.load_buffer(text.data(), text.size(), pugi::parse_default | pugi::parse_ws_pcdata, pugi::encoding_utf8);
    if (!parsed) return malformedXml(lowered(parsed.description()));
    if (document.document_element().name() != root) return malformedXml(fmt::format("its root must be {}", root));
    return elementOf(document.document_element(), 1);
}

Fault malformedXml(const std::string& why) { return {Why::MalformedXML, "The XML of the request is not valid: " + why + "."}; }

} // namespace skua::s3
