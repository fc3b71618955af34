// Whether this process has run out of file descriptors. Thread-safe.
#pragma once

#include <string>
#include "core/base/types.h"

namespace skua {

// How the sentence of descriptorTrouble() begins. `skua status` recognises it, so it must not change.
inline constexpr const char* kNoDescriptors = "This process has too many open files";

// How many files and connections the process may have open.
u64 descriptorLimit();
// The caller has got EMFILE or ENFILE.
void noteNoDescriptor();
// A sentence for `skua status` and /healthz, if the process has no descriptor left or had none within the last 30 s. Else empty.
std::string descriptorTrouble();

} // namespace skua
