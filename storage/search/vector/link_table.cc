#include "storage/search/vector/link_table.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "storage/base/memory.h"

namespace skein::storage::search::ann {

size_t LinkTable::bytes() const {
  size_t bytes = bottom_.bytes() + upper_bytes_;
  for (const PairSet& sources : one_way_) bytes += sources.bytes();
  return bytes;
}

void LinkTable::Append(size_t levels) {
  const Node node = size();
  bottom_.Append();
  Row(node)[0] = levels;
  List(node, 0)[0] = 0;
  if (levels == 1) return;
  upper_[node] = std::make_unique<uint32_t[]>((levels - 1) * (m_ + 1));
  upper_bytes_ += UpperBytes(levels);
}

void LinkTable::SwapRemove(Node node) {
  if (upper_.erase(node) != 0) upper_bytes_ -= UpperBytes(Levels(node));
  if (const Node last = size() - 1; node != last) {
    for (size_t level = 0; level < Levels(last); ++level) Renumber(last, node, level);
    if (Levels(last) > 1) {
      upper_[node] = std::move(upper_[last]);
      upper_.erase(last);
    }
  }
  bottom_.SwapRemove(node);
}

void LinkTable::Renumber(Node from, Node to, size_t level) {
  PairSet& one_way = one_way_[level];
  for (const Node source : Sources(from, level)) {
    uint32_t* const list = List(source, level);
    *std::find(list + 1, list + 1 + list[0], from) = to;
    if (one_way.Erase(from, source)) one_way.Insert(to, source);
  }
  for (const Node target : Targets(from, level)) {
    if (one_way.Erase(target, from)) one_way.Insert(target, to);
  }
}

std::vector<Node> LinkTable::CopyTargets(Node node, size_t level) const {
  const auto targets = Targets(node, level);
  return {targets.begin(), targets.end()};
}

std::vector<Node> LinkTable::Sources(Node node, size_t level, size_t limit) const {
  std::vector<Node> sources = one_way_[level].Values(node, limit);
  for (const Node target : Targets(node, level)) {
    if (sources.size() < limit && Has(target, node, level)) sources.push_back(target);
  }
  return sources;
}

bool LinkTable::Has(Node from, Node to, size_t level) const {
  const auto targets = Targets(from, level);
  return std::find(targets.begin(), targets.end(), to) != targets.end();
}

void LinkTable::Add(Node from, Node to, size_t level) {
  CHECK(from != to && !IsFull(from, level));
  uint32_t* const list = List(from, level);
  list[++list[0]] = to;
  if (Has(to, from, level)) {
    one_way_[level].Erase(from, to);
  } else {
    one_way_[level].Insert(to, from);
  }
}

void LinkTable::Remove(Node from, Node to, size_t level) {
  CHECK(Has(from, to, level));
  uint32_t* const list = List(from, level);
  uint32_t* const last = list + list[0]--;
  *std::find(list + 1, last, to) = *last;
  if (!one_way_[level].Erase(to, from)) one_way_[level].Insert(from, to);
}

uint32_t* LinkTable::UpperList(Node node, size_t level) const {
  return &upper_.find(node)->second[(level - 1) * (m_ + 1)];
}

size_t LinkTable::UpperBytes(size_t levels) const {
  constexpr size_t kMapEntry = 48;
  return kMapEntry + AllocationSize((levels - 1) * (m_ + 1) * sizeof(Node));
}

void LinkTable::CheckInvariants() const {
  std::array<size_t, kMaxLevels> one_way = {};
  for (Node node = 0; node < size(); ++node) {
    CHECK(upper_.contains(node) == (Levels(node) > 1));
    for (size_t level = 0; level < Levels(node); ++level) {
      const auto targets = Targets(node, level);
      for (const Node target : targets) {
        CHECK(target != node && target < size() && level < Levels(target));
        CHECK(std::count(targets.begin(), targets.end(), target) == 1);
        if (Has(target, node, level)) continue;
        CHECK(one_way_[level].Contains(target, node));
        ++one_way[level];
      }
    }
  }
  for (size_t level = 0; level < kMaxLevels; ++level) CHECK(one_way_[level].size() == one_way[level]);
}

}  // namespace skein::storage::search::ann
