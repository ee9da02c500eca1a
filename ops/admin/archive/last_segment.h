// Finds the end of a chain without listing all of it.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_LAST_SEGMENT_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_LAST_SEGMENT_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "ops/admin/store/store.h"

namespace skein::admin {

// The name of the last segment, or "" if there is none. `list_from` is Store::ListFrom of the chain's folder. The
// number of calls is logarithmic in the chain's duration.
absl::StatusOr<std::string> FindLastSegment(
    absl::FunctionRef<absl::StatusOr<NamePage>(const std::string& first)> list_from);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_LAST_SEGMENT_H_
