// Sources give the bytes of a file that is written from its start to its end. One task uses a source at a time.
#pragma once

#include "client/data/reader.h"
#include "client/data/writer.h"

namespace skua::client {

// Where the bytes of a new file come from. Called until it gives 0 bytes.
class Source {
public:
    virtual ~Source() = default;
    // Called first. While next() runs, the source may use the writer, but not append to it.
    virtual void begin(FileWriter& /*writer*/) {}
    // Bytes that stay valid until the next call; empty: the end. `hole` > 0 instead: so many zeros.
    struct Some {
        std::span<const u8> bytes;
        u64 hole = 0;
    };
    virtual Task<Result<Some>> next() = 0;
    // Where bytes can be had without a copy: so many from here on, by `read` on any thread. Asked before next().
    struct Direct {
        u64 at = 0, bytes = 0;
        StripeRead read;
    };
    virtual Direct direct() { return {}; }
    virtual u64 knownData() const { return 0; } // it has at least so many bytes that are not holes
    virtual void taken(u64) {}                  // of direct(): next() goes on behind them
};
class MemorySource final : public Source {
public:
    explicit MemorySource(std::string bytes) : bytes_(std::move(bytes)) {}
    Task<Result<Some>> next() override;

private:
    std::string bytes_;
    bool given_ = false;
};

// All that the source still has goes to the end of what is being written.
Task<Result<>> appendAll(FileWriter& writer, Source& source);

// The bytes of another file, its holes as holes.
class ReaderSource final : public Source {
public:
    explicit ReaderSource(FileReader& reader) : reader_(reader) {}
    Task<Result<Some>> next() override;

private:
    FileReader& reader_;
    u64 at_ = 0;
    std::vector<Buffer> pieces_;
    std::size_t given_ = 0;
};

} // namespace skua::client
