#include "storage/base/epochs.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "storage/base/latch.h"
#include "storage/base/mutex.h"

namespace skein::storage {
namespace {

alignas(64) std::atomic<uint64_t> current_epoch{0};

struct ReaderList {
  Mutex mutex;
  std::vector<const EpochReader*> readers ABSL_GUARDED_BY(mutex);
};

ReaderList& AllReaders() {
  static auto* const list = new ReaderList;
  return *list;
}

bool AnySectionBefore(uint64_t epoch) {
  ReaderList& list = AllReaders();
  const MutexLock lock(&list.mutex);
  return std::ranges::any_of(list.readers, [epoch](const EpochReader* one) { return one->InSectionBefore(epoch); });
}

}  // namespace

EpochReader::EpochReader() {
  ReaderList& list = AllReaders();
  const MutexLock lock(&list.mutex);
  list.readers.push_back(this);
}

EpochReader::~EpochReader() {
  ReaderList& list = AllReaders();
  const MutexLock lock(&list.mutex);
  std::erase(list.readers, this);
}

EpochReader::Section::Section(EpochReader* reader) : reader_(reader) {
  reader->epoch_.store(current_epoch.load());
  // An owner that has missed this store had advanced the epoch before. Reading that makes its earlier writes visible.
  static_cast<void>(current_epoch.load());
}

void WaitForReaders() {
  const uint64_t epoch = ++current_epoch;
  for (uint64_t tries = 0; AnySectionBefore(epoch); ++tries) SpinOrYield(tries);
}

void RetiredMemory::List::Free() {
  for (void* allocation : allocations) std::free(allocation);
  allocations.clear();
  bytes = 0;
}

RetiredMemory::~RetiredMemory() {
  recent_.Free();
  waiting_.Free();
}

void RetiredMemory::Add(void* allocation, size_t bytes) {
  constexpr size_t kInterval = 16;
  recent_.allocations.push_back(allocation);
  recent_.bytes += bytes;
  if (this->bytes() >= kLimit) {
    WaitForReaders();
    recent_.Free();
    waiting_.Free();
  } else if (recent_.allocations.size() % kInterval == 0) {
    Collect();
  }
}

void RetiredMemory::Collect() {
  while (bytes() != 0) {
    if (waiting_.bytes == 0) {
      std::swap(waiting_, recent_);
      epoch_ = ++current_epoch;
    }
    if (AnySectionBefore(epoch_)) return;
    waiting_.Free();
  }
}

}  // namespace skein::storage
