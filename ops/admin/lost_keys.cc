#include "ops/admin/lost_keys.h"

#include <string>

#include "fmt/format.h"

namespace skein::admin {

void WarnOfLostKeys(std::string_view node, const absl::StatusOr<Reply>& drain_status, Output& output) {
  if (!drain_status.ok()) {
    output.Warn(
        fmt::format("{} may have lost-keys files ({}). Check its data directory before you delete it; see "
                    "ops/runbooks/lost-keys.md",
                    node, std::string(drain_status.status().message())));
    return;
  }
  const std::string files = InfoField(drain_status->text, "lost_keys_files");
  if (files.empty() || files == "0") return;
  output.Warn(fmt::format(
      "keep the data directory of {} until its lost-keys files ({}) are restored; see ops/runbooks/lost-keys.md", node,
      files));
}

}  // namespace skein::admin
