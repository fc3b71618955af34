// RequestParser: one HTTP/1.1 request, from bytes that come in any pieces. Pure. Only parser.cc includes Boost.Beast.
#pragma once

#include <memory>
#include <span>
#include "s3/protocol/message.h"

namespace skua::s3 {

inline constexpr std::size_t kMostHeadBytes = 32u << 10, kMostHeaders = 256;

class RequestParser {
public:
    RequestParser();
    ~RequestParser();

    // Returns how many bytes it has used. The caller offers the others again, with more behind them.
    Outcome<std::size_t> takeHead(std::string_view bytes);
    bool hasHead() const;
    Request& request();

    // For a body with Transfer-Encoding: chunked. The caller reads other bodies by itself.
    struct Step {
        std::size_t used = 0, decoded = 0;
    };
    Outcome<Step> takeChunks(std::string_view bytes, std::span<u8> into);
    bool hasAllChunks() const;

private:
    class Beast;
    std::unique_ptr<Beast> beast_;
    std::size_t headBytes_ = 0;
};

} // namespace skua::s3
