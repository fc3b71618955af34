// Chooses the operation of a request. A parameter, a condition or an x-amz header that the operation does not know gets
// NotImplemented, so that nothing is ignored. Pure.
#pragma once

#include "s3/ops/call.h"

namespace skua::s3 {

enum class Scope : u8 { kService, kBucket, kObject };

struct Route {
    std::string_view name, method;
    Scope scope;
    std::string_view markers; // the parameters and headers that choose it, separated by spaces
    Answer (*run)(Call&);
    // What it understands, separated by spaces. A name that ends with '-' stands for all that begin so.
    std::string_view parameters{}, headers{};
};
Outcome<const Route*> routeOf(const Request& request);

} // namespace skua::s3
