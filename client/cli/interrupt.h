// Ctrl-C: what is unfinished is removed, and the program ends 130 (SIGTERM: 143). Remote files need nothing:
// an interrupted copy has no name yet.
#pragma once

#include "client/tree/copy/local_files.h"

namespace skua::cli {

using client::Temporary; // An interrupt removes these files.

void handleInterrupts();

// While it exists, the first signal only makes pending() true, so that the command can remove what it has stored in the cluster.
// The destructor then ends the program. Another signal, two seconds or more after the first, ends it at once.
class DelayedInterrupt {
public:
    DelayedInterrupt();
    ~DelayedInterrupt();
    DelayedInterrupt(const DelayedInterrupt&) = delete;
    static bool pending();
};

} // namespace skua::cli
