#include "storage/search/vector/graph_walk.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <queue>
#include <utility>

namespace skein::storage::search::ann {
namespace {

class VisitedNodes {
 public:
  explicit VisitedNodes(size_t nodes) : words_(nodes / 64 + 1) {}

  // Returns whether the node is new.
  bool Insert(Node node) {
    const uint64_t bit = uint64_t{1} << node % 64;
    return (std::exchange(words_[node / 64], words_[node / 64] | bit) & bit) == 0;
  }

 private:
  std::vector<uint64_t> words_;
};

// Keeps the nearest nodes in a heap, with the farthest of them on top.
class SearchWindow {
 public:
  explicit SearchWindow(size_t capacity) : capacity_(capacity) {}

  bool Admits(const Neighbour& found) const { return heap_.size() < capacity_ || found < heap_.front(); }
  bool HasPassed(const Neighbour& found) const { return heap_.size() == capacity_ && found > heap_.front(); }

  void Insert(const Neighbour& found) {
    if (heap_.size() == capacity_) {
      std::pop_heap(heap_.begin(), heap_.end());
      heap_.pop_back();
    }
    heap_.push_back(found);
    std::push_heap(heap_.begin(), heap_.end());
  }

  std::vector<Neighbour> TakeSorted() {
    std::sort(heap_.begin(), heap_.end());
    return std::move(heap_);
  }

 private:
  const size_t capacity_;
  std::vector<Neighbour> heap_;
};

}  // namespace

// Moves greedily towards the point. It avoids nodes without targets, to which a restored graph may lead.
void GraphWalk::DescendTo(size_t level) {
  while (level_ > level) {
    Neighbour best = starts_.back();
    const auto targets = links_.Targets(best.node, level_);
    for (const Node target : targets) store_.Prefetch(point_, target);
    for (const Node target : targets) {
      const Neighbour next = {store_.Estimate(point_, target), target};
      if (next < best && !links_.Targets(target, 0).empty()) best = next;
    }
    if (best < starts_.back()) {
      starts_.push_back(best);
    } else {
      --level_;
    }
  }
}

std::vector<Neighbour> GraphWalk::Search(size_t level, size_t window, absl::FunctionRef<bool(Node)> accept,
                                         absl::FunctionRef<bool(size_t)> proceed) {
  constexpr size_t kAhead = 3;
  DescendTo(level);
  VisitedNodes visited(links_.size());
  SearchWindow nearest(window);
  std::priority_queue<Neighbour, std::vector<Neighbour>, std::greater<>> frontier;
  const auto consider = [&](const Neighbour& found) {
    if (!nearest.Admits(found)) return;
    frontier.push(found);
    if (accept(found.node)) nearest.Insert(found);
  };
  for (const Neighbour& start : starts_) {
    if (visited.Insert(start.node)) consider(start);
  }
  std::vector<Node> fresh(links_.Capacity(level));
  while (!frontier.empty() && !nearest.HasPassed(frontier.top())) {
    size_t count = 0;
    for (const Node target : links_.Targets(frontier.top().node, level)) {
      fresh[count] = target;
      count += visited.Insert(target);
    }
    for (size_t i = 0; i < std::min(count, kAhead); ++i) store_.Prefetch(point_, fresh[i]);
    frontier.pop();
    if (!frontier.empty()) links_.Prefetch(frontier.top().node);
    if (!proceed(count)) return {};
    for (size_t i = 0; i < count; ++i) {
      if (i + kAhead < count) store_.Prefetch(point_, fresh[i + kAhead]);
      consider({store_.Estimate(point_, fresh[i]), fresh[i]});
    }
  }
  std::vector<Neighbour> result = nearest.TakeSorted();
  if (!result.empty()) starts_ = result;
  if (level_ > 0) --level_;
  return result;
}

}  // namespace skein::storage::search::ann
