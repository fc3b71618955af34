// Operations: what libfuse calls. Each takes the request over and starts its coroutine; nothing waits here.
#pragma once

#include "fuse/kernel/session.h"

namespace skua::fuse {

// The table for Session::make; `user` must be a Mount.
fuse_lowlevel_ops operations();

// Each file of requests/ enters its own operations.
void addLookupRequests(fuse_lowlevel_ops& ops);
void addAttributeRequests(fuse_lowlevel_ops& ops);
void addXattrRequests(fuse_lowlevel_ops& ops);
void addNameRequests(fuse_lowlevel_ops& ops);
void addDirectoryRequests(fuse_lowlevel_ops& ops);
void addOpenRequests(fuse_lowlevel_ops& ops);
void addDataRequests(fuse_lowlevel_ops& ops);
void addLockRequests(fuse_lowlevel_ops& ops);
void addCloseRequests(fuse_lowlevel_ops& ops);

} // namespace skua::fuse
