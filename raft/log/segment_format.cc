#include "raft/log/segment_format.h"

#include <xxhash.h>
#include <cstring>

namespace skua::raft {

namespace {

constexpr u64 kMagic = 0x31474F4C41554B53ull; // "SKUALOG1"

struct Header {
    u64 magic = kMagic, number = 0, synced = 0, log = 0, segment = 0;
    u32 length = 0, recovered = 0;
    u64 zero = 0, sum = 0;
};
static_assert(sizeof(Header) == kWriteHeader);
struct RecordHeader {
    u32 length = 0, kind = 0, group = 0, zero = 0;
    u64 running = 0, sum = 0;
};
static_assert(sizeof(RecordHeader) == kRecordHeader);

std::size_t upTo(std::size_t n, std::size_t unit) { return (n + unit - 1) / unit * unit; }

u64 sumOf(const Header& h, std::string_view records) {
    return XXH3_64bits_withSeed(records.data(), records.size(), XXH3_64bits(&h, offsetof(Header, sum)));
}
u64 sumOf(const RecordHeader& h, std::string_view payload) {
    return XXH3_64bits_withSeed(payload.data(), payload.size(), XXH3_64bits(&h, offsetof(RecordHeader, sum)));
}

} // namespace

std::size_t writeBytes(const std::vector<RecordToWrite>& records) {
    std::size_t bytes = kWriteHeader;
    for (const auto& r : records) bytes += upTo(kRecordHeader + r.payload.size(), 8);
    return bytes;
}

std::size_t pagesFor(std::size_t bytes) { return upTo(bytes, kLogPage); }

std::string layOutWrite(u64 log, u64 segment, u64 number, u64 synced, bool recovered, const std::vector<RecordToWrite>& records) {
    const std::size_t length = writeBytes(records) - kWriteHeader;
    std::string out(pagesFor(kWriteHeader + length), '\0');
    char* p = out.data() + kWriteHeader;
    for (const auto& r : records) {
        RecordHeader h;
        h.length = static_cast<u32>(r.payload.size());
        h.kind = static_cast<u32>(r.kind);
        h.group = r.group.value;
        h.running = r.running;
        h.sum = sumOf(h, r.payload);
        std::memcpy(p, &h, sizeof h);
        std::memcpy(p + kRecordHeader, r.payload.data(), r.payload.size());
        p += upTo(kRecordHeader + r.payload.size(), 8);
    }
    Header h;
    h.number = number;
    h.synced = synced;
    h.log = log;
    h.segment = segment;
    h.length = static_cast<u32>(length);
    h.recovered = recovered;
    h.sum = sumOf(h, std::string_view(out).substr(kWriteHeader, length));
    std::memcpy(out.data(), &h, sizeof h);
    return out;
}

std::optional<WriteHead> headOf(std::string_view bytes) {
    Header h;
    if (bytes.size() < sizeof h) return std::nullopt;
    std::memcpy(&h, bytes.data(), sizeof h);
    if (h.magic != kMagic) return std::nullopt;
    return WriteHead{h.log, h.segment, h.number, h.synced, kWriteHeader + h.length, h.recovered != 0};
}

bool isSound(std::string_view write) {
    Header h;
    std::memcpy(&h, write.data(), sizeof h);
    return sumOf(h, write.substr(kWriteHeader)) == h.sum;
}

bool eachRecord(std::string_view write, const std::function<void(const Record&)>& visit) {
    std::string_view in = write.substr(kWriteHeader);
    while (!in.empty()) {
        if (in.size() < kRecordHeader) return false;
        RecordHeader h;
        std::memcpy(&h, in.data(), sizeof h);
        const std::size_t whole = upTo(kRecordHeader + static_cast<std::size_t>(h.length), 8);
        if (whole > in.size()) return false;
        const Record record{static_cast<RecordKind>(h.kind), GroupId{h.group}, h.running, in.substr(kRecordHeader, h.length)};
        if (sumOf(h, record.payload) != h.sum) return false;
        visit(record);
        in.remove_prefix(whole);
    }
    return true;
}

} // namespace skua::raft
