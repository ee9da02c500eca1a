// Lists in the server log what skip-unsupported-keys leaves out of an import. One thread at a time.
#ifndef SKEIN_STORAGE_IMPORT_SKIP_LOG_H_
#define SKEIN_STORAGE_IMPORT_SKIP_LOG_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_set>

#include "absl/status/status.h"
#include "storage/import/skipped_filters.h"
#include "storage/rdb/decoder.h"

namespace skein::storage {

// How a refusal tells the user to get past unsupported keys.
inline constexpr std::string_view kSkipAdvice = "set skip-unsupported-keys yes to load everything else";

class SkipLog {
 public:
  // Writes one line, unless the key has been listed recently.
  void Add(const std::string& path, const RdbUnsupported& skipped);
  uint64_t lines() const { return lines_; }
  SkippedFilters& filters() { return filters_; }

 private:
  std::unordered_set<std::string> listed_;
  SkippedFilters filters_;
  uint64_t lines_ = 0;
};

// The result of a logged command that was not run because its key has a type that Skein lacks.
absl::Status UnsupportedKeyError(std::string_view key, std::string_view why);
// Whether the status is such a result, and for which key.
bool IsUnsupportedKey(const absl::Status& status, std::string* key);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_IMPORT_SKIP_LOG_H_
