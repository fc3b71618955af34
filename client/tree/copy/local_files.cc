#include "client/tree/copy/local_files.h"

#include <unistd.h>
#include <atomic>
#include <cerrno>
#include <cstring>
#include "client/vfs/paths/path_error.h"

namespace skua::client {

namespace {
constexpr int kSlots = 64;
std::atomic<const char*> slots[kSlots];
} // namespace

Error localError(const std::string& path) { return pathError(fromErrno(errno), path + ": " + std::strerror(errno)); }

void consume(std::span<iovec>& left, std::size_t bytes) {
    for (; !left.empty() && bytes >= left[0].iov_len; left = left.subspan(1)) bytes -= left[0].iov_len;
    if (!left.empty()) left[0] = {static_cast<u8*>(left[0].iov_base) + bytes, left[0].iov_len - bytes};
}

Temporary::Temporary(std::string path) : path_(std::move(path)) {
    for (int i = 0; i < kSlots && slot_ < 0; i++) {
        const char* none = nullptr;
        if (slots[i].compare_exchange_strong(none, path_.c_str())) slot_ = i;
    }
}
Temporary::~Temporary() {
    if (!kept_) ::unlink(path_.c_str());
    if (slot_ >= 0) slots[slot_] = nullptr;
}
void Temporary::keep() {
    kept_ = true;
    if (slot_ >= 0) slots[slot_] = nullptr;
    slot_ = -1;
}

void Temporary::removeAll() {
    for (auto& slot : slots)
        if (const char* path = slot.load()) ::unlink(path);
}

} // namespace skua::client
