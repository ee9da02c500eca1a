// Highway includes this file once for each instruction set, so it cannot be joined with other sources.
#include "storage/search/vector/kernels.h"

#include <cstdint>
#include <cstring>

// Searches wait for memory, so registers wider than those of AVX2 or NEON are not worth their compile time. Highway
// gives the better instruction sets lower bits.
#ifndef HWY_DISABLED_TARGETS
#define HWY_DISABLED_TARGETS ((HWY_AVX2 - 1) | HWY_SSSE3 | HWY_SVE | HWY_SVE2 | HWY_SVE_256 | HWY_SVE2_128)
#endif
#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "storage/search/vector/kernels.cc"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace skein::storage::search::ann::HWY_NAMESPACE {

namespace hn = hwy::HWY_NAMESPACE;

// Loads the elements of type T from position `at`, and widens them to the lanes of `d`.
template <typename T, typename D>
HWY_INLINE hn::Vec<D> LoadWide(D d, const char* elements, size_t at) {
  const auto narrow = hn::LoadU(hn::Rebind<T, D>(), reinterpret_cast<const T*>(elements) + at);
  if constexpr (sizeof(T) == sizeof(hn::TFromD<D>)) {
    return narrow;
  } else {
    return hn::PromoteTo(d, narrow);
  }
}

template <typename T, bool kDifference, typename D>
HWY_INLINE hn::Vec<D> Products(D d, const char* a, const char* b, size_t at) {
  const auto x = LoadWide<T>(d, a, at), y = LoadWide<T>(d, b, at);
  return kDifference ? hn::Mul(hn::Sub(x, y), hn::Sub(x, y)) : hn::Mul(x, y);
}

// Nodes with different processors must agree on every distance, or merged results would order equal vectors by node.
// So there are always kBlock partial sums, for which narrow registers take several passes, and no fused multiply-add.
template <typename T, typename Sum, bool kDifference>
double FloatKernel(const char* a, const char* b, size_t count) {
  constexpr size_t kWidth = 32 / sizeof(Sum), kBlock = 4 * kWidth;
  const hn::CappedTag<Sum, kWidth> d;
  const size_t rest = count % kBlock, whole = count - rest;
  alignas(32) char tails[2][kBlock * sizeof(T)];
  if (rest != 0) {
    std::memset(tails, 0, sizeof(tails));
    std::memcpy(tails[0], a + whole * sizeof(T), rest * sizeof(T));
    std::memcpy(tails[1], b + whole * sizeof(T), rest * sizeof(T));
  }
  Sum sums[kWidth];
  for (size_t lane = 0; lane < kWidth; lane += hn::Lanes(d)) {
    auto s0 = hn::Zero(d), s1 = s0, s2 = s0, s3 = s0;
    for (size_t at = lane; at < whole; at += kBlock) {
      s0 = hn::Add(s0, Products<T, kDifference>(d, a, b, at));
      s1 = hn::Add(s1, Products<T, kDifference>(d, a, b, at + kWidth));
      s2 = hn::Add(s2, Products<T, kDifference>(d, a, b, at + 2 * kWidth));
      s3 = hn::Add(s3, Products<T, kDifference>(d, a, b, at + 3 * kWidth));
    }
    for (size_t at = lane; at < rest; at += kWidth)
      s0 = hn::Add(s0, Products<T, kDifference>(d, tails[0], tails[1], at));
    hn::StoreU(hn::Add(hn::Add(s0, s1), hn::Add(s2, s3)), d, sums + lane);
  }
  Sum total = 0;
  for (const Sum sum : sums) total += sum;
  return total;
}

template <typename T, bool kDifference, typename V>
HWY_INLINE void AddIntegerProducts(const char* a, const char* b, size_t at, V& low, V& high) {
  const hn::ScalableTag<int16_t> d;
  auto x = LoadWide<T>(d, a, at), y = LoadWide<T>(d, b, at);
  if constexpr (kDifference) x = y = hn::Sub(x, y);
  low = hn::ReorderWidenMulAccumulate(hn::ScalableTag<int32_t>(), x, y, low, high);
}

// The largest sum, 32,768 times the square of 255, fits into 31 bits.
template <typename T, bool kDifference>
double IntegerKernel(const char* a, const char* b, size_t count) {
  const hn::ScalableTag<int32_t> d;
  const size_t lanes = hn::Lanes(hn::ScalableTag<int16_t>());
  auto s0 = hn::Zero(d), s1 = s0, s2 = s0, s3 = s0;
  size_t at = 0;
  for (; at + 2 * lanes <= count; at += 2 * lanes) {
    AddIntegerProducts<T, kDifference>(a, b, at, s0, s1);
    AddIntegerProducts<T, kDifference>(a, b, at + lanes, s2, s3);
  }
  int32_t total = hn::GetLane(hn::SumOfLanes(d, hn::Add(hn::Add(s0, s1), hn::Add(s2, s3))));
  for (; at < count; ++at) {
    const auto x = static_cast<T>(a[at]), y = static_cast<T>(b[at]);
    total += kDifference ? (x - y) * (x - y) : x * y;
  }
  return total;
}

const KernelTable* TableOfTarget() {
  static constexpr KernelTable kTable = {{
      {FloatKernel<float, float, false>, FloatKernel<float, float, true>},
      {FloatKernel<double, double, false>, FloatKernel<double, double, true>},
      {FloatKernel<hwy::bfloat16_t, float, false>, FloatKernel<hwy::bfloat16_t, float, true>},
      {FloatKernel<hwy::float16_t, float, false>, FloatKernel<hwy::float16_t, float, true>},
      {IntegerKernel<int8_t, false>, IntegerKernel<int8_t, true>},
      {IntegerKernel<uint8_t, false>, IntegerKernel<uint8_t, true>},
  }};
  return &kTable;
}

}  // namespace skein::storage::search::ann::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace skein::storage::search::ann {

HWY_EXPORT(TableOfTarget);

const KernelTable& ChooseKernels() { return *HWY_DYNAMIC_DISPATCH(TableOfTarget)(); }

}  // namespace skein::storage::search::ann
#endif
