// Which keys `import` and `restore` copy, and into which databases.
#ifndef SKEIN_OPS_ADMIN_DATA_KEY_SELECTION_H_
#define SKEIN_OPS_ADMIN_DATA_KEY_SELECTION_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/admin/base/command.h"

namespace skein::admin {

// No two databases share a target, so a key of the target has at most one origin. The default selects everything.
class KeySelection {
 public:
  // --db, --match and --exclude.
  static std::vector<Option> Options();
  static absl::StatusOr<KeySelection> Read(const Arguments& arguments);

  bool everything() const { return targets_.empty() && all_names(); }
  bool all_names() const { return matched_.empty() && excluded_.empty(); }
  // Every selected name matches one of these glob patterns.
  std::vector<std::string> patterns() const { return matched_.empty() ? std::vector<std::string>{"*"} : matched_; }
  bool Matches(std::string_view name) const;
  // Nothing if the database is not selected.
  std::optional<uint32_t> TargetDb(uint32_t source_db) const;
  std::optional<uint32_t> SourceDb(uint32_t target_db) const;
  // The target's database for a key of the source. Nothing if the key is not selected.
  std::optional<uint32_t> Place(uint32_t source_db, std::string_view name) const {
    return Matches(name) ? TargetDb(source_db) : std::nullopt;
  }

 private:
  std::map<uint32_t, uint32_t> targets_;  // by the source's database; empty: each keeps its number
  std::map<uint32_t, uint32_t> sources_;  // the reverse
  std::vector<std::string> matched_;
  std::vector<std::string> excluded_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_KEY_SELECTION_H_
