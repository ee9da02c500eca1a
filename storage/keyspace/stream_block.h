// Consecutive entries of a stream in one allocation of a few kilobytes, or one larger entry.
//
// Entries grow from the front, and their 16-bit offsets from the back. Erasing removes only the offset. An entry is:
//   byte    2 bits: where its field names are; 1 bit: the sequence is relative to the block's key; 5 bits: the sequence
//   varint  the rest of the sequence, if those 5 bits are all set
//   varint  milliseconds since the block's key
//   names   nothing if they are the block's first; or the offset of an earlier list; or a new list, which is the
//           offset of the list before it, the number of names and their bytes as varints, and the names
//   values  see storage/keyspace/stream_entry.h
//
// Copies share the allocation until one of them changes. Thread: as SharedMap.
#ifndef SKEIN_STORAGE_KEYSPACE_STREAM_BLOCK_H_
#define SKEIN_STORAGE_KEYSPACE_STREAM_BLOCK_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>

#include "storage/base/relocator.h"
#include "storage/keyspace/stream_entry.h"
#include "storage/keyspace/stream_id.h"

namespace skein::storage {

class StreamBlock {
 public:
  // A block grows to this size, and further only if its entries fill a larger allocation better.
  static constexpr size_t kUsualBytes = 4096;

  struct Totals {
    Totals operator+(const Totals& o) const { return {weight + o.weight, memory + o.memory, packed + o.packed}; }
    // Unsigned wrap-around cancels out when the result is added.
    Totals operator-(const Totals& o) const { return {weight - o.weight, memory - o.memory, packed - o.packed}; }

    uint64_t weight = 0;  // entries
    uint64_t memory = 0;
    uint64_t packed = 0;  // see Stream::packed_bytes
  };

  // ---- Reading. A place is an index, starting at 0.
  uint32_t size() const { return count_; }
  StreamId IdAt(uint32_t place) const;
  StreamEntry At(uint32_t place) const;
  uint32_t CountBelow(StreamId id) const;
  // Estimated bytes of live entries, and of erased ones that still occupy the block.
  size_t live_bytes() const { return used_ - erased_bytes(); }
  size_t erased_bytes() const { return erased_ == 0 ? 0 : uint64_t{used_} * erased_ / (packed_ + erased_); }

  // ---- Changing
  // False if the entry should begin a new block. An empty block takes any entry. `room`: how many bytes to grow by at
  // once.
  bool Append(StreamId id, std::span<const std::string_view> words, size_t room);
  // The entries [first, last). At least one other stays.
  void Erase(uint32_t first, uint32_t last);
  // Rewrites the block without its erased entries, and with those of `earlier`, which may be empty, before its own.
  // False if that would take more memory than both do now; the entries are then unchanged.
  bool Repack(const StreamBlock& earlier);
  void ShrinkToFit();

  // For SharedMap. The key is above the IDs of earlier blocks, and not above those of this one.
  using Key = StreamId;
  Key key() const { return base_; }
  uint64_t weight() const { return count_; }
  Totals totals() const;
  bool DropSome(size_t* budget);
  bool Relocate(Relocator* relocator);

 private:
  // One share in an allocation, which begins with the number of its owners.
  class Buffer {
   public:
    using Owners = std::atomic<uint32_t>;

    Buffer() = default;
    explicit Buffer(size_t bytes);
    Buffer(const Buffer& other) : owners_(other.owners_) {
      if (owners_ != nullptr) owners_->fetch_add(1, std::memory_order_relaxed);
    }
    Buffer(Buffer&& other) noexcept : owners_(std::exchange(other.owners_, nullptr)) {}
    Buffer& operator=(Buffer other) noexcept {
      std::swap(owners_, other.owners_);
      return *this;
    }
    ~Buffer();
    char* get() const { return reinterpret_cast<char*>(owners_); }
    bool unique() const { return owners_->load(std::memory_order_acquire) == 1; }
    void Relocate(Relocator* relocator) { owners_ = relocator->RelocateOwned(owners_, *owners_); }

   private:
    Owners* owners_ = nullptr;
  };
  class Header;

  // The first entry has the block's key, which takes two bytes.
  static constexpr uint16_t kFirstNames = sizeof(Buffer::Owners) + 2;

  size_t filled() const { return used_ + sizeof(uint16_t) * count_; }
  char* OffsetAt(uint32_t place) const { return buffer_.get() + capacity_ - sizeof(uint16_t) * (place + 1); }
  StreamId TakeId(const char** at) const;
  // The offset of the first list of names or of a recent one that has this size and passes `equals`; or 0.
  template <typename F>
  uint16_t FindNames(size_t bytes, const F& equals) const;
  // For an entry that takes `bytes` with its offset. False if the block should not grow.
  bool MakeRoom(size_t bytes, size_t room);
  void Reallocate(size_t bytes);
  // Begins an entry, and returns where its names or values go.
  char* Begin(const Header& header);
  // False if it does not fit.
  bool AppendCopy(const StreamEntry& entry);

  StreamId base_;
  Buffer buffer_;
  uint32_t capacity_ = 0, used_ = sizeof(Buffer::Owners);
  uint32_t packed_ = 0, erased_ = 0;  // packed bytes of the entries, and of the erased ones
  uint16_t count_ = 0;
  uint16_t last_names_ = 0;  // the offset of the latest list
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_STREAM_BLOCK_H_
