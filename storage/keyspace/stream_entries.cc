#include "storage/keyspace/stream_entries.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"

namespace skein::storage {

// ---- Reading -------------------------------------------------------------------------------------------------------

StreamEntries::Position StreamEntries::Locate(uint64_t index) const {
  DCHECK_LT(index, size());
  if (index >= in_tree_.weight) return {&tail_, static_cast<uint32_t>(index - in_tree_.weight)};
  const StreamBlock& block = tree_.AtWeight(&index);
  return {&block, static_cast<uint32_t>(index)};
}

const StreamBlock& StreamEntries::BlockFor(StreamId id, uint64_t* before) const {
  *before = in_tree_.weight;
  return tree_.empty() || (tail_.size() > 0 && id >= tail_.key()) ? tail_ : tree_.Floor(id, before);
}

StreamEntry StreamEntries::At(uint64_t index) const {
  const Position at = Locate(index);
  return at.block->At(at.place);
}

StreamId StreamEntries::IdAt(uint64_t index) const {
  const Position at = Locate(index);
  return at.block->IdAt(at.place);
}

uint64_t StreamEntries::CountBelow(StreamId id) const {
  uint64_t before;
  const StreamBlock& block = BlockFor(id, &before);
  return before + block.CountBelow(id);
}

std::optional<uint64_t> StreamEntries::IndexOf(StreamId id) const {
  uint64_t before;
  const StreamBlock& block = BlockFor(id, &before);
  const uint32_t place = block.CountBelow(id);
  if (place == block.size() || block.IdAt(place) != id) return std::nullopt;
  return before + place;
}

void StreamEntries::ForEach(uint64_t first, uint64_t last, Visit fn) const {
  while (first < last) {
    for (Position at = Locate(first); at.place < at.block->size() && first < last; ++first)
      fn(at.block->At(at.place++));
  }
}

void StreamEntries::ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const {
  while (first < last) {
    const Position at = Locate(last - 1);
    for (uint32_t end = at.place + 1; end > 0 && first < last; --last) fn(at.block->At(--end));
  }
}

// ---- Changing ------------------------------------------------------------------------------------------------------

void StreamEntries::Append(StreamId id, std::span<const std::string_view> words) {
  // Large entries that pass through a short stream would be copied as their block grows, and again as it empties.
  constexpr size_t kLargeEntry = 512, kShortStream = size_t{16} << 10;
  const bool passing = trimmed_ && tail_.size() > 0 && tail_.live_bytes() >= kLargeEntry * tail_.size();
  const bool own_block = passing && in_tree_.memory < kShortStream;
  // Spare room saves reallocations, and is a small part of the stream.
  const size_t room = own_block ? 0 : in_tree_.memory / (passing ? 4 : 32);
  if (!own_block && tail_.Append(id, words, room)) return;
  tail_.ShrinkToFit();
  in_tree_ = in_tree_ + tail_.totals();
  tree_.Insert(std::exchange(tail_, {}));
  CHECK(tail_.Append(id, words, room));
}

template <typename F>
void StreamEntries::Change(const StreamBlock& block, const F& change) {
  if (&block == &tail_) return change(tail_);
  tree_.Update(block.key(), [&](StreamBlock& own) {
    in_tree_ = in_tree_ - own.totals();
    change(own);
    in_tree_ = in_tree_ + own.totals();
  });
}

void StreamEntries::Remove(const StreamBlock& block) {
  if (&block == &tail_) {
    tail_ = {};
    return;
  }
  in_tree_ = in_tree_ - block.totals();
  tree_.Erase(block.key());
}

std::optional<StreamEntries> StreamEntries::Erase(uint64_t first, uint64_t last) {
  DCHECK(first <= last && last <= size());
  trimmed_ |= first == 0;
  const uint64_t left = size() - (last - first);
  std::optional<StreamEntries> remains = CutBlocks(first, std::min(last, in_tree_.weight));
  while (size() > left) EraseInBlock(first, size() - left);
  return remains;
}

std::optional<StreamEntries> StreamEntries::CutBlocks(uint64_t first, uint64_t last) {
  // Fewer blocks are erased faster one by one.
  constexpr uint64_t kManyBlocks = 16;
  if (first + kManyBlocks > last) return std::nullopt;
  const Position begin = Locate(first), end = Locate(last - 1);
  if (tree_.CountBetween(begin.block->key(), end.block->key()) < kManyBlocks) return std::nullopt;
  StreamEntries remains;
  remains.tree_ = tree_.Cut(*begin.block->key().Next(), *end.block->key().Previous());
  const StreamBlock::Totals before = std::exchange(in_tree_, tree_.totals());
  remains.in_tree_ = before - in_tree_;
  return remains;
}

void StreamEntries::EraseInBlock(uint64_t index, uint64_t most) {
  const Position at = Locate(index);
  const auto count = static_cast<uint32_t>(std::min<uint64_t>(most, at.block->size() - at.place));
  const uint64_t begin = index - at.place, end = begin + at.block->size() - count;
  if (begin == end) return Remove(*at.block);
  // Trimming will soon free the oldest block whole, so it is repacked only if that matters to the stream.
  constexpr size_t kLeastSaving = 128;
  const size_t tolerated = index == 0 ? std::max(bytes() / 4, kLeastSaving) : 0;
  bool repacked = false;
  Change(*at.block, [&](StreamBlock& block) {
    block.Erase(at.place, at.place + count);
    const size_t erased = block.erased_bytes();
    repacked = erased > tolerated && erased * (index == 0 ? 1 : 3) > block.live_bytes() && block.Repack({});
  });
  if (!repacked) return;
  JoinAt(end);
  JoinAt(begin);
}

void StreamEntries::JoinAt(uint64_t index) {
  if (index == 0 || index == size()) return;
  const StreamBlock &earlier = *Locate(index - 1).block, &later = *Locate(index).block;
  if (earlier.live_bytes() + later.live_bytes() > StreamBlock::kUsualBytes * 3 / 4) return;
  StreamBlock joined = later;
  if (!joined.Repack(earlier)) return;
  index -= earlier.size();
  Remove(earlier);
  Change(*Locate(index).block, [&joined](StreamBlock& block) { block = std::move(joined); });
}

}  // namespace skein::storage
