// Payload: the body of a request, decoded and verified. Sums: checksums that helper threads compute while the caller goes on.
#pragma once

#include "s3/ops/call.h"
#include "s3/protocol/chunks.h"

namespace skua::s3 {

// `co_await settle()` before it is destroyed.
class Sums {
public:
    explicit Sums(Offload& helpers) : helpers_(helpers) {}
    void want(Algorithm algorithm) { sums_.try_emplace(algorithm, algorithm); } // before the first add()
    Task<> add(Buffer bytes);
    Task<> settle() { return adding_.all(); }
    Task<std::map<Algorithm, std::string>> digests(); // once

private:
    Task<> addOnHelper(Buffer bytes);

    Offload& helpers_;
    std::map<Algorithm, Sum> sums_;
    TaskGroup adding_;
};
Outcome<Seal> verifiedSeal(const Claimed& claimed, std::map<Algorithm, std::string> digests);

// `co_await settle()` before it is destroyed.
class Payload final : public Upload {
public:
    explicit Payload(Call& call) : call_(call), sums_(call.helpers) {}
    // Before begin(): the request's x-amz-checksum headers describe something else than its body.
    void ignoreChecksumHeaders() { ownChecksum_ = false; }
    // After begin(): the seal gets this checksum, also if the request has none.
    Outcome<> want(Algorithm algorithm);
    // Checks the headers, and returns the number of decoded bytes if they say it. It refuses more than `most` with `too_long`.
    Outcome<std::optional<u64>> begin(u64 most, const Fault& too_long);
    Task<Outcome<Buffer>> next() override;
    Seal seal() const override { return seal_; }
    Task<> settle() { return sums_.settle(); }

private:
    Task<Outcome<>> verify();

    Call& call_;
    Sums sums_;
    Claimed claimed_;
    std::optional<ChunkDecoder> decoder_;
    std::optional<u64> length_;
    std::optional<Fault> tooLong_;
    u64 most_ = 0, decoded_ = 0;
    bool ended_ = false, ownChecksum_ = true;
    std::optional<Algorithm> wanted_;
    Seal seal_;
};

// The XML document in the body. None: the body is empty.
Task<Outcome<std::optional<Element>>> documentOf(Call& call, std::string_view root, bool own_checksum = true);

} // namespace skua::s3
