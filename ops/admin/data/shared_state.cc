#include "ops/admin/data/shared_state.h"

#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

absl::StatusOr<Reply> CallSharedState(Primaries& cluster, const Words& words) {
  RETURN_IF_ERROR(cluster.RefreshIfDue());
  absl::StatusOr<Reply> reply = cluster.links().Call(cluster.all()[0].address, words);
  if (!absl::IsAborted(reply.status())) return reply;
  return absl::FailedPreconditionError("--shared-state: " + Message(reply.status()));
}

}  // namespace

absl::StatusOr<SharedState> ReadSharedState(Primaries& cluster) {
  ASSIGN_OR_RETURN(const Reply reply, CallSharedState(cluster, {"CLUSTER", "SHARED-STATE", "DUMP"}));
  SharedState state;
  for (size_t i = 0; i + 1 < reply.elements.size(); i += 2) state[reply.At(i).text] = reply.At(i + 1).text;
  return state;
}

absl::Status WriteSharedState(Primaries& cluster, const SharedState& state, bool dry_run) {
  Words words = {"CLUSTER", "SHARED-STATE", "RESTORE"};
  if (dry_run) words.emplace_back("DRYRUN");
  for (const auto& [key, value] : state) words.insert(words.end(), {key, value});
  return CallSharedState(cluster, words).status();
}

}  // namespace skein::admin
