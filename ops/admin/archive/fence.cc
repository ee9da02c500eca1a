#include "ops/admin/archive/fence.h"

#include "fmt/format.h"
#include "ops/admin/archive/chain.h"
#include "ops/admin/base/reply.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

constexpr char kOwnerFile[] = "OWNER";

}  // namespace

Fence::Fence(const std::string& cluster, const std::string& cluster_id)
    : folder_(FolderName(cluster)),
      text_(fmt::format("follower:{}{}\ncluster_id:{}\n", RandomToken(), RandomToken(), cluster_id)) {}

absl::StatusOr<std::string> Fence::RecordedClusterId(Store& archive, const std::string& cluster) {
  const absl::StatusOr<std::string> text = archive.Child(FolderName(cluster))->Read(kOwnerFile);
  if (!absl::IsNotFound(text.status())) RETURN_IF_ERROR(text.status());
  return InfoField(text.value_or(""), "cluster_id");
}

absl::Status Fence::Take(Store& archive) const { return archive.Child(folder_)->Write(kOwnerFile, text_); }

absl::Status Fence::Check(Store& archive) const {
  const absl::StatusOr<std::string> text = archive.Child(folder_)->Read(kOwnerFile);
  // It is the oldest object of a long run, so a lifecycle rule may have deleted it.
  if (absl::IsNotFound(text.status())) return Take(archive);
  RETURN_IF_ERROR(text.status());
  return *text == text_ ? absl::OkStatus() : ReplacedByAnotherFollower(archive);
}

absl::Status ReplacedByAnotherFollower(const Store& archive) {
  return absl::AbortedError("another backup --follow has taken over " + archive.Text() + ", so this one stops");
}

}  // namespace skein::admin
