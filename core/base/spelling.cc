#include "core/base/spelling.h"

#include <algorithm>
#include "core/base/text.h"

namespace skua {

namespace {

constexpr std::size_t kLongestWord = 40;

// How many letters must be inserted, dropped, changed or swapped.
std::size_t lettersApart(const std::string& a, const std::string& b) {
    std::vector<std::vector<std::size_t>> d(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
    for (std::size_t i = 0; i <= a.size(); i++)
        for (std::size_t j = 0; j <= b.size(); j++) {
            if (i == 0 || j == 0) {
                d[i][j] = i + j;
                continue;
            }
            d[i][j] = std::min({d[i - 1][j] + 1, d[i][j - 1] + 1, d[i - 1][j - 1] + (a[i - 1] != b[j - 1])});
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) d[i][j] = std::min(d[i][j], d[i - 2][j - 2] + 1);
        }
    return d[a.size()][b.size()];
}

} // namespace

std::string nearestName(std::string_view word, const std::vector<std::string>& known) {
    if (word.size() >= kLongestWord) return {};
    const std::string typed = lowered(word);
    std::string near;
    std::size_t least = typed.size() <= 3 ? 2 : 3; // this far is too far
    for (const std::string& name : known) {
        if (name == typed) return name;
        const bool begins = typed.size() > 1 && name.starts_with(typed);
        const std::size_t apart = begins ? 1 : lettersApart(typed, name);
        if (apart < least) near = name, least = apart;
    }
    return near;
}

std::string didYouMean(std::string_view word, const std::vector<std::string>& known) {
    const std::string near = nearestName(word, known);
    return near.empty() ? near : "; did you mean '" + near + "'?";
}

} // namespace skua
