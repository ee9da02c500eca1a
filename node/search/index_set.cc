#include "node/search/index_set.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "glog/logging.h"

namespace skein::node {

IndexSetPtr IndexSet::Update(const storage::IndexDefinitions& definitions, Factory create) const {
  auto next = std::make_shared<IndexSet>(*this);
  next->stored_ = definitions;
  // Names are released first, because another index may take them.
  for (const auto& [name, before] : stored_) {
    const auto after = definitions.find(name);
    if (after != definitions.end() && after->second == before) continue;
    for (const std::string& alias : before->aliases) next->registry_.DeleteAlias(alias).IgnoreError();
    if (after == definitions.end() || !next->Extend(*before, *after->second)) next->Drop(name);
  }
  for (const auto& [name, after] : definitions) {
    if (const auto before = stored_.find(name); before != stored_.end() && before->second == after) continue;
    absl::Status status = next->registry_.Find(name).ok() ? absl::OkStatus() : next->Create(*after, create);
    for (const std::string& alias : after->aliases) status.Update(next->registry_.UpdateAlias(alias, name));
    LOG_IF(ERROR, !status.ok()) << "the stored definition of the search index \"" << absl::CHexEscape(name)
                                << "\" cannot be used: " << absl::CHexEscape(status.message());
  }
  return next;
}

void IndexSet::Drop(std::string_view name) {
  if (const auto dropped = registry_.Drop(name); dropped.ok()) live_.extract(dropped->id).mapped()->Close();
}

bool IndexSet::Extend(const storage::IndexDefinition& before, const storage::IndexDefinition& after) {
  const auto [removed, added] = std::ranges::mismatch(before.arguments, after.arguments);
  if (removed != before.arguments.end()) return false;
  if (added == after.arguments.end()) return true;
  std::vector<std::string_view> arguments = {"SCHEMA", "ADD"};
  arguments.insert(arguments.end(), added, after.arguments.end());
  const auto altered = registry_.Alter(after.name(), arguments);
  if (altered.ok()) live_.at(altered->id)->Extend(altered->definition);
  return altered.ok();
}

absl::Status IndexSet::Create(const storage::IndexDefinition& stored, Factory create) {
  const std::vector<std::string_view> arguments(stored.arguments.begin(), stored.arguments.end());
  absl::StatusOr<search::Definition> definition = search::ParseCreate(arguments);
  if (!definition.ok()) return definition.status();
  const auto created = registry_.Create(*std::move(definition));
  if (created.ok()) live_[created->id] = create(created->definition);
  return created.status();
}

}  // namespace skein::node
