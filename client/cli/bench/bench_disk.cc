// bench disk: what the disk itself can do, by skua-blocks.
#include "client/cli/all.h"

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
            std::vector<std::string> command{"skua-blocks", "bench", o->path, "--mib", std::to_string(o->mib)};
            command.insert(command.end(), {"--depth", std::to_string(o->depth), "--seconds", std::to_string(o->seconds)});
            if (o->json) command.push_back("--json");
            return execProgram(command);
        });
    f.positional("DIR", o->path, "A folder on the disk; the test file in it is removed afterwards");
    f.option("--mib", o->mib, kInMib, "Size of the test file, MiB");
    f.option("--depth", o->depth, "Small requests are measured one at a time, and this many at a time");
    f.option("--seconds", o->seconds, "Duration of each workload; sequential ones cover the file at least once");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
