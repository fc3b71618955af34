#include "client/cli/bench/bench_common.h"

#include "core/base/config.h"
#include "core/base/random.h"

namespace skua::cli {

Task<Result<std::string>> makeBenchDir(FileSystem& fs, std::string parent) {
    const std::string path = client::joinPath(parent, ".bench-" + toHex(randomFromKernel()).substr(8));
    CO_TRY_OK(co_await fs.mkdir(path, 0700, ourOwner()));
    co_return path;
}

} // namespace skua::cli
