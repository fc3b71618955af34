#include "raft/log/extent_file.h"

#include <fcntl.h>
#include <unistd.h>
#include <xxhash.h>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include "core/base/config.h"
#include "core/base/durable.h"

namespace skua::raft {

namespace {

constexpr std::size_t kField = 17; // a number, and the blank or the newline after it

std::string lineOf(std::initializer_list<u64> numbers) {
    std::string text;
    for (const u64 number : numbers) text += toHex(number) + " ";
    return text + toHex(XXH3_64bits(text.data(), text.size())) + "\n";
}
std::string textOf(u64 log, const LogExtent& e) { return lineOf({log, e.newest}) + lineOf({log, e.newest, e.oldest, e.durable}); }

} // namespace

LogExtent ExtentFile::read() const {
    std::string text(textOf(log_, {}).size(), '\0');
    const int fd = ::open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return {};
    (void)!pread(fd, text.data(), text.size(), 0); // What is not read fails the comparisons below.
    ::close(fd);
    const auto field = [&](std::size_t n) {
        const Result<u64> number = fromHex(text.substr(n * kField, kField - 1));
        return number ? *number : 0;
    };
    const LogExtent extent{.newest = field(1), .oldest = field(5), .durable = field(6)};
    if (text == textOf(log_, extent)) return extent;
    return {.newest = text.starts_with(lineOf({log_, extent.newest})) ? extent.newest : 0};
}

ExtentFile::~ExtentFile() {
    if (fd_ >= 0) ::close(fd_);
}

Result<> ExtentFile::write(const LogExtent& extent) {
    const bool fresh = ::access(path_.c_str(), F_OK) != 0;
    if (fd_ >= 0) ::close(fd_);
    fd_ = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd_ < 0) return Error(Code::Io, path_ + ": cannot open it: " + std::strerror(errno));
    TRY_OK(update(extent, true));
    if (fresh) TRY_OK(durable::syncFolder(std::filesystem::path(path_).parent_path()));
    return Ok{};
}

Result<> ExtentFile::update(const LogExtent& extent, bool sync) const {
    const std::string text = textOf(log_, extent);
    if (pwrite(fd_, text.data(), text.size(), 0) == static_cast<ssize_t>(text.size()) && (!sync || fdatasync(fd_) == 0))
        return Ok{};
    return Error(Code::Io, path_ + ": cannot write it: " + std::strerror(errno));
}

} // namespace skua::raft
