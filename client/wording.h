// Puts errors, names and sizes into words for people. The library needs them where its reports contain sentences. All are pure.
#pragma once

#include <string>
#include "core/base/errors.h"

namespace skua::client {

// The message of an error; where its detail says why, not the vaguer words of its code before it.
std::string told(const Error& error);
// As a shell takes it, and as ls(1) shows it: 'my file', 'a'$'\n''b'; unchanged where nothing is special. What is no
// UTF-8, and control characters, become $'\ooo'.
std::string shellQuoted(const std::string& text);
std::string humanBytes(u64 bytes); // "1.5 GiB"

} // namespace skua::client
