#include "storage/shard/misplaced_key.h"

#include <atomic>
#include <bit>
#include <cstdint>

#include "glog/logging.h"
#include "storage/base/runbook.h"
#include "storage/shard/effect_rows.h"

namespace skein::storage {
namespace {

void WarnOfMisplacedKey(uint16_t slot) {
  constexpr uint64_t kAlwaysLogged = 16;
  static std::atomic<uint64_t> skipped{0};
  const uint64_t count = ++skipped;
  if (count > kAlwaysLogged && !std::has_single_bit(count)) return;
  LOG(WARNING) << "skipping a key of slot " << slot << " that SORT stored in the wrong storage shard (" << count
               << " so far)" << SeeRunbook("misplaced-key");
}

}  // namespace

bool SkipMisplacedKey(const RdbItem& item) {
  if (item.type != ValueType::kList || item.expire_at != kNoExpiry) return false;
  WarnOfMisplacedKey(KeySlot(item.key));
  return true;
}

bool SkipMisplacedKey(const ParsedEffect& effect) {
  const bool stored = effect.row == &RowOf(Verb::kRestore) && effect.event == "sortstore";
  // An empty result or eviction may have deleted the key again.
  if (!stored && effect.row != &RowOf(Verb::kDel)) return false;
  WarnOfMisplacedKey(effect.key.slot);
  return true;
}

}  // namespace skein::storage
