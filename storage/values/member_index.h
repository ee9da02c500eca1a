// Maps the hash of a member to a number, such as that of the tree leaf that holds it.
//
// It uses linear hashing over small pages that are sized to their content. Names are not stored, so a lookup yields
// candidates for the caller to check. Pages are copy-on-write.
//
// Thread: one writer; any thread may drop a copy that it holds.
#ifndef SKEIN_STORAGE_VALUES_MEMBER_INDEX_H_
#define SKEIN_STORAGE_VALUES_MEMBER_INDEX_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <utility>

#include "absl/functional/function_ref.h"
#include "storage/base/prefetch.h"
#include "storage/base/relocator.h"
#include "storage/values/shared_array.h"
#include "storage/values/tags.h"

namespace skein::storage {

class MemberIndex {
 public:
  static constexpr uint32_t kMostNumber = (1u << 24) - 1;
  // The bits of a hash that the index stores.
  static uint32_t KnownOf(uint64_t hash) { return static_cast<uint32_t>(hash >> 32); }

  MemberIndex() = default;
  MemberIndex Copy() const { return MemberIndex(size_, bytes_, pages_.Copy()); }

  uint64_t size() const { return size_; }
  size_t bytes() const { return bytes_ + pages_.bytes(); }

  // Calls `is_there` with each candidate number until it returns true. Returns whether it did.
  template <typename F>
  bool Find(uint64_t hash, F&& is_there) const {
    return size_ != 0 &&
           PageAt(AddressOf(hash))->Find(hash, [&](uint32_t, uint32_t number) { return is_there(number); }) >= 0;
  }
  void Prefetch(uint64_t hash) const {
    if (size_ != 0) PrefetchToRead(PageAt(AddressOf(hash)));
  }

  void Insert(uint64_t hash, uint32_t number);
  // An item with this hash and number must exist.
  void Erase(uint64_t hash, uint32_t number);
  void Move(uint64_t hash, uint32_t from, uint32_t to);

  // Visits the stored hash bits and the numbers of some members. Returns the next cursor, which has 24 bits and is 0 at
  // the start and the end. A member that exists throughout the scan is always visited.
  uint64_t Scan(uint64_t cursor, absl::FunctionRef<void(uint32_t known, uint32_t number)> fn) const;

  // Relocates the unshared pages from this one on, until the budget is spent. Returns the next one, 0 after the last.
  size_t Relocate(size_t first, Relocator* relocator);

  // Releases a part of the index. Returns false once nothing is left.
  bool DropSome();

 private:
  // The average number of members per page.
  static constexpr size_t kMembers = 48;
  // The lower bits of this part of the hash say in which page a member is.
  static constexpr int kAddressBits = 24;

  struct Page {
    std::atomic<uint32_t> owners{1};
    uint16_t count = 0;
    uint16_t capacity = 0;
    char bytes[];  // tags for all the capacity; then for each member 24 bits of its hash and 24 of its number

    static constexpr size_t kWord = 6, kOverread = sizeof(uint64_t) - kWord;
    static size_t BytesFor(size_t members) { return sizeof(Page) + members * (1 + kWord) + kOverread; }

    char* WordPlace(uint32_t place) { return bytes + capacity + place * kWord; }
    uint64_t WordAt(uint32_t place) const {
      uint64_t word;
      std::memcpy(&word, bytes + capacity + place * kWord, sizeof(word));
      return word & ((uint64_t{1} << (8 * kWord)) - 1);
    }
    // The position with this hash for which `matches(place, number)` is true, or -1.
    template <typename F>
    int Find(uint64_t hash, F&& matches) const {
      return FindTagged(bytes, count, TagOf(hash), [&](uint32_t place) {
        const uint64_t word = WordAt(place);
        return word >> kAddressBits == hash >> (64 - kAddressBits) &&
               matches(place, static_cast<uint32_t>(word & kMostNumber));
      });
    }
    void Put(uint32_t place, uint8_t tag, uint64_t word) {
      bytes[place] = static_cast<char>(tag);
      std::memcpy(WordPlace(place), &word, kWord);
    }
  };
  struct Owners {
    // The word is a page's address. NOLINTNEXTLINE(performance-no-int-to-ptr)
    static Page* PageOf(uint64_t word) { return reinterpret_cast<Page*>(word); }
    static void Prefetch(uint64_t word) { PrefetchToWrite(PageOf(word)); }
    static void Share(uint64_t word) { PageOf(word)->owners.fetch_add(1, std::memory_order_relaxed); }
    static void Drop(uint64_t word);
  };

  MemberIndex(uint64_t size, size_t bytes, SharedArray<Owners> pages)
      : size_(size), bytes_(bytes), pages_(std::move(pages)) {
    SetMask();
  }

  static uint8_t TagOf(uint64_t hash) { return static_cast<uint8_t>(hash >> 32); }
  static uint64_t WordOf(uint64_t hash, uint32_t number) {
    return (hash >> (64 - kAddressBits) << kAddressBits) | number;
  }
  static Page* NewPage(size_t members);
  static size_t BytesOf(const Page& page);

  size_t AddressOf(uint64_t hash) const { return PageOf(hash >> (64 - kAddressBits)); }
  size_t PageOf(uint64_t address) const {
    const uint64_t at = address & mask_;
    return at < pages_.size() ? at : at & (mask_ >> 1);
  }
  const Page* PageAt(size_t at) const { return Owners::PageOf(pages_[at]); }
  // Returns the page, unshared and with capacity for `room` more members.
  Page* OwnPage(size_t at, size_t room);
  void Replace(size_t at, Page* page);
  void Split();
  void Join();
  void SetMask();

  uint64_t size_ = 0;
  size_t bytes_ = 0;  // of the pages
  SharedArray<Owners> pages_;
  uint64_t mask_ = 0;  // the hash bits that select a page, provided that page exists
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_MEMBER_INDEX_H_
