// Tells the operator about lost-keys-*.rdb files on a node that is about to be removed.
#ifndef SKEIN_OPS_ADMIN_LOST_KEYS_H_
#define SKEIN_OPS_ADMIN_LOST_KEYS_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/reply.h"

namespace skein::admin {

// `drain_status` is the node's reply to CLUSTER DRAIN STATUS, or the reason why there is none.
void WarnOfLostKeys(std::string_view node, const absl::StatusOr<Reply>& drain_status, Output& output);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_LOST_KEYS_H_
