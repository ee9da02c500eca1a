#include "node/config/common_directives.h"

#include <algorithm>
#include <string_view>

namespace skein::node {

bool IsCommonDirective(const Directive& directive) {
  constexpr uint32_t kNever =
      Directive::kImmutable | Directive::kSensitive | Directive::kProtected | Directive::kHidden;
  constexpr std::string_view kOwn[] = {
      "appendonly", "bind",        "cluster-replica-no-failover", "cluster-shared-state", "port", "replica-priority",
      "replicaof",  "write-commit"};
  if (directive.role != Directive::Role::kBound || (directive.flags & kNever) != 0) return false;
  // Free text names something that belongs to one machine.
  if (directive.type == Directive::Type::kString || directive.type == Directive::Type::kWords) return false;
  const std::string_view name = directive.name;
  return std::ranges::count(kOwn, name) == 0 && !name.ends_with("-port") && !name.starts_with("tls-") &&
         !name.starts_with("unixsocket") && name.find("announce") == std::string_view::npos;
}

}  // namespace skein::node
