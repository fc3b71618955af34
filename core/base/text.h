// Small operations on text. They know only ASCII, and do not depend on the locale. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "core/base/types.h"

namespace skua {

std::string lowered(std::string_view text);
std::string uppered(std::string_view text);
// Empty parts stay, so there is always at least one.
std::vector<std::string_view> splitAt(std::string_view text, char separator);
// None: the text is empty, has anything but digits, or is too large. values.h reads numbers as people type them.
std::optional<u64> fromDigits(std::string_view text, int base = 10);

} // namespace skua
