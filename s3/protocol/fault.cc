#include "s3/protocol/fault.h"

#include <array>

namespace skua::s3 {

namespace {

struct FaultRow {
    std::string_view code;
    int status;
};
constexpr std::array kFaults{
#define X(name, status) FaultRow{#name, status},
    SKUA_S3_FAULTS(X)
#undef X
};

// A change whose outcome is unknown must be 500: a client takes 4xx to mean that nothing has happened.
Why whyOf(const Error& error) {
    switch (error.code) {
        case Code::NotFound: return Why::NoSuchKey;
        case Code::Denied:
        case Code::NotPermitted:
        case Code::ReadOnly: return Why::AccessDenied;
        case Code::IsDirectory:
        case Code::NotDirectory: return Why::KeyConflict;
        case Code::NoSpace: // As in Linux, an inode that has no room for an attribute gives this code, too.
            return error.detail.ends_with("4 KiB in all") ? Why::MetadataTooLarge : Why::InsufficientStorage;
        case Code::OverQuota: return Why::QuotaExceeded;
        case Code::TooLarge: return Why::EntityTooLarge;
        case Code::Busy:
        case Code::Locked: return Why::SlowDown;
        case Code::NotSupported: // The cluster has not reached the level that the gateway needs.
        case Code::NotLeader:
        case Code::Unavailable: return Why::ServiceUnavailable;
        default: return Why::InternalError;
    }
}

} // namespace

Fault::Fault(const Error& error) : why(whyOf(error)), message(error.message()) {}

std::string_view Fault::code() const { return kFaults[static_cast<std::size_t>(why)].code; }
int Fault::status() const { return kFaults[static_cast<std::size_t>(why)].status; }

} // namespace skua::s3
