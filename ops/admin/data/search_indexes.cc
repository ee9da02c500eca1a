#include "ops/admin/data/search_indexes.h"

#include <algorithm>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

constexpr std::string_view kIndexCountField = "search_number_of_indexes";
constexpr std::string_view kSkipIndexesAdvice = "to leave out the search indexes, pass --skip-indexes";

// Returns the index in `indexes` that has the same name and arguments, or null.
const storage::IndexDefinition* FindSameIndex(const storage::IndexDefinitions& indexes,
                                              const storage::IndexDefinition& index) {
  const auto found = indexes.find(index.name());
  return found != indexes.end() && found->second->arguments == index.arguments ? found->second.get() : nullptr;
}

bool IndexHasAlias(const storage::IndexDefinition* index, const std::string& alias) {
  return index != nullptr && std::ranges::count(index->aliases, alias) != 0;
}

}  // namespace

absl::StatusOr<bool> HasSearchIndexes(Primaries& servers) {
  if (!servers.is_skein()) return false;
  ASSIGN_OR_RETURN(const std::vector<Reply> infos, servers.CallAll({"INFO", "search"}));
  return std::ranges::any_of(infos, [](const Reply& info) { return InfoNumber(info.text, kIndexCountField) > 0; });
}

absl::StatusOr<storage::IndexDefinitions> ReadSearchIndexes(Primaries& servers) {
  storage::IndexDefinitions indexes;
  ASSIGN_OR_RETURN(const bool any, HasSearchIndexes(servers));
  if (!any) return indexes;
  const absl::StatusOr<Reply> dump = servers.CallOne({"FT._DUMP"});
  if (absl::IsAborted(dump.status())) {
    return absl::AbortedError(fmt::format("FT._DUMP failed: {}; {}", Message(dump.status()), kSkipIndexesAdvice));
  }
  RETURN_IF_ERROR(dump.status());
  for (const Reply& encoded : dump->elements) {
    std::optional<storage::IndexDefinition> index = storage::DecodeIndexDefinition(encoded.text);
    if (!index) return absl::DataLossError("FT._DUMP has returned a malformed index definition");
    storage::PutIndexDefinition(*std::move(index), &indexes);
  }
  return indexes;
}

absl::Status CheckSupportsSearch(Primaries& target) {
  ASSIGN_OR_RETURN(const std::vector<Reply> infos, target.CallAll({"INFO", "search"}));
  if (InfoField(infos[0].text, kIndexCountField).empty()) {
    return absl::FailedPreconditionError(fmt::format("the target does not support search; {}", kSkipIndexesAdvice));
  }
  if (!target.sharded()) return absl::OkStatus();
  const absl::Status listed = target.CallOne({"FT._LIST"}).status();
  // A temporary error is no refusal: a new cluster may still be agreeing on its shared state.
  if (!absl::IsAborted(listed)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("the target refuses search: {}; {}", Message(listed), kSkipIndexesAdvice));
}

std::vector<std::vector<std::string>> PlanIndexCommands(const storage::IndexDefinitions& present,
                                                        const storage::IndexDefinitions& wanted, OtherIndexes others) {
  std::vector<std::vector<std::string>> commands;
  // Deletions come first, because they may free a name that another index or alias needs.
  for (const auto& [name, index] : present) {
    if (const storage::IndexDefinition* const same = FindSameIndex(wanted, *index)) {
      for (const std::string& alias : index->aliases) {
        if (!IndexHasAlias(same, alias)) commands.push_back({"FT.ALIASDEL", alias});
      }
    } else if (others == OtherIndexes::kDrop || wanted.contains(name)) {
      commands.push_back({"FT.DROPINDEX", name});
    }
  }
  for (const auto& [name, index] : wanted) {
    const storage::IndexDefinition* const same = FindSameIndex(present, *index);
    if (same == nullptr) {
      std::vector<std::string>& create = commands.emplace_back(index->arguments);
      create.insert(create.begin(), "FT.CREATE");
    }
    for (const std::string& alias : index->aliases) {
      if (!IndexHasAlias(same, alias)) commands.push_back({"FT.ALIASUPDATE", alias, name});
    }
  }
  return commands;
}

absl::Status WriteSearchIndexes(Primaries& target, const storage::IndexDefinitions& wanted, OtherIndexes others) {
  if (wanted.empty() && others == OtherIndexes::kKeep) return absl::OkStatus();
  RETURN_IF_ERROR(target.RefreshIfDue());
  ASSIGN_OR_RETURN(const storage::IndexDefinitions present, ReadSearchIndexes(target));
  for (const std::vector<std::string>& command : PlanIndexCommands(present, wanted, others)) {
    const absl::Status status = target.CallOne(Words(command.begin(), command.end())).status();
    if (absl::IsAborted(status)) {
      return absl::AbortedError(
          fmt::format("{} {} failed: {}; {}", command[0], Quote(command[1]), Message(status), kSkipIndexesAdvice));
    }
    RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
