#include "core/data/checksum_vector.h"

#ifdef __x86_64__
#include <immintrin.h>
#include <cstdlib>
#include <cstring>
#define XXH_INLINE_ALL
#define XXH_VECTOR XXH_AVX512
#ifdef __clang__
#pragma clang attribute push(__attribute__((target("avx512f"))), apply_to = function)
#else
#pragma GCC target("avx512f")
#pragma GCC diagnostic ignored "-Wuninitialized" // GCC bug 105593
#endif
#include <xxhash.h>
#ifdef __clang__
#pragma clang attribute pop
#endif

skua::u64 skua::sumWithAvx512(const void* bytes, std::size_t size) { return XXH3_64bits(bytes, size); }
#endif
