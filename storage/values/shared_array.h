// An array of 64-bit words in copy-on-write segments. Copying the array costs one pointer for each segment.
//
// Thread: one writer; any thread may drop a copy that it holds.
#ifndef SKEIN_STORAGE_VALUES_SHARED_ARRAY_H_
#define SKEIN_STORAGE_VALUES_SHARED_ARRAY_H_

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/base/relocator.h"

namespace skein::storage {

// `Owners` handles the words of a segment that is copied or freed: Prefetch(word), Share(word), Drop(word).
template <typename Owners>
class SharedArray {
 public:
  SharedArray() = default;
  SharedArray(SharedArray&& other) noexcept
      : segments_(std::exchange(other.segments_, nullptr)),
        capacity_(std::exchange(other.capacity_, 0)),
        size_(std::exchange(other.size_, 0)),
        bytes_(std::exchange(other.bytes_, 0)) {}
  SharedArray& operator=(SharedArray&&) = delete;
  ~SharedArray() {
    while (DropLast()) {
    }
    std::free(static_cast<void*>(segments_));
  }

  // The copy shares all segments.
  SharedArray Copy() const {
    SharedArray copy;
    copy.Reserve(capacity_);
    std::copy_n(segments_, segment_count(), copy.segments_);
    copy.size_ = size_;
    copy.bytes_ = bytes_;
    const size_t count = segment_count();
    for (size_t i = 0; i < count; ++i) {
      PrefetchToWrite(segments_[std::min(i + kAhead, count - 1)]);
      segments_[i]->owners.fetch_add(1, std::memory_order_relaxed);
    }
    return copy;
  }

  size_t size() const { return size_; }
  size_t bytes() const { return bytes_ + (size_ == 0 ? 0 : AllocationSize(capacity_ * sizeof(void*))); }
  uint64_t operator[](size_t at) const { return segments_[at / kSlots]->slots[at % kSlots]; }
  // The word, to be changed.
  uint64_t* Own(size_t at) { return &OwnSegment(at / kSlots, 0)->slots[at % kSlots]; }

  void Push(uint64_t word) {
    const size_t index = size_ / kSlots;
    if (size_ % kSlots == 0) {
      if (index == capacity_) Reserve(std::bit_ceil(index + 1));
      segments_[index] = NewSegment(1);
      bytes_ += BytesOf(*segments_[index]);
    }
    Segment* const last = OwnSegment(index, size_ % kSlots + 1);
    last->slots[size_++ % kSlots] = word;
  }
  // Takes the last word away.
  uint64_t Pop() {
    const uint64_t word = *Own(--size_);
    const size_t index = size_ / kSlots, left = size_ % kSlots;
    Segment* const last = segments_[index];
    if (left > 0 && left * 4 >= last->capacity) return word;
    bytes_ -= BytesOf(*last);
    if (left > 0) {
      Segment* const smaller = NewSegment(left * 2);
      std::memcpy(smaller->slots, last->slots, left * sizeof(uint64_t));
      segments_[index] = smaller;
      bytes_ += BytesOf(*smaller);
    } else if (index * 4 < capacity_) {
      Reserve(index);
    }
    std::free(last);
    return word;
  }
  // Releases the last segment and its words. Returns false if there is none.
  bool DropLast() {
    if (size_ == 0) return false;
    const size_t index = segment_count() - 1, begin = index * kSlots;
    bytes_ -= BytesOf(*segments_[index]);
    DropSegment(segments_[index], size_ - begin);
    size_ = begin;
    return true;
  }
  // Relocates the unshared memory that begins with this word. Visiting all words relocates the whole array.
  void RelocateAt(size_t at, Relocator* relocator) {
    if (at == 0) segments_ = relocator->Relocate(segments_);
    Segment*& segment = segments_[at / kSlots];
    if (at % kSlots == 0) segment = relocator->RelocateOwned(segment, segment->owners);
  }

 private:
  // With its head a full segment takes two kilobytes.
  static constexpr size_t kSlots = 255;
  // The prefetch distance.
  static constexpr size_t kAhead = 16;

  struct Segment {
    std::atomic<uint32_t> owners{1};
    uint32_t capacity = 0;
    uint64_t slots[];
  };

  size_t segment_count() const { return (size_ + kSlots - 1) / kSlots; }
  void Reserve(size_t capacity) {
    auto** const fresh = capacity == 0 ? nullptr : static_cast<Segment**>(Allocate(capacity * sizeof(void*)));
    if (fresh != nullptr) std::copy_n(segments_, segment_count(), fresh);
    std::free(static_cast<void*>(std::exchange(segments_, fresh)));
    capacity_ = capacity;
  }
  static Segment* NewSegment(size_t slots) {
    const size_t bytes = AllocationSize(sizeof(Segment) + std::min(kSlots, slots) * sizeof(uint64_t));
    auto* const segment = new (Allocate(bytes)) Segment;
    segment->capacity = static_cast<uint32_t>(std::min(kSlots, (bytes - sizeof(Segment)) / sizeof(uint64_t)));
    return segment;
  }
  static size_t BytesOf(const Segment& segment) {
    return AllocationSize(sizeof(Segment) + segment.capacity * sizeof(uint64_t));
  }
  static void DropSegment(Segment* segment, size_t words) {
    if (segment->owners.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    for (size_t i = 0; i < words; ++i) {
      Owners::Prefetch(segment->slots[std::min(i + kAhead, words - 1)]);
      Owners::Drop(segment->slots[i]);
    }
    std::free(segment);
  }
  // Returns the segment, unshared and with capacity for `slots`.
  Segment* OwnSegment(size_t index, size_t slots) {
    Segment* const segment = segments_[index];
    const bool own = segment->owners.load(std::memory_order_acquire) == 1;
    if (own && segment->capacity >= slots) [[likely]] {
      return segment;
    }
    const size_t words = std::min(kSlots, size_ - index * kSlots);
    Segment* const fresh = NewSegment(slots > segment->capacity ? slots * 2 : segment->capacity);
    std::memcpy(fresh->slots, segment->slots, words * sizeof(uint64_t));
    bytes_ += BytesOf(*fresh) - BytesOf(*segment);
    segments_[index] = fresh;
    if (own) {
      std::free(segment);
      return fresh;
    }
    for (size_t i = 0; i < words; ++i) {
      Owners::Prefetch(fresh->slots[std::min(i + kAhead, words - 1)]);
      Owners::Share(fresh->slots[i]);
    }
    DropSegment(segment, words);
    return fresh;
  }

  Segment** segments_ = nullptr;  // not a vector, whose memory cannot be relocated
  size_t capacity_ = 0;
  size_t size_ = 0;
  size_t bytes_ = 0;  // of the segments
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_ARRAY_H_
