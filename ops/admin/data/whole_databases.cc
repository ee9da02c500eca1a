#include "ops/admin/data/whole_databases.h"

#include <algorithm>
#include <vector>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/server_errors.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/primaries.h"

namespace skein::admin {
namespace {

// Unlike Patience, this prints no warning, because the wait is expected.
absl::Status RepeatWhileUnavailable(std::chrono::seconds limit, absl::FunctionRef<absl::Status()> attempt) {
  for (const Clock::time_point deadline = Clock::now() + limit;;) {
    absl::Status status = attempt();
    if (!absl::IsUnavailable(status) || Clock::now() >= deadline) return status;
    RETURN_IF_ERROR(Sleep(std::chrono::milliseconds(50)));
  }
}

// Even without retries, the nodes need some time to agree, and replicas to apply a flush.
constexpr std::chrono::seconds kPropagationTime(10);

}  // namespace

std::optional<DatabaseSet> ParseDatabaseSet(std::string_view text) {
  DatabaseSet databases;
  for (const std::string_view word : Split(text, ",")) {
    const std::optional<uint64_t> number = ops::ParseNumber(word, storage::kWholeDatabase - 1);
    if (!number) return std::nullopt;
    databases.insert(static_cast<uint32_t>(*number));
  }
  return databases;
}

std::string DatabaseSetText(const DatabaseSet& databases) { return fmt::format("{}", fmt::join(databases, ",")); }

DatabaseSet WholeDatabasesIn(std::string_view info) {
  return ParseDatabaseSet(InfoField(info, "whole_databases")).value_or(DatabaseSet());
}

absl::StatusOr<uint64_t> CountKeysOfDatabase(Cluster& cluster, const Address& node, uint32_t database) {
  ASSIGN_OR_RETURN(const Reply info, cluster.Call(node, {"INFO", "keyspace"}));
  uint64_t count = 0;
  for (const auto& [db, keys] : KeysByDatabase(info.text)) count += db == database ? keys : 0;
  return count;
}

absl::Status DatabaseChange::Refusal(std::string_view reason) const {
  return absl::FailedPreconditionError(
      fmt::format("database {} cannot be made {}: {}", database_, whole_ ? "whole" : "sharded", reason));
}

absl::StatusOr<Reply> DatabaseChange::ReadEntry(const Address& node) {
  ASSIGN_OR_RETURN(const Reply list, cluster_->Try(node, {"CLUSTER", "DATABASE", "LIST"}));
  if (ErrorOf(list) == ServerError::kUnsupported) return Refusal(node.Text() + " does not support whole databases");
  if (const absl::Status status = StatusOf(node, list); !status.ok()) {
    return absl::IsUnavailable(status) ? status : Refusal(Message(status));
  }
  for (const Reply& entry : list.elements) {
    if (entry.Field("database").integer == database_) return entry;
  }
  return Reply();
}

absl::Status DatabaseChange::CheckNodes() {
  for (const Node& node : cluster_->map().nodes) {
    if (node.failed) return Refusal(node.address.Text() + " is down, and every node must agree");
    const absl::Status status = ReadEntry(node.address).status();
    if (absl::IsUnavailable(status)) return Refusal(Message(status) + "; every node must agree");
    RETURN_IF_ERROR(status);
    if (node.witness) continue;
    // If CONFIG is disabled or denied, the node checks this when the change begins.
    ASSIGN_OR_RETURN(const Reply setting, cluster_->Try(node.address, {"CONFIG", "GET", "databases"}));
    if (database_ >= ops::ParseNumber(setting.At(1).text).value_or(storage::kWholeDatabase)) {
      return Refusal(fmt::format("{} has no such database; set databases to at least {}", node.address.Text(),
                                 uint64_t{database_} + 1));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> DatabaseChange::CountKeys() {
  uint64_t total = 0;
  for (const Node* const node : cluster_->map().Primaries()) {
    ASSIGN_OR_RETURN(const uint64_t keys, CountKeysOfDatabase(*cluster_, node->address, database_));
    total += keys;
  }
  return total;
}

absl::Status DatabaseChange::CheckEmpty() {
  ASSIGN_OR_RETURN(const uint64_t total, CountKeys());
  if (total > 0) return Refusal(fmt::format("it has {}, and only an empty database can change", Count(total, "key")));
  for (const Node& node : cluster_->map().nodes) {
    if (node.is_primary()) continue;
    ASSIGN_OR_RETURN(const uint64_t keys, CountKeysOfDatabase(*cluster_, node.address, database_));
    if (keys == 0) continue;
    return absl::UnavailableError(fmt::format("the replica {} still has {} in it; try again when it has caught up",
                                              node.address.Text(), Count(keys, "key")));
  }
  return absl::OkStatus();
}

absl::StatusOr<Reply> DatabaseChange::AwaitOutcome() {
  Reply entry;
  RETURN_IF_ERROR(RepeatWhileUnavailable(std::max(limit_, kPropagationTime), [&]() -> absl::Status {
    ASSIGN_OR_RETURN(entry, ReadEntry(cluster_->entry()));
    if (entry.Field("state").text == "refused") return absl::OkStatus();
    std::vector<std::string> awaited;
    for (const Reply& id : entry.Field("waiting_for").elements) {
      const Node* const node = cluster_->map().Find(id.text);
      awaited.push_back(node != nullptr ? node->address.Text() : id.text);
    }
    if (awaited.empty() && entry.Field("state").text != "changing") return absl::OkStatus();
    if (awaited.empty()) awaited.push_back(cluster_->entry().Text());
    return absl::UnavailableError(
        fmt::format("the change of database {} is still waiting for {}; run the command again to see its outcome",
                    database_, fmt::join(awaited, ", ")));
  }));
  return entry;
}

absl::StatusOr<bool> DatabaseChange::Run(bool dry_run) {
  ASSIGN_OR_RETURN(const Reply before, AwaitOutcome());
  if (IsInEffect(before)) return false;
  RETURN_IF_ERROR(CheckNodes());
  const absl::Status empty = RepeatWhileUnavailable(kPropagationTime, [this] { return CheckEmpty(); });
  RETURN_IF_ERROR(absl::IsUnavailable(empty) ? Refusal(Message(empty)) : empty);
  if (dry_run) return true;
  const std::string number = std::to_string(database_);
  ASSIGN_OR_RETURN(const Reply begun,
                   cluster_->Try(cluster_->entry(), {"CLUSTER", "DATABASE", number, whole_ ? "WHOLE" : "SHARDED"}));
  if (begun.is_error()) return Refusal(Message(StatusOf(cluster_->entry(), begun)));
  ASSIGN_OR_RETURN(const Reply after, AwaitOutcome());
  if (IsInEffect(after)) return true;
  const std::string& reason = after.Field("reason").text;
  return Refusal(reason.empty() ? "another client has changed it at the same time" : reason);
}

}  // namespace skein::admin
