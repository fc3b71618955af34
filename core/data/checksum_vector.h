// XXH3-64 with the wide registers of x86-64. Call one only if the processor has its instructions; plainSum() chooses.
#pragma once

#include <cstddef>
#include "core/base/types.h"

namespace skua {

u64 sumWithAvx2(const void* bytes, std::size_t size);
u64 sumWithAvx512(const void* bytes, std::size_t size);

} // namespace skua
