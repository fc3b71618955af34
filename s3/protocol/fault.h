// Fault: an error as S3 names it. Outcome<T> is a value or a Fault; TRY and CO_TRY work on it, and take a Result, too.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include "core/base/result.h"

namespace skua::s3 {

// S3's code, and its HTTP status.
#define SKUA_S3_FAULTS(X)                     \
    X(AuthorizationHeaderMalformed, 400)      \
    X(AuthorizationQueryParametersError, 400) \
    X(BadDigest, 400)                         \
    X(EntityTooLarge, 400)                    \
    X(EntityTooSmall, 400)                    \
    X(IncompleteBody, 400)                    \
    X(InvalidArgument, 400)                   \
    X(InvalidBucketName, 400)                 \
    X(InvalidDigest, 400)                     \
    X(InvalidPart, 400)                       \
    X(InvalidPartOrder, 400)                  \
    X(InvalidPolicyDocument, 400)             \
    X(InvalidRequest, 400)                    \
    X(InvalidTag, 400)                        \
    X(InvalidToken, 400)                      \
    X(InvalidURI, 400)                        \
    X(KeyTooLongError, 400)                   \
    X(MalformedPOSTRequest, 400)              \
    X(MalformedTrailerError, 400)             \
    X(MalformedXML, 400)                      \
    X(MaxMessageLengthExceeded, 400)          \
    X(MaxPostPreDataLengthExceededError, 400) \
    X(MetadataTooLarge, 400)                  \
    X(RequestHeaderSectionTooLarge, 400)      \
    X(RequestTimeout, 400)                    \
    X(XAmzContentSHA256Mismatch, 400)         \
    X(AccessDenied, 403)                      \
    X(AccessForbidden, 403)                   \
    X(InvalidAccessKeyId, 403)                \
    X(QuotaExceeded, 403)                     \
    X(RequestTimeTooSkewed, 403)              \
    X(SignatureDoesNotMatch, 403)             \
    X(NoSuchBucket, 404)                      \
    X(NoSuchCORSConfiguration, 404)           \
    X(NoSuchUpload, 404)                      \
    X(NoSuchKey, 404)                         \
    X(MethodNotAllowed, 405)                  \
    X(BucketAlreadyOwnedByYou, 409)           \
    X(BucketNotEmpty, 409)                    \
    X(ConditionalRequestConflict, 409)        \
    X(KeyConflict, 409)                       \
    X(OperationAborted, 409)                  \
    X(MissingContentLength, 411)              \
    X(PreconditionFailed, 412)                \
    X(InvalidPartNumber, 416)                 \
    X(InvalidRange, 416)                      \
    X(InternalError, 500)                     \
    X(NotImplemented, 501)                    \
    X(ServiceUnavailable, 503)                \
    X(SlowDown, 503)                          \
    X(InsufficientStorage, 507)

enum class Why : u8 {
#define X(name, status) name,
    SKUA_S3_FAULTS(X)
#undef X
};

struct Fault {
    Fault(Why code, std::string text) : why(code), message(std::move(text)) {}
    Fault(const Error& error); // of the cluster

    std::string_view code() const;
    int status() const;

    Why why;
    std::string message;
};

template <class T = Ok>
class [[nodiscard]] Outcome {
public:
    Outcome(T value) : v_(std::in_place_index<0>, std::move(value)) {}
    Outcome(Fault fault) : v_(std::in_place_index<1>, std::move(fault)) {}
    Outcome(const Error& error) : Outcome(Fault(error)) {}

    explicit operator bool() const { return v_.index() == 0; }
    bool is(Why why) const { return !*this && error().why == why; }
    const Fault& error() const { return std::get<1>(v_); }
    T& operator*() { return std::get<0>(v_); }
    const T& operator*() const { return std::get<0>(v_); }
    T* operator->() { return &**this; }
    const T* operator->() const { return &**this; }

private:
    std::variant<T, Fault> v_;
};

} // namespace skua::s3
