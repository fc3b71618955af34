#include "core/base/folder_format.h"

#include <fmt/format.h>
#include "core/base/text.h"
#include "core/base/version.h"

namespace skua {

Result<u32> folderFormat(const std::string& folder, const std::string& text) {
    const auto number = fromDigits(text);
    if (!number || *number > ~u32{0})
        return Error(
            Code::Corrupt,
            fmt::format("{}: the file FORMAT is damaged: it has \"{}\" instead of a number; check the disk", folder, text));
    const auto format = static_cast<u32>(*number);
    if (format >= kOldestLevel && format <= kLevel) return format;
    return Error(
        Code::Invalid,
        fmt::format("{} has format {}, but release {} opens only formats {} to {}. Nothing was changed; {}", folder, format,
                    kRelease, kOldestLevel, kLevel,
                    format > kLevel ? "use a later release" : "no release makes such a folder, so check what it contains"));
}

} // namespace skua
