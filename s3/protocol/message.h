// The head of a request, and a response, as values. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "s3/protocol/fault.h"

namespace skua::s3 {

// Names and values in their order. A name may come several times.
struct Pairs : std::vector<std::pair<std::string, std::string>> {
    using vector::vector;
    // The values of this name, joined by commas.
    std::optional<std::string> find(std::string_view name) const;
    std::string get(std::string_view name) const { return find(name).value_or(""); }
    bool has(std::string_view name) const;
    void set(const std::string& name, std::string value);
};

// "a=1&b" has the pairs (a, 1) and (b, ""). A '+' is a space.
std::optional<Pairs> parseQuery(std::string_view text);
std::string queryText(const Pairs& pairs);

struct Request {
    std::string method, target;
    Pairs headers;             // their names are in lower case
    std::optional<u64> length; // Content-Length
    bool chunked = false, keep_alive = false, old_http = false;

    // The rest comes from locate().
    std::string raw_path, path; // as it was sent, and decoded
    Pairs query;
    std::string bucket, key;
    bool by_host = false; // the host's name has the bucket

    bool hasBody() const { return chunked || length.value_or(0) > 0; }
    // Decodes the target. With a `domain`, the host BUCKET.DOMAIN names a bucket.
    Outcome<> locate(std::string_view domain);
};

struct Response {
    int status = 200;
    Pairs headers{};
    std::string body{};

    // The status line and the headers. Control characters in values become spaces.
    std::string head() const;
};

} // namespace skua::s3
