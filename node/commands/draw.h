// Random selection for HRANDFIELD, SRANDMEMBER, SPOP and similar commands.
#ifndef SKEIN_NODE_COMMANDS_DRAW_H_
#define SKEIN_NODE_COMMANDS_DRAW_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "node/api/allocation_check.h"
#include "node/api/call.h"
#include "node/resp/reply.h"
#include "node/util/numbers.h"
#include "node/util/random.h"
#include "node/util/words.h"

namespace skein::node {

// The limit for a negative count, which allows repeats. A larger reply would exhaust the client's or the node's memory.
inline constexpr int64_t kMostDrawn = 1 << 24;

// The arguments of HRANDFIELD and ZRANDMEMBER: key [count [option]].
struct DrawOptions {
  bool counted = false;
  int64_t count = 1;
  bool with_values = false;
};

// On failure, writes the error reply.
inline std::optional<DrawOptions> ParseDrawOptions(Call& call, std::string_view option) {
  DrawOptions parsed{.counted = call.argv.size() > 2,
                     .with_values = call.argv.size() == 4 && IsWord(call.argv[3], option)};
  if (parsed.counted && !ParseInt64(call.argv[2], &parsed.count)) {
    call.reply->NotAnInteger();
  } else if (parsed.count == INT64_MIN) {
    call.reply->Error("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807");
  } else if (call.argv.size() > 3 && !parsed.with_values) {
    call.reply->SyntaxError();
  } else if (parsed.count < -kMostDrawn || (parsed.with_values && parsed.count > INT64_MAX / 2)) {
    call.reply->Error("ERR value is out of range");
  } else {
    return parsed;
  }
  return std::nullopt;
}

// Returns `count` distinct numbers below `size`, or all of them in ascending order if `count` is at least `size`.
inline std::vector<uint64_t> DrawDifferent(uint64_t size, uint64_t count) {
  std::vector<uint64_t> places;
  if (count >= size) {
    for (uint64_t i = 0; i < size; ++i) places.push_back(i);
    return places;
  }
  // Floyd's sampling algorithm.
  std::unordered_set<uint64_t> drawn;
  for (uint64_t last = size - count; last < size; ++last) {
    const uint64_t place = RandomBelow(last + 1);
    places.push_back(drawn.insert(place).second ? place : last);
    drawn.insert(places.back());
  }
  return places;
}

// Returns false, and writes the error, if there is no memory to draw `count` of `size` positions.
inline bool CheckDrawMemory(Call& call, uint64_t size, int64_t count) {
  return count <= 0 || CheckAddressSpace(call, std::min<uint64_t>(size, count) * kMemoryPerElement);
}

// Selects `count` distinct positions, or, for a negative count, positions that may repeat. The latter are drawn on
// demand, because their number is not bounded by the collection's size.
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
