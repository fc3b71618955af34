// The web page that shows the cluster's state (docs/operating/operations.md, "Monitoring"): one HTML file without outside
// resources. It asks for /overview.json (overview.h) every two seconds, and computes rates from its counters.
//
// It inserts names as text, never as markup, because anybody who starts a server chooses its name.
#pragma once

namespace skua::registry {

extern const char* const kPage;

} // namespace skua::registry
