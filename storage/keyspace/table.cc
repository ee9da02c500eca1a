#include "storage/keyspace/table.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/base/same_bytes.h"

namespace skein::storage {
namespace {

constexpr uint32_t kMaxBuckets = 1u << 31;
// From this segment on, the last one is full-sized at once: what is unused is then a small share.
constexpr uint32_t kExactSegments = 8;

uint64_t ReverseBits(uint64_t v) {
  v = ((v >> 1) & 0x5555555555555555) | ((v & 0x5555555555555555) << 1);
  v = ((v >> 2) & 0x3333333333333333) | ((v & 0x3333333333333333) << 2);
  v = ((v >> 4) & 0x0f0f0f0f0f0f0f0f) | ((v & 0x0f0f0f0f0f0f0f0f) << 4);
  return __builtin_bswap64(v);
}

// Buckets that a last segment with `used` of them has room for: two steps to a doubling while it is small, then four.
// Tables of all slots grow at about the same time, and each step leaves holes in the allocator's slabs of the size
// before; finer steps cost more by these holes than they save, until an array fills most of a slab (measured from a
// million keys to ten million: at no point more than 70 bytes a key resident).
constexpr uint32_t kCoarseBuckets = 32;
uint32_t SegmentCapacity(uint32_t segment, uint32_t used, uint32_t full) {
  if (segment >= kExactSegments) return full;
  if (used <= 4) return used;
  const uint32_t step = 1u << (31 - __builtin_clz(used - 1) - (used <= kCoarseBuckets ? 1 : 2));
  return (used + step - 1) / step * step;
}

// Pointers that a directory with `used` of them has room for.
uint32_t DirectoryCapacity(uint32_t used) {
  return std::max(2u, used == 1 ? 1u : 1u << (32 - __builtin_clz(used - 1)));
}

void* NewLines(size_t buckets, TableContext* context) {
  const size_t bytes = buckets * sizeof(Bucket);
  context->bytes += AllocationSize(bytes);
  return AllocateLines(bytes);
}

void FreeLines(void* p, size_t buckets, TableContext* context) { context->Free(p, buckets * sizeof(Bucket)); }

void* NewDirectory(uint32_t capacity, TableContext* context) {
  const size_t bytes = capacity * sizeof(void*);
  context->bytes += AllocationSize(bytes);
  return Allocate(bytes);
}

void FreeDirectory(void* p, uint32_t capacity, TableContext* context) { context->Free(p, capacity * sizeof(void*)); }

// A directory of `used` pointers gets room for `wanted`.
void* ResizeDirectory(void* p, uint32_t used, uint32_t wanted, TableContext* context) {
  const uint32_t from = DirectoryCapacity(used);
  const uint32_t to = DirectoryCapacity(wanted);
  if (from == to) return p;
  void* fresh = NewDirectory(to, context);
  const uint32_t kept = std::min(used, wanted);
  std::memcpy(fresh, p, kept * sizeof(void*));
  context->moves += kept * sizeof(void*) / sizeof(Bucket);
  FreeDirectory(p, from, context);
  return fresh;
}

// The lower 48 bits of the entry's word.
uint64_t SizedPointer(const Entry* entry, size_t bytes) {
  const auto address = reinterpret_cast<uint64_t>(entry);
  DCHECK_EQ(address & ~Bucket::kEntryMask, 0u);
  uint64_t hint = 0;
  while (hint < Bucket::kSizeMask && Bucket::kSizeHints[hint] < bytes) ++hint;
  return address | hint;
}

// The writer's side of a sequence lock.
class Resizing {
 public:
  explicit Resizing(uint32_t* count) : count_(*count) { StoreShared(count_, count_ + 1); }
  ~Resizing() { StoreShared(count_, count_ + 1); }
  Resizing(const Resizing&) = delete;
  Resizing& operator=(const Resizing&) = delete;

