#include "core/base/errors.h"

#include <algorithm>
#include <cerrno>

namespace skua {

namespace {

struct CodeRow {
    Code code;
    int errnum;
    std::string_view name, text;
};
constexpr CodeRow kCodeRows[] = {{Code::Ok, 0, "Ok", "ok"},
#define X(number, name, errnum, text) {Code::name, errnum, #name, text},
                                 SKUA_ERRORS(X)
#undef X
};

CodeRow rowOfCode(Code code) {
    const CodeRow* row = std::ranges::find(kCodeRows, code, &CodeRow::code);
    return row == std::end(kCodeRows) ? CodeRow{code, EIO, "Unknown", "unknown error"} : *row;
}

} // namespace

std::string_view name(Code code) { return rowOfCode(code).name; }
std::string_view text(Code code) { return rowOfCode(code).text; }
int toErrno(Code code) { return rowOfCode(code).errnum; }

// The first code with this number. Several codes have EIO, and Io is the most general one.
Code fromErrno(int errnum) {
    const CodeRow* row = std::ranges::find(kCodeRows, errnum, &CodeRow::errnum);
    return row == std::end(kCodeRows) || errnum == EIO ? Code::Io : row->code;
}

Error::Error(Code c, std::string_view d) : code(c), detail(d.substr(0, kMaxDetail)) {}
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

Error Error::exists(InodeId what) {
    Error e(Code::Exists);
    e.inode = what;
    return e;
}

Error Error::notLeader(ServerId who) {
    Error e(Code::NotLeader);
    e.leader = who;
    return e;
}

std::string Error::message() const {
    std::string all(text(code));
    if (!detail.empty()) all += ": " + detail;
    return all;
}

} // namespace skua
