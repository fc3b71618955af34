#include "blocks/store/index/index_log.h"

#include <fmt/format.h>
#include <rocksdb/write_batch.h>
#include <cstring>
#include <filesystem>
#include "core/store/rocksdb_log.h"

namespace skua::blocks {
namespace {

class Collector final : public rocksdb::WriteBatch::Handler {
public:
    explicit Collector(LoggedRows& rows) : rows_(rows) {}
    rocksdb::Status PutCF(u32 table, const rocksdb::Slice& key, const rocksdb::Slice& value) override {
        if (table < 2) rows_[table][key.ToString()] = value.ToString();
        return rocksdb::Status::OK();
    }
    rocksdb::Status DeleteCF(u32 table, const rocksdb::Slice& key) override {
        if (table < 2) rows_[table][key.ToString()] = std::nullopt;
        return rocksdb::Status::OK();
    }
    void LogData(const rocksdb::Slice&) override {}

private:
    LoggedRows& rows_;
};

std::map<u64, std::string> logsOf(const std::string& dir) {
    std::map<u64, std::string> logs;
    std::error_code error;
    for (const auto& file : std::filesystem::directory_iterator(dir, error))
        if (file.path().extension() == ".log") logs[std::strtoull(file.path().stem().c_str(), nullptr, 10)] = file.path();
    return logs;
}

} // namespace

bool hasLog(const std::string& dir) { return !logsOf(dir).empty(); }

Result<std::string> findLostRows(const std::string& dir, u64 first, LoggedRows* rows) {
    std::string damage;
    const auto note = [&](std::string where) {
        if (damage.empty()) damage = std::move(where);
    };
    std::optional<u64> next; // the number that the next row has
    const auto logs = logsOf(dir);
    if (logs.empty()) note(fmt::format("{} has no log file any more", dir));
    for (auto log = logs.lower_bound(first); log != logs.end(); ++log) {
        const std::string& path = log->second;
        bool gap = false;
        TRY(const auto found, store::readRocksdbLog(path, [&](std::string_view batch) {
                constexpr std::size_t kNumbers = 12; // u64 number of the first row | u32 rows
                if (batch.size() < kNumbers) return;
                u64 number = 0;
                u32 count = 0;
                std::memcpy(&number, batch.data(), sizeof number);
                std::memcpy(&count, batch.data() + sizeof number, sizeof count);
                gap |= next && number > *next;
                next = std::max(next.value_or(0), number + count);
                if (!rows) return;
                Collector collector(*rows);
                (void)rocksdb::WriteBatch(std::string(batch)).Iterate(&collector);
            }));
        if (found.wrong_at && (gap || !found.cut_off)) note(fmt::format("{} is damaged at byte {}", path, *found.wrong_at));
        if (gap) note(fmt::format("rows before those in {} are missing", path));
    }
    return damage;
}

} // namespace skua::blocks
