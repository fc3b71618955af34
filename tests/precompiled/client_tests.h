// Precompiled for the unit tests of client/ and fuse/ (tests/tests.mk).
#pragma once

#include <gtest/gtest.h>
#include "tests/unit/support/client_world.h"
#include "tools/precompiled/client.h"
