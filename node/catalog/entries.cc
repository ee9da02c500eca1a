#include "node/catalog/entries.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "node/acl/user_definitions.h"
#include "node/config/text.h"

namespace skein::node {

CatalogEntries WithPrefix(const CatalogEntries& entries, std::string_view prefix) {
  CatalogEntries found;
  for (auto entry = entries.lower_bound(prefix); entry != entries.end() && entry->first.starts_with(prefix); ++entry) {
    found.emplace_hint(found.end(), entry->first.substr(prefix.size()), entry->second);
  }
  return found;
}

void PutEntry(std::string_view prefix, std::string_view name, std::string value, CatalogEntries* entries) {
  (*entries)[Cat(prefix, name)] = std::make_shared<const std::string>(std::move(value));
}

bool IsLocalEntry(const Config& config, std::string_view prefix, std::string_view name) {
  return std::ranges::any_of(config.cluster_local_state, [&](std::string_view entry) {
    return entry.starts_with(prefix) && entry.substr(prefix.size()) == name;
  });
}

absl::StatusOr<UserRules> ParseSharedUser(std::string_view name, std::string_view rules, CommandTable commands) {
  if (absl::Status status = CheckUserName(name); !status.ok()) return status;
  const std::vector<std::string> words = SplitBlanks(rules);
  UserRules user({commands});
  const std::optional<RuleError> error =
      user.Apply(std::vector<std::string_view>(words.begin(), words.end()), {commands});
  if (!error.has_value()) return user;
  const bool shown = error->rule.starts_with('+') || error->rule.starts_with('-');
  return absl::InvalidArgumentError(
      Cat(shown ? Cat("the rule '", error->rule, "'") : "a rule", " of user '", name, "' is invalid on this node"));
}

}  // namespace skein::node
