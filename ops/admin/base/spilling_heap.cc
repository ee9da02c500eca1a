#include "ops/admin/base/spilling_heap.h"

#include <fcntl.h>
#include <jemalloc/jemalloc.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <fstream>
#include <memory>
#include <string_view>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/scratch_file.h"

// Null unless jemalloc is linked.
extern "C" {
decltype(mallctl) mallctl __attribute__((weak));
}

namespace skein::admin {
namespace {

// A jemalloc arena. See arena.<i>.extent_hooks in jemalloc's manual.
class SpillArena : private extent_hooks_t {
 public:
  // Null if there can be none. It is never destroyed, because allocations may last until the process ends.
  static const SpillArena* Get() {
    static const SpillArena* const arena = Create().release();
    return arena;
  }
  unsigned index() const { return index_; }

 private:
  static constexpr size_t kMaxOrdinaryBytes = size_t{24} << 20, kGrowthBytes = size_t{4} << 20;
  static constexpr size_t kMaxFileBytes = size_t{128} << 30;  // fits the 39 address bits of some arm64 kernels

  SpillArena() : extent_hooks_t{} {}

  static std::unique_ptr<SpillArena> Create() {
    std::unique_ptr<SpillArena> arena(new SpillArena);
    if (mallctl == nullptr || !arena->MapFile() || !arena->Register()) return nullptr;
    return arena;
  }

  bool MapFile() {
    file_ = ScratchFile::Create().value_or(nullptr);
    struct statfs disk {};
    if (file_ == nullptr || fstatfs(file_->fd(), &disk) != 0 || disk.f_type == TMPFS_MAGIC) return false;
    mapping_ = file_->Map(kMaxFileBytes).value_or(nullptr);
    if (mapping_ == nullptr) return false;
    for (const int advice : {MADV_DONTDUMP, MADV_RANDOM}) madvise(mapping_.get(), kMaxFileBytes, advice);
    return true;
  }

  bool Register() {
    size_t hooks_size = sizeof(void*), index_size = sizeof(index_);
    if (mallctl("arena.0.extent_hooks", &defaults_, &hooks_size, nullptr, 0) != 0) return false;
    if (mallctl("arenas.create", &index_, &index_size, nullptr, 0) != 0) return false;
    // The other hooks stay null, so that jemalloc neither unmaps nor purges: it would take purged pages for zeros.
    alloc = AllocateExtent;
    split = defaults_->split;
    merge = defaults_->merge;
    // Without dirty extents, jemalloc prefers the oldest free one, and thus ordinary memory.
    return Set<ssize_t>("dirty_decay_ms", 0) && Set("retain_grow_limit", kGrowthBytes) &&
           Set<void*>("extent_hooks", static_cast<extent_hooks_t*>(this));
  }

  template <typename T>
  bool Set(std::string_view name, T value) const {
    return mallctl(fmt::format("arena.{}.{}", index_, name).c_str(), nullptr, nullptr, &value, sizeof(T)) == 0;
  }

  // Runs inside malloc, so it must not allocate.
  static void* AllocateExtent(extent_hooks_t* hooks, void* wanted, size_t size, size_t alignment, bool* zero,
                              bool* commit, unsigned index) {
    if (wanted != nullptr) return nullptr;
    auto& arena = static_cast<SpillArena&>(*hooks);
    *zero = *commit = true;
    if (void* const spilled = arena.Spill(size, alignment)) return spilled;
    return arena.defaults_->alloc(arena.defaults_, nullptr, size, alignment, zero, commit, index);
  }

  // Null if ordinary memory is to be used.
  void* Spill(size_t size, size_t alignment) {
    const storage::MutexLock lock(&mutex_);
    if (ordinary_bytes_ + size <= kMaxOrdinaryBytes) {
      ordinary_bytes_ += size;
      return nullptr;
    }
    const size_t start = file_bytes_ + -reinterpret_cast<uintptr_t>(mapping_.get() + file_bytes_) % alignment;
    const size_t end = start + size;
    struct statfs disk {};
    if (end > kMaxFileBytes || fstatfs(file_->fd(), &disk) != 0) return nullptr;
    if (end + size > disk.f_bavail * static_cast<uint64_t>(disk.f_bsize)) return nullptr;
    // Without reserved blocks, a write to the mapping would raise SIGBUS once the disk is full.
    if (posix_fallocate(file_->fd(), static_cast<off_t>(start), static_cast<off_t>(size)) != 0) return nullptr;
    file_bytes_ = end;
    return mapping_.get() + start;
  }

  std::unique_ptr<ScratchFile> file_;
  std::shared_ptr<char> mapping_;
  extent_hooks_t* defaults_ = nullptr;
  unsigned index_ = 0;
  storage::Mutex mutex_;
  size_t ordinary_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t file_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

// Includes the program's code. 0 if it is unknown.
int64_t ResidentFileBytes(std::ifstream& statm) {
  int64_t total = 0, resident = 0, of_files = 0;
  statm.seekg(0) >> total >> resident >> of_files;
  return of_files * sysconf(_SC_PAGESIZE);
}

}  // namespace

SpillingHeap::SpillingHeap(bool enabled) {
  const SpillArena* const arena = enabled ? SpillArena::Get() : nullptr;
  if (arena == nullptr) return;
  unsigned index = arena->index();
  size_t size = sizeof(index);
  if (mallctl("thread.arena", &previous_arena_, &size, &index, sizeof(index)) != 0) return;
  active_ = true;
  // Without the thread, more pages stay mapped, but the kernel can still evict them.
  limiter_.Start("spill-limit", [this] { LimitMappedPages(); }).IgnoreError();
}

SpillingHeap::~SpillingHeap() {
  if (!active_) return;
  mallctl("thread.arena", nullptr, nullptr, &previous_arena_, sizeof(previous_arena_));
  {
    const storage::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  wake_.Signal();
  limiter_.Join();
  ScratchFile::ReleaseMappedPages();
}

void SpillingHeap::LimitMappedPages() {
  constexpr int64_t kMaxMappedBytes = int64_t{8} << 20, kMaxRise = int64_t{256} << 10;
  constexpr std::chrono::milliseconds kInterval(1);
  std::ifstream statm("/proc/self/statm");
  int64_t limit = ResidentFileBytes(statm) + kMaxMappedBytes;
  const storage::MutexLock lock(&mutex_);
  while (!stopping_) {
    if (ResidentFileBytes(statm) > limit) {
      ScratchFile::ReleaseMappedPages();
      // What remains is code, which grows slowly, and pages that the other thread has already mapped again.
      limit = std::min(ResidentFileBytes(statm) + kMaxMappedBytes, limit + kMaxRise);
    }
    wake_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + kInterval);
  }
}

}  // namespace skein::admin
