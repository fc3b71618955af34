// Troubles: what is wrong with this process, in sentences.
#include "blocks/service.h"

namespace skua::blocks {

Task<Result<Troubles::Reply>> Service::handle(Troubles, Call&) { co_return Troubles::Reply{troubles()}; }

} // namespace skua::blocks
