// Divides keys into bins such that an effect never involves keys of two bins. Its memory is constant. Pure.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_KEY_PARTITION_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_KEY_PARTITION_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "storage/shard/parsed_effects.h"

namespace skein::admin {

class KeyPartition {
 public:
  explicit KeyPartition(size_t bins) : bins_(bins) {}

  // Puts the keys that this effect reads and writes into one bin. Call it for all effects before BinOf.
  void Link(const storage::ParsedEffect& effect, storage::LoggedEffect::Words words);
  size_t BinOf(const storage::Key& key);

 private:
  uint32_t RootOf(const storage::Key& key);

  const size_t bins_;
  // A union-find structure over groups of keys, each a 64th of a slot. Empty while no keys are linked.
  std::vector<uint32_t> parents_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_KEY_PARTITION_H_
