#include "s3/protocol/message.h"

#include <fmt/format.h>
#include <algorithm>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

const char* reasonOf(int status) {
    switch (status) {
        case 200: return "OK";
        case 201: return "Created";
        case 204: return "No Content";
        case 206: return "Partial Content";
        case 303: return "See Other";
        case 304: return "Not Modified";
        case 400: return "Bad Request";
        case 403: return "Forbidden";
        case 404: return "Not Found";
        case 409: return "Conflict";
        case 412: return "Precondition Failed";
        case 416: return "Range Not Satisfiable";
        case 501: return "Not Implemented";
        case 503: return "Service Unavailable";
        default: return "Error";
    }
}

} // namespace

std::optional<std::string> Pairs::find(std::string_view name) const {
    std::optional<std::string> all;
    for (const auto& [one, value] : *this) {
        if (one != name) continue;
        if (all) *all += "," + value;
        else all = value;
    }
    return all;
}

bool Pairs::has(std::string_view name) const { return std::ranges::find(*this, name, &value_type::first) != end(); }

void Pairs::set(const std::string& name, std::string value) {
    erase(std::remove_if(begin(), end(), [&](const value_type& pair) { return pair.first == name; }), end());
    emplace_back(name, std::move(value));
}

std::optional<Pairs> parseQuery(std::string_view text) {
    std::string spaced(text);
    std::ranges::replace(spaced, '+', ' ');
    Pairs pairs;
    for (const std::string_view part : splitAt(spaced, '&')) {
        if (part.empty()) continue;
        const std::size_t equals = part.find('=');
        const auto name = percentDecoded(part.substr(0, equals));
        const auto value = percentDecoded(equals == part.npos ? "" : part.substr(equals + 1));
        if (!name || !value) return std::nullopt;
        pairs.emplace_back(*name, *value);
    }
    return pairs;
}

std::string queryText(const Pairs& pairs) {
    std::string text;
    for (const auto& [name, value] : pairs)
        text += (text.empty() ? "" : "&") + percentEncoded(name, Slash::kEncode) + "=" + percentEncoded(value, Slash::kEncode);
    return text;
}

Outcome<> Request::locate(std::string_view domain) {
    const std::size_t mark = target.find('?');
    raw_path = target.substr(0, mark);
    const auto decoded = percentDecoded(raw_path);
    const auto pairs = parseQuery(mark == target.npos ? "" : std::string_view(target).substr(mark + 1));
    if (!decoded || !pairs || !raw_path.starts_with('/')) return Fault(Why::InvalidURI, "The URI is malformed.");
    path = *decoded;
    query = *pairs;

    std::string host = lowered(headers.get("host"));
    host = host.substr(0, host.rfind(':'));
    by_host = !domain.empty() && host.size() > domain.size() + 1 && host.ends_with("." + std::string(domain));
    const std::size_t slash = by_host ? 0 : path.find('/', 1);
    bucket = by_host ? host.substr(0, host.size() - domain.size() - 1) : path.substr(1, slash - 1);
    key = slash == path.npos ? "" : path.substr(slash + 1);
    if (bucket.empty() && path != "/") return Fault(Why::InvalidURI, "The name of the bucket is empty.");
    return Ok{};
}

std::string Response::head() const {
    std::string text = fmt::format("HTTP/1.1 {} {}\r\n", status, reasonOf(status));
    for (auto [name, value] : headers) {
        std::ranges::replace_if(value, [](char c) { return static_cast<u8>(c) < 0x20 || c == 0x7f; }, ' ');
        text += name + ": " + value + "\r\n";
    }
    return text + "\r\n";
}

} // namespace skua::s3
