#include "storage/search/schema/registry.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::storage::search {
namespace {

// Leaves out the prefixes that extend another one, so that at most one matches a key.
std::vector<std::string> DisjointPrefixes(const Definition& definition) {
  std::vector<std::string> sorted = definition.prefixes, disjoint;
  std::sort(sorted.begin(), sorted.end());
  for (std::string& prefix : sorted) {
    if (disjoint.empty() || !prefix.starts_with(disjoint.back())) disjoint.push_back(std::move(prefix));
  }
  return disjoint;
}

// Redis OM accepts only this wording.
absl::Status UnknownIndexName() { return absl::NotFoundError("Unknown index name"); }

}  // namespace

absl::StatusOr<RegisteredIndex> IndexRegistry::Find(std::string_view name_or_alias) const {
  for (const auto* ids : {&names_, &aliases_}) {
    if (const auto found = ids->find(name_or_alias); found != ids->end()) return indexes_.at(found->second);
  }
  return UnknownIndexName();
}

std::vector<RegisteredIndex> IndexRegistry::List() const {
  std::vector<RegisteredIndex> list;
  list.reserve(names_.size());
  for (const auto& [name, id] : names_) list.push_back(indexes_.at(id));
  return list;
}

void IndexRegistry::ForEachCovering(std::string_view key, absl::FunctionRef<void(const RegisteredIndex&)> visit) const {
  prefixes_.ForEachMatch(key, [&](uint64_t id) { visit(indexes_.at(id)); });
}

std::vector<std::string> IndexRegistry::AliasesOf(uint64_t id) const {
  std::vector<std::string> aliases;
  for (const auto& [alias, target] : aliases_) {
    if (target == id) aliases.push_back(alias);
  }
  return aliases;
}

absl::StatusOr<RegisteredIndex> IndexRegistry::Create(Definition definition) {
  if (Find(definition.name).ok()) return absl::AlreadyExistsError("Index already exists");
  if (indexes_.size() >= kMaxIndexes) {
    return absl::ResourceExhaustedError(absl::StrCat("The number of indexes is limited to ", kMaxIndexes));
  }
  const uint64_t id = next_id_++;
  names_[definition.name] = id;
  for (const std::string& prefix : DisjointPrefixes(definition)) prefixes_.Insert(prefix, id);
  return indexes_[id] = {id, std::make_shared<const Definition>(std::move(definition))};
}

absl::StatusOr<RegisteredIndex> IndexRegistry::Alter(std::string_view name_or_alias,
                                                     std::span<const std::string_view> arguments) {
  absl::StatusOr<RegisteredIndex> index = Find(name_or_alias);
  if (!index.ok()) return index;
  absl::StatusOr<Definition> altered = ParseAlter(*index->definition, arguments);
  if (!altered.ok()) return altered.status();
  return indexes_[index->id] = {index->id, std::make_shared<const Definition>(*std::move(altered))};
}

absl::StatusOr<RegisteredIndex> IndexRegistry::Drop(std::string_view name_or_alias) {
  absl::StatusOr<RegisteredIndex> index = Find(name_or_alias);
  if (!index.ok()) return index;
  for (const std::string& prefix : DisjointPrefixes(*index->definition)) prefixes_.Erase(prefix, index->id);
  std::erase_if(aliases_, [&index](const auto& alias) { return alias.second == index->id; });
  names_.erase(index->definition->name);
  indexes_.erase(index->id);
  return index;
}

void IndexRegistry::Clear() {
  indexes_.clear();
  names_.clear();
  aliases_.clear();
  prefixes_ = {};
}

absl::Status IndexRegistry::AddAlias(std::string_view alias, std::string_view index_name) {
  if (aliases_.contains(alias)) return absl::AlreadyExistsError("Alias already exists");
  return UpdateAlias(alias, index_name);
}

absl::Status IndexRegistry::UpdateAlias(std::string_view alias, std::string_view index_name) {
  const auto index = names_.find(index_name);
  if (index == names_.end()) return UnknownIndexName();
  if (names_.contains(alias)) return absl::AlreadyExistsError("Alias conflicts with an existing index name");
  if (alias.empty() || alias.size() > kMaxNameBytes) {
    return absl::InvalidArgumentError(absl::StrCat("An alias must have 1 to ", kMaxNameBytes, " bytes"));
  }
  if (aliases_.size() >= kMaxAliases && !aliases_.contains(alias)) {
    return absl::ResourceExhaustedError(absl::StrCat("The number of aliases is limited to ", kMaxAliases));
  }
  aliases_[std::string(alias)] = index->second;
  return absl::OkStatus();
}

absl::Status IndexRegistry::DeleteAlias(std::string_view alias) {
  const auto found = aliases_.find(alias);
  if (found == aliases_.end()) return absl::NotFoundError("Alias does not exist");
  aliases_.erase(found);
  return absl::OkStatus();
}

}  // namespace skein::storage::search
