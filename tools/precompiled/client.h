// Precompiled for client/, fuse/ and s3/ (tools/compile.mk).
#pragma once

#include "client/client.h"
#include "client/process.h"
#include "client/vfs/paths/files.h"
#include "client/vfs/vfs.h"
#include "tools/precompiled/core.h"
