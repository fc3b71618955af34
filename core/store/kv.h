// Kv: an ordered map of bytes with atomic batches. On RocksDB (kv_rocksdb.h) and in memory with
// crashes (kv_memory.h); state machines see only Reader and Transaction.
//
// A reader may be of one part of the map: its own keys then are what follows its prefix(). Tables (table.h) use whole keys, and
// look at values where they are; get() and scan() are for few and for tests. Keys compare as unsigned bytes. A read that fails (a
// disk error, a row that does not decode) cannot be an answer: it marks the Reader as failed() and yields nothing; whoever
// applies checks failed() afterwards and throws the outcome away. Thread-safety: one thread at a time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include "core/base/types.h"
#include "core/store/batch.h"

namespace skua::store {

// Goes on while it returns true. The views hold only during the call.
using Visit = std::function<bool(std::string_view key, std::string_view value)>;

class Reader {
public:
    virtual ~Reader() = default;

    // By whole keys. The value: in `room`, or where the reader has it; it holds until the next call of anything here.
    virtual std::optional<std::string_view> find(std::string_view whole, std::string& room) const = 0;
    // Those in [from, to) in ascending order; an empty `to` means to the end.
    virtual void walk(std::string_view from, std::string_view to, const Visit& visit) const = 0;

    // By this reader's own keys.
    std::string_view prefix() const { return prefix_; }
    std::optional<std::string> get(std::string_view key) const;
    void scan(std::string_view from, std::string_view to, const Visit& visit) const;

    virtual bool failed() const { return failed_; }
    virtual void fail() const { failed_ = true; }
    // Whoever asked failed() and gave up what it was about; the next reads are judged for themselves.
    void forgive() const { failed_ = false; }

protected:
    Reader() = default;
    explicit Reader(std::string prefix);

private:
    std::string prefix_, end_; // end_: the first key behind all with the prefix
    mutable bool failed_ = false;
};

// A walk over the rows of `base`, merged with `writes`, which hide them.
void walkOver(const Reader& base, const Batch& writes, std::string_view from, std::string_view to, const Visit& visit);

class Kv : public Reader {
public:
    // All or nothing; visible to reads at once; durable after flush() (there is no log of its own).
    // False: refused by the disk, nothing is changed.
    virtual bool write(std::span<const RowView> rows) = 0;
    bool write(const Batch& batch) { return write(batch.all()); }
    // Everything in [from, to) goes without being read, be it damaged; then `batch`. All of it or nothing, as write().
    virtual bool replace(std::string_view from, std::string_view to, const Batch& batch) = 0;
    // Writes are refused now, for want of room and nothing else.
    virtual bool full() const { return false; }
    // So the last refusal was, whatever full() says since: the same write may be tried again.
    virtual bool refusedForRoom() const { return full(); }
    // Everything written so far survives a crash when this returns true. May take long.
    virtual bool flush() = 0;
    // The rows as they are now, whatever is written later. Holds on to space while it lives; not longer than the Kv.
    virtual std::unique_ptr<Reader> snapshot() const = 0;
    // From now on, a read fails if it would have to wait for the disk.
    virtual void beginCachedOnly() { cachedOnly_ = true; }
    // Reads may wait again. True: one has failed for that reason, so everything that was read since must be thrown away. The
    // reader is then not failed().
    virtual bool endCachedOnly();

protected:
    bool cachedOnly_ = false;
    mutable bool missed_ = false; // a read has failed since beginCachedOnly(), because it would have had to wait
};

// The part of a reader whose keys begin with `prefix`.
class Prefixed final : public Reader {
public:
    Prefixed(const Reader& base, std::string_view prefix);
    std::optional<std::string_view> find(std::string_view whole, std::string& room) const override {
        return base_.find(whole, room);
    }
    void walk(std::string_view from, std::string_view to, const Visit& visit) const override { base_.walk(from, to, visit); }
    bool failed() const override { return base_.failed(); }
    void fail() const override { base_.fail(); }

private:
    const Reader& base_;
};

// Writes on top of a Reader: sees its own writes, changes nothing below; who made it writes writes() to the Kv.
class Transaction : public Reader {
public:
    explicit Transaction(const Reader& base);
    Transaction(const Transaction&) = delete;
    std::optional<std::string_view> find(std::string_view whole, std::string& room) const final;
    void walk(std::string_view from, std::string_view to, const Visit& visit) const final;
    bool failed() const final { return base_.failed(); }
    void fail() const final { base_.fail(); }

    void put(std::string_view key, std::string_view value);
    void erase(std::string_view key);
    void clear() { writes_.clear(); }
    const Reader& base() const { return base_; } // the rows without these writes
    Batch& writes() { return writes_; }          // by whole keys
    const Batch& writes() const { return writes_; }

private:
    const Reader& base_;
    Batch writes_;
};

} // namespace skua::store
