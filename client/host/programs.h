// Runs other programs of this machine. No shell is involved, so a word may have any byte. Blocking calls.
#pragma once

#include <string>
#include <vector>
#include "core/base/result.h"

namespace skua::host {

using Command = std::vector<std::string>; // the program and its arguments

// Finds one of our programs, such as "skua-shard", beside this program or in ../libexec/skua.
Result<std::string> findProgram(const std::string& name);
// For exec(): pointers into `command`, and a null pointer.
std::vector<char*> pointersTo(const Command& command);

// The program shares with us the standard streams that are not named here.
struct Streams {
    std::vector<int> to_file{};
    std::string file = "/dev/null"; // is emptied first, or made for the owner only
    int captured = -1;
};
struct Finished {
    int code = 0; // the exit code; 1 after a signal
    std::string captured;
};
// Runs a program to its end, and searches PATH for it. An Error means that it could not be started.
Result<Finished> runProgram(const Command& command, const Streams& streams);

} // namespace skua::host
