#include "storage/import/skip_log.h"

#include <cstddef>
#include <utility>

#include "absl/strings/cord.h"
#include "glog/logging.h"

namespace skein::storage {
namespace {

constexpr char kKeyPayload[] = "skein/import/unsupported-key";
// After so many keys, one that comes again is listed again.
constexpr size_t kMaxRemembered = size_t{1} << 20;

}  // namespace

void SkipLog::Add(const std::string& path, const RdbUnsupported& skipped) {
  filters_.Add(skipped);
  if (listed_.size() == kMaxRemembered) listed_.clear();
  const bool whole_key = skipped.kind == RdbUnsupported::Kind::kKey;
  if (whole_key && !listed_.insert(std::to_string(skipped.db) + " " + std::string(skipped.key)).second) return;
  ++lines_;
  LOG(WARNING) << path << ": skipped " << skipped.Describe();
}

absl::Status UnsupportedKeyError(std::string_view key, std::string_view why) {
  absl::Status status = absl::UnimplementedError(std::string(why));
  status.SetPayload(kKeyPayload, absl::Cord(std::string(key)));
  return status;
}

bool IsUnsupportedKey(const absl::Status& status, std::string* key) {
  const auto payload = status.GetPayload(kKeyPayload);
  if (payload.has_value()) *key = std::string(*payload);
  return payload.has_value();
}

}  // namespace skein::storage
