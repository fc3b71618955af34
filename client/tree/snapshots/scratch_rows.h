// ScratchRows: rows that live in a Kv as long as this object does, so that memory need not hold them.
//
// Each object needs a slot that no other one uses in that Kv. It begins by erasing what a crash has left there. A row that cannot
// be written or read is left out, so the owner asks intact() before it relies on having seen all.
#pragma once

#include <deque>
#include "core/base/result.h"
#include "core/store/kv.h"
#include "core/wire/key.h"

namespace skua::client {

Error stateFolderFailed();

class ScratchBytes {
public:
    ScratchBytes(store::Kv& kv, u8 slot);
    ~ScratchBytes() { clear(); }
    ScratchBytes(const ScratchBytes&) = delete;

    Result<> intact() const;

protected:
    // The values in the order of their keys. The rows must not change meanwhile.
    class Values {
    public:
        Values(const store::Kv& kv, std::string prefix);
        std::optional<std::string> next();

    private:
        const store::Kv& kv_;
        std::string from_, to_;
        std::deque<std::string> page_;
        bool ended_ = false;
    };
    void write(const std::string& key, const std::string& value);

    store::Kv& kv_;
    const std::string prefix_;

private:
    void clear();

    bool failed_ = false;
};

template <class Row>
class ScratchRows : public ScratchBytes {
public:
    using ScratchBytes::ScratchBytes;

    class Cursor {
    public:
        Cursor(const ScratchRows& rows, const std::string& prefix) : rows_(rows), values_(rows.kv_, rows.prefix_ + prefix) {}
        std::optional<Row> next() { return rows_.decoded(values_.next()); }

    private:
        const ScratchRows& rows_;
        Values values_;
    };

    // The key consists of the given fields. Only the last one may be a string.
    void put(const Row& row, const auto&... key) { write(keyOf(key...), wire::encode(row)); }
    std::optional<Row> get(const auto&... key) const { return decoded(kv_.get(prefix_ + keyOf(key...))); }
    // The rows whose keys begin with these fields.
    Cursor scan(const auto&... key) const { return {*this, keyOf(key...)}; }

private:
    static std::string keyOf(const auto&... fields) {
        std::string key;
        (wire::putKey(key, fields), ...);
        return key;
    }
    std::optional<Row> decoded(const std::optional<std::string>& bytes) const {
        Row row;
        if (bytes && wire::decode(*bytes, row)) return row;
        if (bytes) kv_.fail();
        return std::nullopt;
    }
};

} // namespace skua::client
