// The actions of `skein-admin kubernetes`, which the containers of the Helm chart run. See README.md.
#ifndef SKEIN_OPS_ADMIN_KUBERNETES_ACTIONS_H_
#define SKEIN_OPS_ADMIN_KUBERNETES_ACTIONS_H_

#include "ops/admin/base/command.h"
#include "ops/admin/base/output.h"
#include "ops/admin/kubernetes/release.h"

namespace skein::admin {

absl::Status RunResize(const Release& release, const Arguments& arguments, Output& output);
absl::Status RunController(const Release& release, const Arguments& arguments, Output& output);
absl::Status AwaitController(const Release& release, const Arguments& arguments, Output& output);
absl::Status RunPreStopHook(const Release& release, const Arguments& arguments, Output& output);
absl::Status RunServiceRouter(const Release& release, const Arguments& arguments, Output& output);
absl::Status WritePodSecrets(const Release& release, const Arguments& arguments, Output& output);
absl::Status WatchPodSecrets(const Release& release, const Arguments& arguments, Output& output);
absl::Status RunScheduledBackup(const Release& release, const Arguments& arguments, Output& output);
absl::Status RunFollower(const Release& release, const Arguments& arguments, Output& output);
absl::Status RunInitialRestore(const Release& release, const Arguments& arguments, Output& output);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_KUBERNETES_ACTIONS_H_
