// What each slot of one storage shard has cost, while cluster-slot-stats-enabled is yes (CLUSTER SLOT-STATS). Guarded
// by the shard's lock.
#ifndef SKEIN_NODE_API_SLOT_STATS_H_
#define SKEIN_NODE_API_SLOT_STATS_H_

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "node/api/call.h"
#include "storage/base/slot.h"

namespace skein::node {

struct SlotUse {
  uint64_t cycles = 0;     // of ReadCycles, executing commands
  uint64_t bytes_in = 0;   // of the commands, as RESP arrays
  uint64_t bytes_out = 0;  // of the replies
};

class SlotStats {
 public:
  explicit SlotStats(uint32_t shards) : shards_(shards), uses_(storage::kSlots / shards + 1) {}

  const SlotUse& operator[](uint16_t slot) const { return uses_[slot / shards_]; }
  void Count(uint16_t slot, const SlotUse& more) {
    SlotUse& use = uses_[slot / shards_];
    use.cycles += more.cycles;
    use.bytes_in += more.bytes_in;
    use.bytes_out += more.bytes_out;
  }
  void Reset() { std::ranges::fill(uses_, SlotUse()); }
  void Reset(uint16_t slot) { uses_[slot / shards_] = {}; }

  // Bytes of a command on the wire: "*<n>\r\n", and for each word "$<length>\r\n<word>\r\n".
  static uint64_t WireSize(Args argv) {
    uint64_t bytes = 3 + Digits(argv.size());
    for (std::string_view word : argv) bytes += 5 + Digits(word.size()) + word.size();
    return bytes;
  }

 private:
  static uint64_t Digits(size_t n) {
    uint64_t digits = 1;
    for (; n >= 10; n /= 10) ++digits;
    return digits;
  }

  const uint32_t shards_;
  std::vector<SlotUse> uses_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_SLOT_STATS_H_
