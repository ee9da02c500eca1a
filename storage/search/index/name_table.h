// A hash table from names to IDs. Its owner stores the names, so that a cell takes only eight bytes.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_NAME_TABLE_H_
#define SKEIN_STORAGE_SEARCH_INDEX_NAME_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"

namespace skein::storage::search {

class NameTable {
 public:
  size_t memory() const { return cells_.size() * sizeof(Cell); }
  // Returns the ID with this hash for which `has_name` is true.
  std::optional<uint32_t> Find(uint64_t hash, absl::FunctionRef<bool(uint32_t id)> has_name) const;
  void Prefetch(uint64_t hash) const;

  void Insert(uint64_t hash, uint32_t id);
  // The table must have the ID under this hash.
  void Erase(uint64_t hash, uint32_t id);

 private:
  static constexpr uint32_t kEmpty = UINT32_MAX;
  struct Cell {
    uint32_t hash = 0, id = kEmpty;
  };

  size_t Wrap(size_t place) const { return place & (cells_.size() - 1); }
  size_t Home(uint64_t hash) const { return Wrap(static_cast<uint32_t>(hash)); }
  void Place(Cell cell);
  void Resize(size_t cells);

  std::vector<Cell> cells_;  // probed linearly; the size is 0 or a power of two
  size_t used_ = 0;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_NAME_TABLE_H_
