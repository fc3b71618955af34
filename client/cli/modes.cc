#include "client/cli/modes.h"

#include <sys/stat.h>
#include "core/base/text.h"

namespace skua::cli {

Result<u32> applyMode(const std::string& text, u32 mode, u32 umask) {
    const Error wrong(Code::Invalid, "\"" + text + "\" is not a mode; write 644, or u+x,go-w");
    const bool directory = S_ISDIR(mode);
    if (const auto octal = fromDigits(text, 8)) {
        if (*octal > 07777 || text.size() > 5) return wrong;
        return static_cast<u32>(*octal) | (directory && text.size() < 5 ? mode & 06000 : 0);
    }
    const auto isOperator = [](char c) { return c == '+' || c == '-' || c == '='; };
    u32 bits = mode & 07777;
    for (const std::string_view clause : splitAt(text, ',')) {
        std::size_t at = 0;
        u32 who = 0;
        for (; at < clause.size() && !isOperator(clause[at]); at++) {
            if (clause[at] == 'u') who |= 04700;
            else if (clause[at] == 'g') who |= 02070;
            else if (clause[at] == 'o') who |= 01007;
            else if (clause[at] == 'a') who |= 07777;
            else return wrong;
        }
        if (at == clause.size()) return wrong;
        const u32 spared = who == 0 ? umask : 0;
        if (who == 0) who = 07777;
        while (at < clause.size()) {
            const char how = clause[at++];
            u32 what = 0;
            for (; at < clause.size() && !isOperator(clause[at]); at++) {
                switch (clause[at]) {
                    case 'r': what |= 0444; break;
                    case 'w': what |= 0222; break;
                    case 'x': what |= 0111; break;
                    case 'X': what |= directory || (bits & 0111) ? 0111 : 0; break;
                    case 's': what |= 06000; break;
                    case 't': what |= 01000; break;
                    default: return wrong;
                }
            }
            if (how != '-') what &= ~spared;
            if (how == '+') bits |= what & who;
            else if (how == '-') bits &= ~(what & who);
            else bits = (bits & ~(who & (directory ? 01777u : 07777u))) | (what & who);
        }
    }
    return bits;
}

// umask(2) cannot read without setting. The value in between makes no file of another thread more public.
u32 ourUmask() {
    static const u32 mask = [] {
        const mode_t was = ::umask(077);
        ::umask(was);
        return was;
    }();
    return mask;
}

client::Creator ourCreator(std::optional<u32> mode) { return {ourOwner(), mode, ourUmask() | 022}; }

Result<std::optional<u32>> givenMode(const Commands& all, const std::string& text) {
    if (!all.given("--mode")) return std::optional<u32>();
    const auto mode = applyMode(text, 0);
    if (mode && fromDigits(text, 8)) return std::optional(*mode);
    return Error(Code::Invalid, "--mode " + text + ": write an octal number, as 644");
}

} // namespace skua::cli
