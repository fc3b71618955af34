// From a FileReader into a local descriptor.
#pragma once

#include "client/tree/copy/sum.h"
#include "core/async/ring.h"

namespace skua::client {

struct OutOptions {
    int fd = -1;
    bool positioned = false; // a regular file of our own: written in parallel, holes stay holes
    u64* counter = nullptr;  // is raised, for progress
    Sum* sum = nullptr;
    std::function<void()> pipeClosed{}; // is called before that error is returned; may be null
};
// Errors of the descriptor have its words only: the caller knows the path.
Task<Result<>> copyOut(Ring& ring, FileReader& reader, OutOptions options);

} // namespace skua::client
