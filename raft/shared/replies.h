// Replies: gives requests their answers, and tells admission.h that they have them.
//
// Thread-safety: none; pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>
#include "raft/shared/admission.h"
#include "raft/shared/effects.h"

namespace skua::raft {

inline constexpr std::size_t kMaxReplyBytes = (8u << 20) - 65'536; // of a body: a frame has its limit
inline constexpr std::size_t kMaxJoinedBytes = 4u << 20;           // of all copies of an answer that many wait for

class Replies {
public:
    explicit Replies(const AdmissionLimits& limits) : admission_(limits) {}

    // Token 0: nobody asked. `age`: of the group, which its log has (Requests::toldAge); 0: not told.
    void give(u64 token, Age age, Error error, std::string body, Effects& out);
    // The same answer to all who asked the same.
    void give(u64 token, const std::vector<u64>& also, Age age, const Error& error, std::string body, Effects& out);
    // Nothing was done: the same request may come again, under its id.
    void busy(u64 token, Age age, std::string_view why, Effects& out);
    // Another host decides what became of them: they have to ask there.
    void lose(const std::vector<u64>& tokens, Effects& out);

    Admission& admission() { return admission_; }
    const Admission& admission() const { return admission_; }
    std::size_t bytes() const { return bytes_; } // in the bodies of all answers since the start

private:
    Admission admission_;
    std::size_t bytes_ = 0;
};

} // namespace skua::raft
