// What `umount` waits for. Unlike commitAll(), this leaves open files and leases alone, because the unmount may still
// fail.
#pragma once

#include <memory>
#include <string>
#include "core/async/sync.h"
#include "shard/messages.h"

namespace skua::vfs {

class Vfs;

// Sets `done` when every change that has been acknowledged so far is committed or has failed, except the bytes of open files.
Task<> awaitClosedFiles(Vfs& vfs, std::shared_ptr<Event> done);
// As uncommitted(), but without the files whose commit can still succeed.
std::string lostSoFar(Vfs& vfs);

// Commits everything, several files at a time, then sets `done`; what fails is logged.
Task<> commitAll(Vfs& vfs, std::shared_ptr<Event> done);
// "3 files were not committed: /a, /b, /c", of those whose programs have not heard it; empty: there are none.
std::string uncommitted(Vfs& vfs);
bool anyDue(Vfs& vfs); // something is to be committed
// Logs which files are still open.
void tellWhoIsLeft(Vfs& vfs);
// The shard has refused a change that was decided under a lease.
void decisionLost(Vfs& vfs, const shard::Decision& decision, const Error& why);

} // namespace skua::vfs
