// The keys at which the source of an import has a Bloom filter that was skipped. Replaying BF.ADD there would create a
// filter that lacks the earlier items.
#ifndef SKEIN_STORAGE_IMPORT_SKIPPED_FILTERS_H_
#define SKEIN_STORAGE_IMPORT_SKIPPED_FILTERS_H_

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "storage/rdb/decoder.h"

namespace skein::storage {

class SkippedFilters {
 public:
  using Argv = std::vector<std::string_view>;

  // Ignores anything but a filter.
  void Add(const RdbUnsupported& skipped);
  // Call before each command of the source. A write to such a filter gets an UnsupportedKeyError, and must not run.
  absl::Status Follow(uint32_t db, const Argv& argv);

 private:
  using Name = std::pair<uint32_t, std::string>;

  void Insert(Name name);
  void Transfer(const Name& from, Name to, bool keep);
  void SwapDatabases(uint32_t a, uint32_t b);

  std::set<Name> names_;
  bool overflowed_ = false;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_SKIPPED_FILTERS_H_
