#include "storage/search/index/name_table.h"

#include <algorithm>
#include <utility>

#include "storage/base/prefetch.h"

namespace skein::storage::search {

std::optional<uint32_t> NameTable::Find(uint64_t hash, absl::FunctionRef<bool(uint32_t id)> has_name) const {
  if (cells_.empty()) return std::nullopt;
  for (size_t at = Home(hash); cells_[at].id != kEmpty; at = Wrap(at + 1)) {
    if (cells_[at].hash == static_cast<uint32_t>(hash) && has_name(cells_[at].id)) return cells_[at].id;
  }
  return std::nullopt;
}

void NameTable::Prefetch(uint64_t hash) const {
  if (!cells_.empty()) PrefetchToRead(&cells_[Home(hash)]);
}

void NameTable::Insert(uint64_t hash, uint32_t id) {
  if (++used_ * 4 > cells_.size() * 3) Resize(std::max<size_t>(8, cells_.size() * 2));
  Place({static_cast<uint32_t>(hash), id});
}

void NameTable::Erase(uint64_t hash, uint32_t id) {
  size_t hole = Home(hash);
  while (cells_[hole].id != id) hole = Wrap(hole + 1);
  // Moves back each cell that the hole would separate from its home.
  for (size_t at = Wrap(hole + 1); cells_[at].id != kEmpty; at = Wrap(at + 1)) {
    if (Wrap(at - Home(cells_[at].hash)) < Wrap(at - hole)) continue;
    cells_[hole] = cells_[at];
    hole = at;
  }
  cells_[hole] = {};
  if (--used_ * 6 < cells_.size()) Resize(used_ == 0 ? 0 : cells_.size() / 2);
}

void NameTable::Place(Cell cell) {
  size_t at = Home(cell.hash);
  while (cells_[at].id != kEmpty) at = Wrap(at + 1);
  cells_[at] = cell;
}

void NameTable::Resize(size_t cells) {
  for (const Cell cell : std::exchange(cells_, std::vector<Cell>(cells))) {
    if (cell.id != kEmpty) Place(cell);
  }
}

}  // namespace skein::storage::search
