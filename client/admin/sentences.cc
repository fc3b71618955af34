#include "client/admin/sentences.h"

#include <fmt/format.h>
#include <algorithm>
#include <span>

namespace skua::admin {

Error wholeError(Code code, std::string message) {
    Error error(code);
    error.detail = std::move(message);
    return error;
}

std::string messageOf(const Error& error) {
    return error.code == Code::Conflict && !error.detail.empty() ? error.detail : client::told(error);
}

std::string counted(u64 count, const std::string& thing) { return fmt::format("{} {}{}", count, thing, count == 1 ? "" : "s"); }

std::string someOf(const std::vector<std::string>& names, std::size_t most) {
    const std::string first = fmt::format("{}", fmt::join(std::span(names).first(std::min(names.size(), most)), ", "));
    return names.size() <= most ? first : fmt::format("{} and {} more", first, names.size() - most);
}

std::string spanText(u64 ms) {
    const u64 s = (ms + 999) / 1000;
    if (s < 120) return counted(s, "second");
    if (s < 120 * 60) return fmt::format("{} minutes", (s + 30) / 60);
    return fmt::format("{} hours", (s + 1800) / 3600);
}

} // namespace skua::admin
