// Builds messages for people. Those of administration say what to do, so they can be longer than the detail of an Error that
// travels between processes. All functions are pure.
#pragma once

#include <functional>
#include <string>
#include <vector>
#include "client/wording.h"
#include "core/base/result.h"

namespace skua::admin {

// Receives a sentence for the user while work goes on.
using Tell = std::function<void(const std::string&)>;

// An Error whose detail is a whole message, of any length.
Error wholeError(Code code, std::string message);
// Turns the detail of an error into a whole message, with the words of its code.
template <class T>
Result<T> explained(Result<T> result) {
    if (result) return result;
    return wholeError(result.code(), client::told(result.error()));
}
// As client::told(), but without the usual words for a conflict, which are about files that two clients change.
std::string messageOf(const Error& error);

std::string counted(u64 count, const std::string& thing);                        // "1 disk", "2 disks"
std::string someOf(const std::vector<std::string>& names, std::size_t most = 8); // "a, b and 3 more"
std::string spanText(u64 ms);                                                    // "9 minutes", "40 seconds"

} // namespace skua::admin
