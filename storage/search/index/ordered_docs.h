// A sorted set of pairs of a 64-bit key and a document. It indexes numbers, positions, slots and expiration times.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_ORDERED_DOCS_H_
#define SKEIN_STORAGE_SEARCH_INDEX_ORDERED_DOCS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "storage/search/index/doc_set.h"

namespace skein::storage::search {

// Keys have the order of their numbers, and both zeros have the same key. The number must not be NaN.
uint64_t KeyOfNumber(double number);
double NumberOfKey(uint64_t key);
inline uint64_t KeyOfTime(int64_t time) {
  return static_cast<uint64_t>(time) ^ uint64_t { 1 } << 63;
}

class OrderedDocs {
 public:
  using RunVisitor = absl::FunctionRef<void(std::span<const uint64_t> keys, std::span<const DocId> docs)>;

  size_t size() const { return size_; }
  size_t memory() const { return block_bytes_ + blocks_.capacity() * sizeof(Block); }
  // Visits the pairs with keys from `first` to `last`, inclusive, in ascending order and many at a time.
  void ForEachRun(uint64_t first, uint64_t last, RunVisitor visit) const;
  void AddRange(uint64_t first, uint64_t last, DocSetBuilder* docs) const;
  // Appends documents with this key until `docs` has `most` elements.
  void AppendSome(uint64_t key, size_t most, std::vector<DocId>* docs) const;
  // Visits all pairs until `visit` returns false.
  void ForEach(bool descending, absl::FunctionRef<bool(uint64_t key, DocId doc)> visit) const;

  // The set must not have the pair.
  void Insert(uint64_t key, DocId doc);
  // The set must have the pair.
  void Erase(uint64_t key, DocId doc);

 private:
  static constexpr size_t kBlockPairs = 256;

  struct Block {
    ptrdiff_t LowerBound(uint64_t key, DocId doc) const;

    std::pair<uint64_t, DocId> last;  // lets a search pass the block without reading its arrays
    uint32_t counted_bytes = 0;
    std::vector<uint64_t> keys;
    std::vector<DocId> docs;
  };
  using BlockIterator = std::vector<Block>::iterator;

  // Returns the place of the first block that does not end before the pair.
  ptrdiff_t FindBlock(uint64_t key, DocId doc) const;
  // Appends the pairs of `from` that start at `start` to `to`.
  void MoveTail(Block& from, ptrdiff_t start, Block& to);
  // Updates `last`, frees unused capacity and counts the memory after a change.
  void Settle(Block& block);

  std::vector<Block> blocks_;
  size_t size_ = 0, block_bytes_ = 0;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_ORDERED_DOCS_H_
