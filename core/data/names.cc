#include "core/data/names.h"

namespace skua {

Result<> checkName(std::string_view name) {
    if (name.size() > kMaxName) return Error(Code::NameTooLong, "a name has at most 255 bytes");
    if (name.empty()) return Error(Code::Invalid, "a name is empty");
    if (name == "." || name == "..") return Error(Code::Invalid, "a name is . or ..");
    if (name.contains('/') || name.contains('\0')) return Error(Code::Invalid, "a name has a / or a NUL in it");
    return Ok{};
}

} // namespace skua
