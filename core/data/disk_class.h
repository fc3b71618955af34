// Disk classes: which kind of disk a policy wants for a span, and which kind each disk of a block server is. Pure.
//
// A policy's `class` is text: `[UP_TO:]CLASS,...`, as in "1M:ssd,hdd". A span belongs to the first step within whose UP_TO it
// ends, so small files go to one class and large ones to another. Behind the last step, any disk will do. Text of another form
// is the name of one class. Clients of earlier releases take all text for a name, which no disk has, and so use any disk.
#pragma once

#include <map>
#include <string>
#include <vector>
#include "core/base/result.h"
#include "core/base/types.h"

namespace skua {

inline constexpr std::size_t kMaxClassName = 32;

struct ClassStep {
    u64 up_to = ~u64{0}; // bytes of the file
    std::string name;
};

// Invalid: the text has a colon, but is not a list of growing steps. The message says how to write it.
Result<std::vector<ClassStep>> parseClassSteps(const std::string& text);

// Returns the class for a span that ends at byte `end` of its file. Empty: any.
std::string classFor(const std::string& text, u64 end);

// Reads `skua-blocks --class`, which is `[DIR=]CLASS,...`, and returns the class of each of `dirs`. A class without a DIR is that
// of all other disks. Invalid: a DIR is not among `dirs`, a disk gets two classes, or a name is too long.
Result<std::map<std::string, std::string>> classesOfDisks(const std::string& text, const std::vector<std::string>& dirs);

} // namespace skua