 private:
  uint32_t& count_;
};

}  // namespace

void TableContext::Free(void* allocation, size_t size) {
  bytes -= AllocationSize(size);
  retired != nullptr ? retired->Add(allocation, size) : std::free(allocation);
}

void Table::TakeVersion(Bucket* head, TableContext* context) {
  if (context->saver != nullptr) context->saver->Save(*head);
  head->set_version(context->version);
}

uint64_t Table::NextCursor(uint64_t cursor, uint32_t depth) {
  cursor |= ~((uint64_t{1} << depth) - 1);
  return ReverseBits(ReverseBits(cursor) + 1);
}

Table::Position Table::Find(uint64_t hash, std::string_view key) const {
  if (buckets_ == 0) return {};
  Bucket* const head = At(IndexOf(hash));
  const uint64_t tag = TagOf(hash);
  Bucket* b = head;
  do {
    for (uint32_t matches = b->Matches(tag); matches != 0; matches &= matches - 1) {
      uint64_t& word = b->words[std::countr_zero(matches)];
      if (word == 0) return {};
      if (SameBytes(Bucket::EntryOf(word)->key(), key)) return {head, &word};
    }
    b = b->next();
  } while (b != nullptr);
  return {};
}

Table::Position Table::FindEntry(uint64_t hash, const Entry* entry) const {
  if (buckets_ == 0) return {};
  Bucket* const head = At(IndexOf(hash));
  const uint64_t wanted = TagOf(hash) | reinterpret_cast<uint64_t>(entry);
  for (Bucket* b = head; b != nullptr; b = b->next()) {
    for (uint64_t& word : b->words) {
      if ((word & ~Bucket::kSizeMask) == wanted) return {head, &word};
    }
  }
  return {};
}

void Table::PrefetchEntries(const Bucket& bucket) {
  for (const uint64_t word : bucket.words) {
    if (word == 0) return;
    PrefetchToRead(Bucket::EntryOf(word));
  }
  if (bucket.next() != nullptr) PrefetchToRead(bucket.next());
}

void Table::PrefetchSplit(uint64_t inserts) const {
  if (buckets_ == 0 || size_ + inserts <= GrowAbove(buckets_)) return;
  PrefetchToRead(At(buckets_ - FloorPow2(buckets_)));
  PrefetchToRead(At(buckets_ - 1) + 1);
}

void Table::RelocateBucket(uint32_t index, Relocator* relocator, absl::FunctionRef<Entry*(Entry*)> relocate) {
  if (index % kSegmentBuckets == 0) {
    const uint32_t segments = (buckets_ - 1) / kSegmentBuckets + 1;
    if (index == 0 && segments > 1) root_ = relocator->Relocate(root_);
    Bucket** const segment = SegmentPlace(index / kSegmentBuckets, segments);
    *segment = relocator->Relocate(*segment);
  }
  for (Bucket* b = At(index); b != nullptr; b = b->next()) {
    if (b->next() != nullptr) b->set_next(relocator->Relocate(b->next()));
    for (uint64_t& word : b->words) {
      if (word == 0) return;
      word = (word & ~Bucket::kEntryMask) | reinterpret_cast<uint64_t>(relocate(Bucket::EntryOf(word)));
    }
  }
}

void Table::Append(Bucket* head, uint64_t word, TableContext* context) {
  Bucket* b = head;
  while (b->words[Bucket::kEntries - 1] != 0 && b->next() != nullptr) b = b->next();
  for (uint64_t& place : b->words) {
    if (place != 0) continue;
    StoreShared(place, word);
    return;
  }
  auto* fresh = static_cast<Bucket*>(NewLines(1, context));
  std::memset(static_cast<void*>(fresh), 0, sizeof(*fresh));
  fresh->words[0] = word;
  ++context->overflow_buckets;
  b->set_next(fresh);
}

void Table::Insert(uint64_t hash, Entry* entry, TableContext* context, size_t bytes) {
  InsertWithoutSplit(hash, entry, context, bytes);
  if (NeedsSplit()) Split(context);
}

bool Table::NeedsSplit() const { return size_ > GrowAbove(buckets_) && buckets_ < kMaxBuckets; }

const Bucket* Table::ChainReadBySplit() const {
  return buckets_ < (1u << kTagIndexBits) ? nullptr : At(buckets_ - FloorPow2(buckets_));
}

void Table::InsertWithoutSplit(uint64_t hash, Entry* entry, TableContext* context, size_t bytes) {
  if (buckets_ == 0) {
    AddLast(context);
  }
  Bucket* const head = At(IndexOf(hash));
  BeforeBucketChange(head, context);
  Append(head, TagOf(hash) | SizedPointer(entry, bytes), context);
  StoreShared(size_, size_ + 1);
}

void Table::Replace(Position at, Entry* entry, TableContext* context, size_t bytes) {
  BeforeBucketChange(at.head, context);
  StoreShared(*at.word, (*at.word & ~Bucket::kPointerMask) | SizedPointer(entry, bytes));
}

void Table::Erase(Position at, TableContext* context) {
  BeforeBucketChange(at.head, context);
  Bucket* before = nullptr;
  Bucket* b = at.head;
  while (b->next() != nullptr) {
    before = b;
    b = b->next();
  }
  uint32_t last = Bucket::kEntries - 1;
  while (b->words[last] == 0) --last;
  StoreShared(*at.word, b->words[last]);
  StoreShared(b->words[last], 0);
  if (last == 0 && before != nullptr) {
    before->set_next(nullptr);
    FreeLines(b, 1, context);
    --context->overflow_buckets;
  }
  StoreShared(size_, size_ - 1);
  if (size_ == 0) {
    while (buckets_ > 1) RemoveLast(context);  // at most a few: see ShrinkBelow
    RemoveLast(context);
  } else if (size_ < ShrinkBelow(buckets_)) {
    Merge(context);
  }
}

void Table::Split(TableContext* context) {
  const uint32_t bit = FloorPow2(buckets_);
  const uint32_t from_index = buckets_ - bit;
  AddLast(context);
  Bucket* const from = At(from_index);
  Bucket* const to = At(buckets_ - 1);
  BeforeBucketChange(from, context);
  to->set_version(from->version());

  const bool by_tag = bit < (1u << kTagIndexBits);
  if (!by_tag) {
    for (const Bucket* b = from; b != nullptr; b = b->next()) {
      for (const uint64_t word : b->words) PrefetchToRead(Bucket::EntryOf(word));
    }
  }
  Bucket* keep = from;
  uint32_t kept = 0;  // in `keep`
  for (Bucket* b = from; b != nullptr; b = b->next()) {
    for (uint64_t& place : b->words) {
      const uint64_t word = place;
      if (word == 0) break;
      StoreShared(place, 0);
      ++context->moves;
      const uint64_t bits = by_tag ? word >> 56 : HashKey(Bucket::EntryOf(word)->key());
      if ((bits & bit) != 0) {
        Append(to, word, context);
        continue;
      }
      if (kept == Bucket::kEntries) {
        keep = keep->next();
        kept = 0;
      }
      StoreShared(keep->words[kept++], word);
    }
  }
  Bucket* rest = keep->next();
  keep->set_next(nullptr);
  while (rest != nullptr) {
    Bucket* const next = rest->next();
    FreeLines(rest, 1, context);
    --context->overflow_buckets;
    rest = next;
  }
}

void Table::Merge(TableContext* context) {
  const uint32_t last = buckets_ - 1;
  Bucket* const from = At(last);
  Bucket* const to = At(last - FloorPow2(last));
  BeforeBucketChange(from, context);
  BeforeBucketChange(to, context);
  for (const Bucket* b = from; b != nullptr; b = b->next()) {
    for (const uint64_t word : b->words) {
      if (word == 0) break;
      ++context->moves;
      Append(to, word, context);
    }
  }
  FreeChain(from, context);
  RemoveLast(context);
}

void Table::FreeChain(Bucket* head, TableContext* context) {
  Bucket* b = head->next();
  head->set_next(nullptr);
  while (b != nullptr) {
    Bucket* const next = b->next();
    FreeLines(b, 1, context);
    --context->overflow_buckets;
    b = next;
  }
}

Bucket** Table::SegmentPlace(uint32_t segment, uint32_t segments) {
  if (segments == 1) return reinterpret_cast<Bucket**>(&root_);
  if (segments <= kDirectory) return static_cast<Bucket**>(root_) + segment;
  return static_cast<Bucket***>(root_)[segment >> kDirectoryBits] + (segment & (kDirectory - 1));
}

void Table::AddLast(TableContext* context) {
  const Resizing resizing(&resizes_);
  const uint32_t segment = buckets_ >> kSegmentBits;
  const uint32_t used = buckets_ & (kSegmentBuckets - 1);
  const uint32_t capacity = SegmentCapacity(segment, used + 1, kSegmentBuckets);
  if (used == 0) {
    // A new segment, and perhaps directory room for it. `segment` is also how many there are.
    if (segment == 1) {
      auto** directory = static_cast<void**>(NewDirectory(DirectoryCapacity(2), context));
      directory[0] = root_;
      StoreShared(root_, directory);
    } else if (segment > 1 && segment < kDirectory) {
      StoreShared(root_, ResizeDirectory(root_, segment, segment + 1, context));
    } else if (segment >= kDirectory && segment % kDirectory == 0) {
      const uint32_t leaves = segment >> kDirectoryBits;
      if (leaves == 1) {
        auto** top = static_cast<void**>(NewDirectory(DirectoryCapacity(2), context));
        top[0] = root_;
        StoreShared(root_, top);
      } else {
        StoreShared(root_, ResizeDirectory(root_, leaves, leaves + 1, context));
      }
      StoreShared(static_cast<void**>(root_)[leaves], NewDirectory(kDirectory, context));
    }
    StoreShared(*SegmentPlace(segment, segment + 1), static_cast<Bucket*>(NewLines(capacity, context)));
  } else if (const uint32_t old = SegmentCapacity(segment, used, kSegmentBuckets); old != capacity) {
    Bucket** const place = SegmentPlace(segment, segment + 1);
    auto* fresh = static_cast<Bucket*>(NewLines(capacity, context));
    std::memcpy(static_cast<void*>(fresh), *place, used * sizeof(Bucket));
    context->moves += used;
    FreeLines(*place, old, context);
    StoreShared(*place, fresh);
  }
  // A reader may still have this bucket from before the table shrank.
  Bucket& last = (*SegmentPlace(segment, segment + 1))[used];
  for (uint64_t& word : last.words) StoreShared(word, 0);
  StoreShared(last.link, 0);
  StoreShared(buckets_, buckets_ + 1);
}

void Table::RemoveLast(TableContext* context) {
  const Resizing resizing(&resizes_);
  StoreShared(buckets_, buckets_ - 1);
  const uint32_t segment = buckets_ >> kSegmentBits;
  const uint32_t used = buckets_ & (kSegmentBuckets - 1);
  Bucket** const place = SegmentPlace(segment, segment + 1);
  const uint32_t old = SegmentCapacity(segment, used + 1, kSegmentBuckets);
  if (used != 0) {
    const uint32_t capacity = SegmentCapacity(segment, used, kSegmentBuckets);
    if (capacity == old) return;
    auto* fresh = static_cast<Bucket*>(NewLines(capacity, context));
    std::memcpy(static_cast<void*>(fresh), *place, used * sizeof(Bucket));
    context->moves += used;
    FreeLines(*place, old, context);
    StoreShared(*place, fresh);
    return;
  }
  // The segment goes, and perhaps directory room with it. `segment` is how many are left.
  FreeLines(*place, old, context);
  if (segment == 0) {
    StoreShared(root_, nullptr);
  } else if (segment == 1) {
    void* const first = static_cast<void**>(root_)[0];
    FreeDirectory(root_, DirectoryCapacity(2), context);
    StoreShared(root_, first);
  } else if (segment < kDirectory) {
    StoreShared(root_, ResizeDirectory(root_, segment + 1, segment, context));
  } else if (segment % kDirectory == 0) {
    const uint32_t leaves = segment >> kDirectoryBits;
    FreeDirectory(static_cast<void**>(root_)[leaves], kDirectory, context);
    if (leaves == 1) {
      void* const first = static_cast<void**>(root_)[0];
      FreeDirectory(root_, DirectoryCapacity(2), context);
      StoreShared(root_, first);
    } else {
      StoreShared(root_, ResizeDirectory(root_, leaves + 1, leaves, context));
    }
  }
}

}  // namespace skein::storage
