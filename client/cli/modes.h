// Permissions as people write them.
#pragma once

#include <string>
#include "client/cli/command.h"
#include "client/vfs/paths/access.h"

namespace skua::cli {

// "644", "u+x,go-w", "a=rX" applied to st_mode `mode`: the permission bits. Invalid: it is neither.
// As with chmod(1), "+w" does not set the bits of the umask, and a directory keeps setgid unless the text names it or has five
// digits.
Result<u32> applyMode(const std::string& text, u32 mode, u32 umask = 0);

u32 ourUmask();
// The user who runs the command. Without a default ACL, only the owner may write to new files, whatever the umask allows.
client::Creator ourCreator(std::optional<u32> mode = {});
// The value of --mode, such as "644"; none if the option was not given.
Result<std::optional<u32>> givenMode(const Commands& all, const std::string& text);

} // namespace skua::cli
