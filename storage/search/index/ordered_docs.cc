#include "storage/search/index/ordered_docs.h"

#include <algorithm>
#include <bit>

#include "glog/logging.h"
#include "storage/search/index/spare_capacity.h"

namespace skein::storage::search {

uint64_t KeyOfNumber(double number) {
  const auto bits = std::bit_cast<uint64_t>(number == 0 ? 0.0 : number);
  return bits >> 63 != 0 ? ~bits : bits | uint64_t{1} << 63;
}

double NumberOfKey(uint64_t key) { return std::bit_cast<double>(key >> 63 != 0 ? key ^ uint64_t{1} << 63 : ~key); }

ptrdiff_t OrderedDocs::Block::LowerBound(uint64_t key, DocId doc) const {
  const auto [from, to] = std::equal_range(keys.data(), keys.data() + keys.size(), key);
  return std::lower_bound(docs.data() + (from - keys.data()), docs.data() + (to - keys.data()), doc) - docs.data();
}

ptrdiff_t OrderedDocs::FindBlock(uint64_t key, DocId doc) const {
  const auto ends_before = [pair = std::pair(key, doc)](const Block& block) { return block.last < pair; };
  return std::partition_point(blocks_.begin(), blocks_.end(), ends_before) - blocks_.begin();
}

void OrderedDocs::ForEachRun(uint64_t first, uint64_t last, RunVisitor visit) const {
  if (first > last) return;
  const auto start = blocks_.begin() + FindBlock(first, 0);
  for (auto block = start; block != blocks_.end(); ++block) {
    const bool is_final = block->last.first > last;
    const size_t from = block == start ? block->LowerBound(first, 0) : 0;
    const size_t to = is_final ? block->LowerBound(last + 1, 0) : std::ssize(block->keys);
    if (from < to) visit({&block->keys[from], to - from}, {&block->docs[from], to - from});
    if (is_final) return;
  }
}

void OrderedDocs::AddRange(uint64_t first, uint64_t last, DocSetBuilder* docs) const {
  ForEachRun(first, last, [docs](std::span<const uint64_t>, std::span<const DocId> run) { docs->Add(run); });
}

void OrderedDocs::AppendSome(uint64_t key, size_t most, std::vector<DocId>* docs) const {
  for (auto block = blocks_.begin() + FindBlock(key, 0); block != blocks_.end(); ++block) {
    for (size_t at = block->LowerBound(key, 0); at < block->keys.size(); ++at) {
      if (block->keys[at] != key || docs->size() >= most) return;
      docs->push_back(block->docs[at]);
    }
  }
}

void OrderedDocs::ForEach(bool descending, absl::FunctionRef<bool(uint64_t key, DocId doc)> visit) const {
  for (size_t i = 0; i < blocks_.size(); ++i) {
    const Block& block = blocks_[descending ? blocks_.size() - 1 - i : i];
    for (size_t j = 0; j < block.keys.size(); ++j) {
      const size_t at = descending ? block.keys.size() - 1 - j : j;
      if (!visit(block.keys[at], block.docs[at])) return;
    }
  }
}

void OrderedDocs::Insert(uint64_t key, DocId doc) {
  auto block = blocks_.begin() + FindBlock(key, doc);
  if (block == blocks_.end()) {
    // Ascending keys, such as timestamps, leave full blocks behind.
    if (blocks_.empty() || blocks_.back().keys.size() == kBlockPairs) blocks_.emplace_back();
    block = blocks_.end() - 1;
  } else if (block->keys.size() == kBlockPairs) {
    block = blocks_.insert(block + 1, Block()) - 1;
    MoveTail(block[0], kBlockPairs / 2, block[1]);
    if (block->last < std::pair(key, doc)) ++block;
  }
  const ptrdiff_t at = block->LowerBound(key, doc);
  block->keys.insert(block->keys.begin() + at, key);
  block->docs.insert(block->docs.begin() + at, doc);
  Settle(*block);
  ++size_;
}

void OrderedDocs::Erase(uint64_t key, DocId doc) {
  auto block = blocks_.begin() + FindBlock(key, doc);
  CHECK(block != blocks_.end());
  const ptrdiff_t at = block->LowerBound(key, doc);
  CHECK(block->keys[at] == key && block->docs[at] == doc);
  block->keys.erase(block->keys.begin() + at);
  block->docs.erase(block->docs.begin() + at);
  Settle(*block);
  --size_;

  const auto fits_into_previous = [this](BlockIterator right) {
    return right != blocks_.begin() && right != blocks_.end() &&
           right[-1].keys.size() + right->keys.size() <= kBlockPairs / 2;
  };
  if (fits_into_previous(block + 1)) ++block;
  if (fits_into_previous(block)) MoveTail(block[0], 0, block[-1]);
  if (block->keys.empty()) blocks_.erase(block);
  ReleaseSpareCapacity(&blocks_);
}

void OrderedDocs::MoveTail(Block& from, ptrdiff_t start, Block& to) {
  to.keys.insert(to.keys.end(), from.keys.begin() + start, from.keys.end());
  to.docs.insert(to.docs.end(), from.docs.begin() + start, from.docs.end());
  from.keys.resize(start);
  from.docs.resize(start);
  Settle(from);
  Settle(to);
}

void OrderedDocs::Settle(Block& block) {
  if (!block.keys.empty()) block.last = {block.keys.back(), block.docs.back()};
  ReleaseSpareCapacity(&block.keys);
  ReleaseSpareCapacity(&block.docs);
  const size_t bytes = block.keys.capacity() * sizeof(uint64_t) + block.docs.capacity() * sizeof(DocId);
  block_bytes_ += bytes - std::exchange(block.counted_bytes, static_cast<uint32_t>(bytes));
}

}  // namespace skein::storage::search
