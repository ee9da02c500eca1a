#include "node/util/buffer.h"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <new>

#include "node/util/allocator.h"
#include "storage/base/address_space.h"

namespace skein::node {
namespace {

// From this size on a buffer is a mapping of its own: it grows by moving its pages, not its bytes, and goes back to the
// system when it is freed. In the allocator large buffers that grow side by side leave as much again in gaps, which it
// keeps for seconds.
constexpr size_t kMapped = 4u << 20;
constexpr size_t kPage = 4096;

bool IsMapped(size_t capacity) { return capacity >= kMapped; }

// ThreadSanitizer does not follow mremap, and reports a race when another thread gets the old addresses.
#if !defined(__has_feature)
constexpr bool kRemaps = true;
#else
constexpr bool kRemaps = !__has_feature(thread_sanitizer);
#endif

void* Map(void* old, size_t old_capacity, size_t size, size_t capacity) {
  const bool remaps = kRemaps && IsMapped(old_capacity);
  void* const p = remaps ? mremap(old, old_capacity, capacity, MREMAP_MAYMOVE)
                         : mmap(nullptr, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (p == MAP_FAILED) return nullptr;
  if (remaps || old == nullptr) return p;
  std::memcpy(p, old, size);
  if (IsMapped(old_capacity)) {
    munmap(old, old_capacity);
  } else {
    std::free(old);
  }
  return p;
}

std::atomic<uint64_t> growths_until_failure{0};

bool IsGrowthMadeToFail() {
  uint64_t left = growths_until_failure.load(std::memory_order_relaxed);
  while (left != 0 && !growths_until_failure.compare_exchange_weak(left, left - 1)) {
  }
  return left == 1;
}

}  // namespace

uint64_t FailBufferGrowth(uint64_t nth) { return growths_until_failure.exchange(nth); }

void Buffer::Grow(size_t n) {
  if (!TryGrow(n, /*keeps_margin=*/false)) throw std::bad_alloc();
}

bool Buffer::TryGrow(size_t n, bool keeps_margin) {
  constexpr size_t kDoubling = 1u << 20;
  const size_t need = size_ + n;
  const size_t step = capacity_ <= kDoubling ? capacity_ : capacity_ / 2;
  size_t capacity = std::max<size_t>(256, std::max(need, capacity_ + step));
  // Only a buffer that may hold more than 1 MiB has to grow with TryReserve.
  if (need <= kDoubling) capacity = std::min(capacity, kDoubling);
  if (need > kDoubling && IsGrowthMadeToFail()) return false;
  if (keeps_margin && need > kDoubling &&
      !(IsMapped(capacity) ? storage::CanMap(capacity - capacity_) : storage::CanAllocate(capacity))) {
    return false;
  }
  void* p;
  if (IsMapped(capacity)) {
    capacity = (capacity + kPage - 1) & ~(kPage - 1);
    p = Map(data_, capacity_, size_, capacity);
  } else {
    p = std::realloc(data_, capacity);
  }
  if (p == nullptr) return false;
  data_ = static_cast<char*>(p);
  capacity_ = capacity;
  return true;
}

void Buffer::Shrink() {
  if (!IsMapped(capacity_) || size_ > capacity_ / 4) return;
  Buffer smaller;
  if (!smaller.TryReserve(size_)) return;
  smaller.Append(view());
  *this = std::move(smaller);
}

void Buffer::Free() {
  if (IsMapped(capacity_)) {
    munmap(data_, capacity_);
  } else {
    std::free(data_);
  }
}

}  // namespace skein::node
