// A part of a SlotExport's stream, prepared for the target shards: checked, its keys hashed and its values decoded.
// That is most of the work, and any thread can do it.
#ifndef SKEIN_STORAGE_SHARD_SLOT_IMPORT_H_
#define SKEIN_STORAGE_SHARD_SLOT_IMPORT_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "storage/rdb/decoder.h"
#include "storage/shard/parsed_effects.h"

namespace skein::storage {

class SlotImport {
 public:
  // Parses `body`, and replaces this object's content with views into it. Returns DataLoss if `body` is malformed, or
  // touches anything but keys of `slots` in the first `databases` databases. ApplyTo reads `body` with CopyOnce.
  absl::Status Read(std::string_view body, const SlotSet& slots, uint32_t databases = 1, uint32_t whole_databases = 1);

  // Any standby notes count as one last effect, which belongs to every shard.
  size_t size() const { return parsed_.effects.size() + (notes_.empty() ? 0 : 1); }
  // The first effect from `from` on that belongs to this shard; size() if there is none.
  size_t NextOf(uint32_t shard, uint32_t shards, size_t from) const;
  // Applies and logs up to `limit` of the shard's effects from `*next` on, and advances `*next`. Call this between
  // Shard::Begin and End. Returns FailedPrecondition if a replica could not read an effect, or if an effect's slot is
  // not hidden.
  absl::Status ApplyTo(Shard& shard, size_t* next, size_t limit);

 private:
  ParsedEffects parsed_;
  std::vector<std::string_view> notes_;
  std::vector<EntryPtr> values_;  // the decoded value of each RESTORE, indexed by effect
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SLOT_IMPORT_H_
