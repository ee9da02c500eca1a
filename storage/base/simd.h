// Run-time choice of vector instructions. The binary itself needs only the baseline of its architecture.
#ifndef SKEIN_STORAGE_BASE_SIMD_H_
#define SKEIN_STORAGE_BASE_SIMD_H_

#include <cstdint>

namespace skein::storage {

// Each level includes those before it.
enum class Simd : uint8_t {
  kPortable,
  kAvx2,    // with POPCNT
  kAvx512,  // with BW, VBMI and VPOPCNTDQ
};

// The highest level that this processor supports. Any thread.
inline Simd SupportedSimd() {
#if defined(__x86_64__)
  if (!__builtin_cpu_supports("avx2") || !__builtin_cpu_supports("popcnt")) return Simd::kPortable;
  const bool wide = __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw") &&
                    __builtin_cpu_supports("avx512vbmi") && __builtin_cpu_supports("avx512vpopcntdq");
  return wide ? Simd::kAvx512 : Simd::kAvx2;
#else
  return Simd::kPortable;
#endif
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_SIMD_H_
