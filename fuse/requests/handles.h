// FileHandle: an open file of the kernel. The kernel keeps its address and gives it back with each request, RELEASE last.
// What goes on after an answer holds the node, not the handle.
#pragma once

#include "client/vfs/file.h"
#include "fuse/kernel/session.h"
#include "fuse/requests/open_files.h"

namespace skua::fuse {

struct FileHandle : vfs::File {
    using File::File;
    bool left = false;     // its process has closed it
    bool uncached = false; // it bypasses the page cache, which other handles still use (open.cc)
    bool flushed = false;  // a descriptor of it was closed since it was last used to ask for a lock
    std::optional<OpenFiles::Listed> listed;
};

inline FileHandle& handleOf(const fuse_file_info& fi) { return *reinterpret_cast<FileHandle*>(fi.fh); }

} // namespace skua::fuse
