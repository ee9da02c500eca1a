#include "ops/admin/lost_keys.h"

#include <string>

#include "fmt/format.h"
#include "ops/admin/base/reply.h"

namespace skein::admin {

void WarnOfLostKeys(std::string_view node, std::string_view drain_status, Output& output) {
  const std::string files = InfoField(drain_status, "lost_keys_files");
  if (files.empty() || files == "0") return;
  output.Warn(fmt::format(
      "keep the data directory of {} until its lost-keys files ({}) are restored; see ops/runbooks/lost-keys.md", node,
      files));
}

}  // namespace skein::admin
