#include "core/base/result.h"

namespace skua {

Failure::Failure(const Error& e) : error(e) { CHECK(error.code != Code::Ok); }
Failure::Failure(Error&& e) : error(std::move(e)) { CHECK(error.code != Code::Ok); }
Failure::Failure(Code c) : error(c) { CHECK(c != Code::Ok); }

} // namespace skua
