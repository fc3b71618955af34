#include "core/store/rocksdb_log.h"

#include <fmt/format.h>
#include <isa-l/crc.h>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <memory>
#include <vector>

namespace skua::store {
namespace {

constexpr std::size_t kBlock = 32u << 10, kHeader = 7, kSector = 512;
enum Type : u8 { kWhole = 1, kFirst = 2, kMiddle = 3, kLast = 4 };

struct Header {
    u32 sum;
    u16 length;
    u8 type;
};
Header headerAt(const u8* at) {
    Header h;
    std::memcpy(&h.sum, at, 4);
    std::memcpy(&h.length, at + 4, 2);
    h.type = at[6];
    return h;
}

u32 sumOf(const u8* from, std::size_t size) {
    const u32 crc = ~crc32_iscsi(const_cast<u8*>(from), static_cast<int>(size), ~0u);
    return (crc >> 15 | crc << 17) + 0xa282ead8u; // RocksDB's mask
}

// One pass over a log, a block at a time.
class Pass {
public:
    Pass(const std::function<void(std::string_view)>& visit, RocksdbLog& log) : visit_(visit), log_(log) {}

    void block(const u8* bytes, std::size_t size, u64 offset) {
        for (std::size_t at = 0; size - at >= kHeader;) {
            const u8* const record = bytes + at;
            const Header h = headerAt(record);
            const std::size_t room = size - at - kHeader;
            if (auto length = wholeLength(record, h, room)) {
                if (*length != h.length) note(offset + at, false); // RocksDB would not find the next one
                take(h.type, {reinterpret_cast<const char*>(record) + kHeader, *length}, offset + at);
                at += kHeader + *length;
                continue;
            }
            const bool ends_here = h.length <= room, unfinished = !ends_here && size < kBlock;
            const std::size_t extent = kHeader + (ends_here ? h.length : room), next = at + extent;
            note(offset + at, unfinished || hasGap(record, extent, offset + at));
            inside_ = false;
            // The next one is found if the length is right; else the next block begins with one.
            if (size - next < kHeader || !wholeLength(bytes + next, headerAt(bytes + next), size - next - kHeader)) break;
            at = next;
        }
    }
    void end(u64 size) {
        if (inside_) note(size, true);
    }

private:
    // The record's length if its sum fits, also where a single bit of the length has changed.
    static std::optional<std::size_t> wholeLength(const u8* record, const Header& h, std::size_t room) {
        for (int bit = -1; bit < 16; bit++) {
            const std::size_t length = bit < 0 ? h.length : h.length ^ 1u << bit;
            if (length <= room && sumOf(record + 6, length + 1) == h.sum) return length;
        }
        return std::nullopt;
    }
    // One of its sectors has nothing but zeros: it was never written.
    static bool hasGap(const u8* from, std::size_t size, u64 offset) {
        for (std::size_t at = 0; at < size;) {
            const std::size_t n = std::min<std::size_t>(size - at, kSector - (offset + at) % kSector);
            if (std::all_of(from + at, from + at + n, [](u8 b) { return b == 0; })) return true;
            at += n;
        }
        return false;
    }
    void note(u64 at, bool cut_off) {
        if (log_.wrong_at) return;
        log_.wrong_at = at;
        log_.cut_off = cut_off;
    }
    void take(u8 type, std::string_view data, u64 at) {
        const bool begins = type == kWhole || type == kFirst;
        if (begins) {
            if (inside_) note(at, true); // the one before has no end
            inside_ = false;
            log_.more |= log_.wrong_at.has_value();
            if (type == kWhole) return visit_(data);
            inside_ = true;
            record_.assign(data);
        } else if (type == kMiddle || type == kLast) {
            if (!inside_) return note(at, false);
            record_ += data;
            if (type == kMiddle) return;
            inside_ = false;
            visit_(record_);
        }
    }

    const std::function<void(std::string_view)>& visit_;
    RocksdbLog& log_;
    bool inside_ = false; // a record that came in parts
    std::string record_;
};

} // namespace

Result<RocksdbLog> readRocksdbLog(const std::string& path, const std::function<void(std::string_view)>& visit) {
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"), std::fclose);
    if (!file) return Error(fromErrno(errno), fmt::format("{} cannot be opened: {}", path, std::strerror(errno)));
    std::vector<u8> block(kBlock);
    RocksdbLog log;
    Pass pass(visit, log);
    u64 offset = 0;
    for (std::size_t size = kBlock; size == kBlock; offset += size) {
        size = std::fread(block.data(), 1, kBlock, file.get());
        if (std::ferror(file.get())) return Error(Code::Io, fmt::format("{} cannot be read: {}", path, std::strerror(errno)));
        pass.block(block.data(), size, offset);
    }
    pass.end(offset);
    return log;
}

Result<> checkRocksdbFiles(const std::string& dir, bool must_exist) {
    std::string manifest;
    if (!std::getline(std::ifstream(dir + "/CURRENT"), manifest)) {
        std::error_code error;
        bool used = must_exist;
        for (const auto& file : std::filesystem::directory_iterator(dir, error))
            used |= file.path().extension() == ".sst" || file.path().extension() == ".blob";
        if (!used) return Ok{}; // it is still to be made
        return Error(Code::Corrupt, fmt::format("{}/CURRENT is missing or empty, so the database cannot be opened; nothing was "
                                                "changed: put the file back if you have a copy",
                                                dir));
    }
    const std::string path = dir + "/" + manifest;
    TRY(const RocksdbLog log, readRocksdbLog(path, [](std::string_view) {}));
    if (!log.wrong_at || (log.cut_off && !log.more)) return Ok{};
    return Error(Code::Corrupt,
                 fmt::format("{} is damaged at byte {}, so the database cannot be opened; nothing was changed: put "
                             "the file back if you have a copy",
                             path, *log.wrong_at));
}

} // namespace skua::store
