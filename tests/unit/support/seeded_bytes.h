// The contents of test files. Tests make gigabytes of them, so this is compiled with optimisation, unlike the tests themselves.
#pragma once

#include <string>
#include "core/base/types.h"

namespace skua::test {

// Random bytes, which are the same for the same seed.
std::string seededBytes(u64 size, u64 seed);

} // namespace skua::test
