// skua: the command line. Commands stand in files of their own; all.h lists them.
#include <filesystem>
#include "client/cli/all.h"
#include "client/cli/interrupt.h"
#include "core/base/config.h"
#include "core/base/log.h"

int main(int argc, char** argv) {
    using namespace skua::cli;
    handleInterrupts();
    skua::raiseFileLimit();
    skua::log::setLevel(skua::log::Level::kError);
    skua::Flags root("skua",
                     "A distributed file system for large data sets. Its paths are written skua:/path; commands that never use "
                     "local files also accept /path.");
    Settings settings;
    root.option("--config", settings.config,
                "Configuration file of the cluster (default: SKUA_CONFIG, ./skua.conf, ~/.config/skua/skua.conf, "
                "/etc/skua/skua.conf, the local cluster's)");
    root.requireCommand();
    Commands all(root, settings);
    // --help lists the commands in this order.
    for (auto* add :
         {addCluster, addSetup,    addStatus, addTop,       addMount,    addCp,        addPut,   addCat,     addLs,
          addTree,    addFind,     addStat,   addDu,        addDf,       addMkdir,     addRmdir, addMv,      addRm,
          addLn,      addTouch,    addChmod,  addXattr,     addVersions, addUndelete,  addPurge, addPolicy,  addPolicyApply,
          addVolume,  addSnapshot, addMirror, addBenchDisk, addBenchIo,  addBenchMeta, addAdmin, addInternal})
        add(all);
    root.example("skua cluster up && skua cp -r /etc skua:/etc && skua ls -l /etc");
    root.parse(argc, argv);
    // These would otherwise act on another cluster than the one that the user has named.
    if (!settings.config.empty()) {
        const std::string& name = all.chosen().name;
        std::error_code ec;
        if (name.starts_with("cluster ") && !all.given("--dir")) {
            if (!std::filesystem::equivalent(settings.config, skua::defaultClusterFolder() + "/skua.conf", ec))
                return usage("`skua cluster` takes the cluster's folder with --dir, not --config");
        } else if (name.starts_with("cluster ") || name == "setup" || name == "bench disk" || name.starts_with("internal ")) {
            fail("warning: --config has no effect on `skua " + name + "`");
        }
    }
    const int code = all.run();
    flushOutput();
    return code;
}
