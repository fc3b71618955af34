// PostObject: an upload from an HTML form. Its signature is in its body, so the fields are read before the key is known.
#pragma once

#include "s3/ops/call.h"
#include "s3/protocol/form.h"

namespace skua::s3 {

inline bool isForm(const Request& request) {
    return request.method == "POST" && !request.bucket.empty() && request.key.empty() && request.query.empty();
}
// Reads the body up to the beginning of the file.
Task<Outcome<FormDecoder>> readFields(Connection& connection);
Answer postObject(Call& call, FormDecoder& form);

} // namespace skua::s3
