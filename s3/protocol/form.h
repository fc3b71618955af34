// The body of a POST form (multipart/form-data), and the policy that its signer has attached. Pure.
#pragma once

#include "s3/protocol/message.h"

namespace skua::s3 {

inline constexpr std::size_t kMostFormBytes = 32u << 10; // before the file, and after it

// The fields come first, and then the one named `file`. Fields after it count for nothing, as in S3.
class FormDecoder {
public:
    static Outcome<FormDecoder> of(std::string_view content_type);
    // Takes the next bytes of the body.
    Outcome<> take(std::string_view bytes);

    bool hasFields() const { return phase_ != Phase::kFields; }
    // With their names in lower case. ${filename} is replaced in the key.
    const Pairs& fields() const { return fields_; }
    // The bytes of the file that have come since the last call.
    std::string takeFile() { return std::exchange(file_, {}); }
    bool hasWholeFile() const { return phase_ == Phase::kEpilogue; }

private:
    enum class Phase : u8 { kFields, kFile, kEpilogue };
    Outcome<> takeFields();

    std::string delimiter_, input_ = "\r\n", file_;
    Pairs fields_;
    Phase phase_ = Phase::kFields;
    std::size_t at_ = 0; // in input_: behind the last field
};

struct FileSizes {
    u64 least = 0, most = ~u64{0};
};
// Checks the fields against their policy, whose signature the caller has verified.
Outcome<FileSizes> checkPolicy(const Pairs& fields, const std::string& bucket, u64 now);

} // namespace skua::s3
