// The numbers of a build. `skua --version` prints them.
//
// A level names what a build can do: level N means protocol N between processes and format N on disks. A build speaks and
// opens every level from kOldestLevel to kLevel.
#pragma once

#include <string>
#include "core/base/types.h"

namespace skua {

#ifdef SKUA_VERSION
inline constexpr const char* kRelease = SKUA_VERSION;
#else
inline constexpr const char* kRelease = "0.0.0";
#endif
inline constexpr u32 kOldestLevel = 2; // release 7b0b4ae
inline constexpr u32 kLevel = 12;
inline constexpr u32 kProtocol = 12;   // of frames and messages: the highest that we speak (core/net/security/handshake.h)
inline constexpr u32 kFormat = kLevel; // of servers' folders: the highest that we open (core/base/folder_format.h)

inline std::string versionText() {
    return std::string("release ") + kRelease + ", protocol " + std::to_string(kProtocol) + ", format " + std::to_string(kFormat);
}

} // namespace skua
