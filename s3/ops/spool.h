// Spool: stands between an upload and the file's writer, and passes the bytes on only in whole spans.
//
// So a slow sender keeps no block open, and none of the memory that writing needs. The bytes wait in memory while the loop has
// some for that, and else in a temporary file without a name.
#pragma once

#include <deque>
#include "s3/ops/payload.h"

namespace skua::s3 {

class Spool final : public Upload {
public:
    Spool(Call& call, Upload& from, std::optional<u64> size) : call_(call), from_(from), size_(size) {}
    ~Spool() override;
    Spool(const Spool&) = delete;

    void feed(client::FileWriter& writer) override;
    Task<Outcome<Buffer>> next() override;
    Seal seal() const override { return from_.seal(); }

private:
    struct Piece {
        Buffer bytes; // They count against the spool's room. Empty: they are in the file.
        u64 size = 0, offset = 0;
    };
    Task<Outcome<>> nextSpan();
    Task<> gather(Outcome<>& outcome, Event& done);
    Task<Outcome<>> keep(Buffer bytes);
    Task<Outcome<Buffer>> takeOut();
    Task<Outcome<>> stopWriting();
    Task<Outcome<>> onFile(bool writes, Buffer bytes, u64 offset);

    Call& call_;
    Upload& from_;
    const std::optional<u64> size_;
    client::FileWriter* writer_ = nullptr;
    std::deque<Piece> pieces_;
    Buffer rest_;                // of the last piece that was taken out
    u64 gathered_ = 0, due_ = 0; // bytes that are here, and those of them that belong to the writer's present span
    u64 writing_ = 0;            // of the room for that
    u64 fileEnd_ = 0;
    int file_ = -1;
    bool ended_ = false;
};

// Stores the object through a spool. Afterwards, also after a failure, `from` has settled. `size` is none if it is not known.
Task<Outcome<Attributes>> spoolObject(Call& call, const NewObject& object, SummedUpload& from, std::optional<u64> size);

} // namespace skua::s3
