// Groups the keys of a snapshot by slot, in bounded memory, so that the standby can replace one slot at a time. Used by
// one thread.
#ifndef SKEIN_OPS_ADMIN_STANDBY_COPY_SORTER_H_
#define SKEIN_OPS_ADMIN_STANDBY_COPY_SORTER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "ops/admin/base/cluster_map.h"
#include "ops/admin/base/scratch_file.h"
#include "storage/rdb/item.h"

namespace skein::admin {

class CopySorter {
 public:
  // A slot of up to this size is replaced in one step.
  static constexpr size_t kPartBytes = size_t{1} << 20;

  explicit CopySorter(size_t memory_limit = size_t{16} << 20) : memory_limit_(memory_limit) {}

  absl::Status Add(uint16_t slot, const storage::RdbItem& item);
  uint64_t keys() const { return keys_; }
  bool FitsOnePart(uint16_t slot) const;
  // Passes the effects that replace the slot's keys, in at least one part.
  absl::Status Read(uint16_t slot, absl::FunctionRef<absl::Status(std::string_view effects, bool last)> take);

 private:
  struct Content {
    std::vector<std::pair<uint64_t, size_t>> spilled;  // offsets and sizes in the file
    std::string rest;
  };

  absl::Status Spill(Content& content);

  const size_t memory_limit_;
  std::vector<Content> slots_ = std::vector<Content>(kSlots);
  std::unique_ptr<ScratchFile> file_;
  size_t buffered_ = 0;
  uint64_t keys_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STANDBY_COPY_SORTER_H_
