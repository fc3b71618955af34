// Commands: what `skua` can do, one file each. A command adds itself to the Flags (names, help, example: the
// man pages and the completion come from the same declarations) and says what to run.
//
//   void addLs(Commands& all) {
//       auto o = std::make_shared<LsOptions>();
//       Flags& f = all.add("ls", "Lists a directory", "skua ls -l /data", [o] { return ls(*o); });
//       f.positional("PATH", o->path, "What to list");
//   }
//
// Exit codes: 0 fine, 1 failed, 2 usage. Messages go to stderr and name the path, what happened, what to do.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>
#include "client/admin/sentences.h"
#include "client/process.h"
#include "client/tree/walk.h"
#include "client/wording.h"
#include "core/base/flags.h"
#include "core/base/values.h"

namespace skua::cli {

using client::Client;
using client::FileSystem;
using client::isRemote;
using client::remotePath;

inline constexpr int kFine = 0, kFailed = 1, kUsage = 2;

struct Settings {
    std::string config; // --config
};

class Commands {
public:
    Commands(Flags& root, Settings& settings) : settings(settings), root_(root) {}
    // Returns the exit code. An Error is about the command line: its detail is printed, and the code is kUsage.
    using Run = std::function<Result<int>()>;
    // `name` may be several words ("admin key add"): the groups before the last are made once.
    Flags& add(const std::string& name, const std::string& help, const std::string& example, Run run);

    struct Command {
        std::string name, help, example;
        Flags* flags = nullptr;
        Run run;
    };
    const std::vector<Command>& all() const { return all_; }
    // These three need a command line that was parsed and that names a command.
    const Command& chosen() const;
    bool given(const std::string& option) const { return chosen().flags->given(option); }
    int run() const; // returns the exit code

    Settings& settings;

private:
    Flags& root_;
    std::map<std::string, Flags*> groups_;
    std::vector<Command> all_;
};

// --- for commands ----------------------------------------------------------------------------------------------

// What print() left in the buffer goes out now; if it cannot, the process says so and ends with 1.
void flushOutput(bool fine = true);
// The program that read our output has enough: ends with 1, silently.
[[noreturn]] void pipeClosed();
using client::told;
// Prints "skua: message" to stderr; gives kFailed.
int fail(const Error& error);
int fail(const std::string& message);
int usage(const std::string& message);
void printWarning(const std::string& message); // as fail()
void printProgress(const std::string& line);   // to stderr, as it is
// Returns the exit code of a command that passes errors up, and prints its error.
inline int exitCode(const Result<int>& done) { return done ? *done : fail(done.error()); }
// Puts the name of the option in front of the reason why its value is refused.
template <class T>
Result<T> ofOption(const std::string& option, Result<T> parsed) {
    if (parsed) return parsed;
    return admin::wholeError(Code::Invalid, option + ": " + parsed.error().detail);
}
void print(const char* text);
void print(const std::string& text); // to stdout; a closed pipe ends the program silently
void print(const nlohmann::json& value);
// A list that is printed as it is made: nothing of it stays in memory.
class JsonList {
public:
    void add(const nlohmann::json& value);
    void end(); // always, once

private:
    bool any_ = false;
};

// Runs `work` with a started client. Errors of both are printed.
int withClient(const Settings& settings, const std::function<Task<Result<>>(Client&)>& work);
int withClient(client::Process& process, const std::function<Task<Result<>>(Client&)>& work);
// The same, with exit codes of its own.
int withClientCode(const Settings& settings, const std::function<Task<int>(Client&)>& work);
// `limits`: of metadata requests. `administrator`: as in ProcessOptions.
using ProcessWork = std::function<Result<int>(client::Process&)>;
int withProcess(const Settings& settings, const ProcessWork& work, net::CallerLimits limits = {},
                const std::string& administrator = {});

// Runs `work` with a path as the user wrote it. One that is no path in SkuaFS is a usage error.
using PathWork = std::function<Task<Result<>>(FileSystem&, std::string)>;
int forPath(const Settings& settings, const std::string& text, const PathWork& work);
// The same with several paths, in order. It goes on after a failure, and fails in the end.
int forEachPath(const Settings& settings, const std::vector<std::string>& texts, const PathWork& work);
// A walk that reports on stderr each directory that it cannot list.
inline client::Walk reportingWalk(u32 depth_most = ~0u) {
    return {[](const Error& error) { fail(error); }, depth_most};
}

// Replaces this process by one of our programs. It returns only if that fails.
int execProgram(const std::vector<std::string>& command);

using client::shellQuoted;
// For stdout: quoted on a terminal, the very bytes elsewhere.
std::string shownName(const std::string& name);

client::Owner ourOwner(); // of new files: the user who runs us
using client::humanBytes;
std::string humanTime(Wall wall); // "2026-11-22 13:05"
std::string modeText(u32 mode);   // "drwxr-xr-x"
nlohmann::json toJson(Client& client, const Attributes& a);

} // namespace skua::cli
