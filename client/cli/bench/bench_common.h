// For `bench`: latencies, and a directory of its own that goes away again.
#pragma once

#include "client/cli/command.h"
#include "core/base/measured.h"
#include "core/base/random.h"

namespace skua::cli {

// A directory ".bench-XXXX" in `parent`; the caller removes it.
inline Task<Result<std::string>> makeBenchDir(FileSystem& fs, std::string parent = "/") {
    const std::string path = client::joinPath(parent, ".bench-" + toHex(randomFromKernel()).substr(8));
    CO_TRY_OK(co_await fs.mkdir(path, 0700, ourOwner()));
    co_return path;
}

} // namespace skua::cli
