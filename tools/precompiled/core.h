// Precompiled for core/ and s3/protocol (tools/compile.mk), and part of the other precompiled headers.
#pragma once

#include <fmt/format.h>
#include <algorithm>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <thread>
#include <unordered_map>
#include "core/async/sync.h"
#include "core/base/log.h"
#include "core/net/transport.h"
#include "core/wire/level.h"
