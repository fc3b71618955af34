// Payload: the body of a request, decoded and verified. SummedUpload: what it shares with the other sources of an object.
#pragma once

#include "s3/ops/call.h"
#include "s3/protocol/chunks.h"

namespace skua::s3 {

// An upload whose checksums helper threads compute while the caller goes on. `co_await settle()` before it is destroyed.
class SummedUpload : public Upload {
public:
    // Before the first bytes: the seal gets this checksum, also if the request has none.
    Outcome<> want(Algorithm algorithm);
    Seal seal() const override { return seal_; }
    Task<> settle() { return adding_.all(); }

protected:
    explicit SummedUpload(Call& call) : call_(call) { compute(Algorithm::kMd5); }
    void expect(Claimed claimed); // before want() and add()
    Task<> add(Buffer bytes);
    // After the last bytes: compares their sums with the claimed ones, and makes the seal.
    Task<Outcome<>> finish();

    Call& call_;
    Claimed claimed_;

private:
    void compute(Algorithm algorithm) { sums_.try_emplace(algorithm, algorithm); }
    Task<> addOnHelper(Buffer bytes);

    std::map<Algorithm, Sum> sums_;
    TaskGroup adding_;
    std::optional<Algorithm> wanted_;
    Seal seal_;
};

class Payload final : public SummedUpload {
public:
    // Without `own_checksum`, the request's x-amz-checksum headers describe something else than its body.
    explicit Payload(Call& call, bool own_checksum = true) : SummedUpload(call), ownChecksum_(own_checksum) {}
    // Before want(): checks the headers, and returns the number of decoded bytes if they say it. It refuses more than `most` with
    // `too_long`.
    Outcome<std::optional<u64>> begin(u64 most, const Fault& too_long);
    Task<Outcome<Buffer>> next() override;

private:
    Task<Outcome<>> verify();

    const bool ownChecksum_;
    std::optional<ChunkDecoder> decoder_;
    std::optional<u64> length_;
    std::optional<Fault> tooLong_;
    u64 most_ = 0, decoded_ = 0;
    bool ended_ = false;
};

// The XML document in the body. None: the body is empty.
Task<Outcome<std::optional<Element>>> documentOf(Call& call, std::string_view root, bool own_checksum = true);

} // namespace skua::s3
