#include "client/cli/modes.h"

#include <sys/stat.h>
#include "core/base/text.h"

namespace skua::cli {

Result<u32> applyMode(const std::string& text, u32 mode, u32 umask) {
    const Error wrong(Code::Invalid, "\"" + text + "\" is not a mode; write 644, or u+x,go-w");
    if (!text.empty() && text.find_first_not_of("01234567") == text.npos && text.size() <= 5) {
        const u32 octal = static_cast<u32>(std::stoul(text, nullptr, 8));
        if (octal > 07777) return wrong;
        return S_ISDIR(mode) && text.size() < 5 ? octal | (mode & 06000) : octal;
    }
    u32 bits = mode & 07777;
    const bool directory = S_ISDIR(mode);
    for (std::size_t at = 0; at <= text.size();) {
        u32 who = 0;
        for (; at < text.size(); at++) {
            if (text[at] == 'u') who |= 04700;
            else if (text[at] == 'g') who |= 02070;
            else if (text[at] == 'o') who |= 01007;
            else if (text[at] == 'a') who |= 07777;
            else break;
        }
        const u32 spared = who == 0 ? umask : 0;
        if (who == 0) who = 07777;
        bool any = false;
        while (at < text.size() && (text[at] == '+' || text[at] == '-' || text[at] == '=')) {
            const char how = text[at++];
            u32 what = 0;
            for (; at < text.size() && text[at] != ',' && text[at] != '+' && text[at] != '-' && text[at] != '='; at++) {
                switch (text[at]) {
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
            any = true;
        }
        if (!any) return wrong;
        if (at == text.size()) return bits;
        if (text[at++] != ',') return wrong;
    }
    return wrong;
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
    if (mode && text.find_first_not_of("01234567") == text.npos) return std::optional(*mode);
    return Error(Code::Invalid, "--mode " + text + ": write an octal number, as 644");
}

} // namespace skua::cli
