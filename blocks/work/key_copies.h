// Keeps the list of named keys in the file `keys` of every disk. A server that starts while the registry is away lets
// clients in by the newest copy. A disk that hangs delays only its own copy. Everything runs on the ring's thread.
#pragma once

#include "blocks/service.h"

namespace skua::blocks {

// Starts to write the copies that are out of date.
void updateKeyCopies(Service& service);
// It blocks. A disk without the file has an empty list.
Result<net::KeyList> readKeyCopy(const std::string& disk);

} // namespace skua::blocks
