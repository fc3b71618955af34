// Finds the name that a misspelt command, option or key probably stands for. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace skua {

// The known name that begins with `word`, or differs from it in the fewest letters. Empty: none is near enough.
std::string nearestName(std::string_view word, const std::vector<std::string>& known);
// "; did you mean 'registry'?", or nothing.
std::string didYouMean(std::string_view word, const std::vector<std::string>& known);

} // namespace skua
