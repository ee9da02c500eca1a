// What the follower reports about its archive. It uses the Timeline, as backups and restore do.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_COVERAGE_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_COVERAGE_H_

#include <optional>
#include <vector>

#include "ops/admin/archive/follower.h"

namespace skein::admin {

class CoverageWatch {
 public:
  // `follower` and `output` must outlive this object.
  CoverageWatch(const Follower* follower, Output* output);

  // Says when all slots are being archived, and warns when they no longer are. If the chains have changed, it returns
  // the last restorable time up to `now`.
  std::optional<UnixMillis> Update(UnixMillis now);

 private:
  std::vector<UnixMillis> ChainEnds() const;

  const Follower* const follower_;
  Output* const output_;
  std::vector<UnixMillis> ends_;
  UnixMillis latest_;
  bool following_ = false, warned_ = false;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_COVERAGE_H_
