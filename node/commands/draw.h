// Elements of a collection drawn at random: HRANDFIELD, SRANDMEMBER, SPOP and their like.
#ifndef SKEIN_NODE_COMMANDS_DRAW_H_
#define SKEIN_NODE_COMMANDS_DRAW_H_

#include <cstdint>
#include <unordered_set>
#include <vector>

#include "node/resp/reply.h"
#include "node/util/random.h"

namespace skein::node {

// Elements that one command may draw again and again: more would fill the memory of any client, and of this node.
inline constexpr int64_t kMostDrawn = 1 << 24;

// `count` different numbers below `size`, or all if there are no more, then in their order.
inline std::vector<uint64_t> DrawDifferent(uint64_t size, uint64_t count) {
  std::vector<uint64_t> places;
  if (count >= size) {
    for (uint64_t i = 0; i < size; ++i) places.push_back(i);
    return places;
  }
  // R. Floyd's way to a sample: each step draws one that is new, or takes the last.
  std::unordered_set<uint64_t> drawn;
  for (uint64_t last = size - count; last < size; ++last) {
    const uint64_t place = RandomBelow(last + 1);
    places.push_back(drawn.insert(place).second ? place : last);
    drawn.insert(places.back());
  }
  return places;
}

// What a command means by `count`: so many different ones, or, below 0, so many of which some may come again.
// Those are drawn on demand, because their number is not bounded by the collection's size.
class Draw {
 public:
  Draw(uint64_t size, int64_t count)
      : range_(size),
        different_(DrawDifferent(size, count < 0 ? 0 : static_cast<uint64_t>(count))),
        count_(count < 0 && size != 0 ? static_cast<uint64_t>(-count) : different_.size()) {}

  uint64_t size() const { return count_; }
  // Calls `write` with each position, until `reply` overflows.
  template <typename F>
  void ForEach(const ReplyWriter& reply, const F& write) const {
    for (uint64_t i = 0; i < count_ && !reply.overflowed(); ++i) {
      write(different_.empty() ? RandomBelow(range_) : different_[i]);
    }
  }

 private:
  uint64_t range_;
  std::vector<uint64_t> different_;
  uint64_t count_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_DRAW_H_
