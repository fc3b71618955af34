// Precompiled for the unit tests of core/ and s3/ (tests/tests.mk).
#pragma once

#include <gtest/gtest.h>
#include "tools/precompiled/core.h"
