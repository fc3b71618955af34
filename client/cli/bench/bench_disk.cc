// bench disk: what the disk itself can do, by skua-blocks.
#include <unistd.h>
#include "client/cli/all.h"
#include "client/cli/cluster/local_cluster.h"

namespace skua::cli {

void addBenchDisk(Commands& all) {
    struct Options {
        std::string path;
        u64 mib = 512;
        u32 depth = 32;
        double seconds = 0.5;
        bool json = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f =
        all.add("bench disk", "Measures the disk under a folder, with io_uring and O_DIRECT", "skua bench disk /data", [o] {
            auto program = findProgram("skua-blocks");
            if (!program) return fail(program.error());
            const std::string mib = std::to_string(o->mib), depth = std::to_string(o->depth),
                              seconds = std::to_string(o->seconds);
            std::vector<const char*> words{"skua-blocks", "bench", o->path.c_str(), "--mib", mib.c_str()};
            words.insert(words.end(), {"--depth", depth.c_str(), "--seconds", seconds.c_str()});
            if (o->json) words.push_back("--json");
            words.push_back(nullptr);
            execv(program->c_str(), const_cast<char* const*>(words.data()));
            return fail(*program + " cannot be run");
        });
    f.positional("DIR", o->path, "A folder on the disk; the test file in it is removed afterwards");
    f.option("--mib", o->mib, kInMib, "Size of the test file, MiB");
    f.option("--depth", o->depth, "Small requests are measured one at a time, and this many at a time");
    f.option("--seconds", o->seconds, "Duration of each workload; sequential ones cover the file at least once");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
