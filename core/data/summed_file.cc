#include "core/data/summed_file.h"

#include <fmt/format.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include "core/data/checksum.h"

namespace skua {

namespace {

constexpr u64 kMostBytes = 64u << 20; // a map of many thousand servers has a few

std::string headOf(std::string_view kind, std::string_view bytes) {
    std::string head = fmt::format("{} 1\n", kind);
    const u64 sum = plainSum(bytes.data(), bytes.size());
    head.append(reinterpret_cast<const char*>(&sum), sizeof sum);
    return head;
}

} // namespace

Result<> writeSummed(const std::string& path, std::string_view kind, std::string_view bytes, unsigned mode) {
    return durable::writeFile(path, headOf(kind, bytes).append(bytes), mode);
}

Result<std::string> readSummed(const std::string& path, std::string_view kind) {
    std::ifstream file(path, std::ios::binary);
    if (!file) return Error(fromErrno(errno), fmt::format("{}: {}", path, std::strerror(errno)));
    std::error_code ec;
    if (std::filesystem::file_size(path, ec) > kMostBytes || ec)
        return Error(Code::Corrupt, fmt::format("{} is too large for a file of the kind \"{}\"", path, kind));
    std::ostringstream whole;
    whole << file.rdbuf();
    const std::string_view all = whole.view(), bytes = all.substr(std::min(all.size(), headOf(kind, {}).size()));
    if (all.starts_with(headOf(kind, bytes))) return std::string(bytes);
    return Error(Code::Corrupt, fmt::format("{} is damaged, or is no file of the kind \"{}\"", path, kind));
}

} // namespace skua
