#include "storage/log/spare_space.h"

#include <algorithm>

namespace skein::storage {
namespace {

constexpr char kStillStoresPayload[] = "skein/log-still-stores";

}  // namespace

absl::Status SpareSpace::Keep(File* file, uint64_t end) {
  // A busy log has more writes in flight, and an idle one should take little of the disk.
  constexpr uint64_t kMinMargin = uint64_t{128} << 10, kMaxMargin = uint64_t{4} << 20;
  const uint64_t margin = std::clamp(end / 16, kMinMargin, kMaxMargin);
  if (covered_ >= end + margin) return absl::OkStatus();
  absl::Status status = file->Allocate(end, 2 * margin);
  held_ |= !absl::IsUnimplemented(status);  // a failed call may have allocated a part
  if (absl::IsResourceExhausted(status)) return status;
  covered_ = end + 2 * margin;
  return absl::OkStatus();
}

void SpareSpace::Release(File* file, uint64_t end) {
  // After a failure, the space is returned when the file is deleted.
  if (held_) file->Truncate(end).IgnoreError();
  Forget();
}

absl::Status MarkStillStores(absl::Status refusal) {
  refusal.SetPayload(kStillStoresPayload, absl::Cord());
  return refusal;
}

bool StillStores(const absl::Status& refusal) { return refusal.GetPayload(kStillStoresPayload).has_value(); }

}  // namespace skein::storage
