// The entries of a stream, in blocks. An entry is found by its ID or by its index in logarithmic time.
//
// The block that takes new entries is outside of the tree, so adding needs no search and a small stream has no tree.
// A copy takes constant time. Thread: as SharedMap.
#ifndef SKEIN_STORAGE_KEYSPACE_STREAM_ENTRIES_H_
#define SKEIN_STORAGE_KEYSPACE_STREAM_ENTRIES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "storage/keyspace/stream_block.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

class StreamEntries {
 public:
  using Visit = absl::FunctionRef<void(const StreamEntry&)>;

  // ---- Reading, as in Stream
  uint64_t size() const { return in_tree_.weight + tail_.size(); }
  uint64_t packed_bytes() const { return in_tree_.packed + tail_.totals().packed; }
  size_t bytes() const { return tree_.bytes() + in_tree_.memory + tail_.totals().memory; }
  StreamEntry At(uint64_t index) const;
  StreamId IdAt(uint64_t index) const;
  uint64_t CountBelow(StreamId id) const;
  std::optional<uint64_t> IndexOf(StreamId id) const;
  void ForEach(uint64_t first, uint64_t last, Visit fn) const;
  void ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const;

  // ---- Changing
  // `id` is above those of all entries.
  void Append(StreamId id, std::span<const std::string_view> words);
  // Erases the entries [first, last). If they are many, returns them as an object that supports only bytes() and
  // freeing.
  std::optional<StreamEntries> Erase(uint64_t first, uint64_t last);

  // For SharedBox.
  bool DropSome(size_t* budget) { return tree_.DropSome(budget); }
  bool Relocate(Relocator* relocator) { return tree_.Relocate(relocator) && tail_.Relocate(relocator); }

 private:
  struct Position {
    const StreamBlock* block;
    uint32_t place;
  };

  Position Locate(uint64_t index) const;
  // The only block that may have the ID, and how many entries precede it.
  const StreamBlock& BlockFor(StreamId id, uint64_t* before) const;
  template <typename F>
  void Change(const StreamBlock& block, const F& change);
  void Remove(const StreamBlock& block);
  // Cuts out the tree's blocks between those of the entries `first` and `last - 1`, if they are many.
  std::optional<StreamEntries> CutBlocks(uint64_t first, uint64_t last);
  // Erases up to `most` entries from `index` on, within one block.
  void EraseInBlock(uint64_t index, uint64_t most);
  // Joins the block that begins at `index`, if any, with the one before it if both are small.
  void JoinAt(uint64_t index);

  SharedMap<StreamBlock> tree_;  // no block is empty
  StreamBlock::Totals in_tree_;
  StreamBlock tail_;
  bool trimmed_ = false;  // the oldest entry has been erased at some time
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_STREAM_ENTRIES_H_
