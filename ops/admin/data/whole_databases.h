// Which databases of a sharded cluster are whole, and how to change that (docs/whole-databases.md).
#ifndef SKEIN_OPS_ADMIN_DATA_WHOLE_DATABASES_H_
#define SKEIN_OPS_ADMIN_DATA_WHOLE_DATABASES_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "ops/admin/base/cluster.h"
#include "storage/base/database_id.h"

namespace skein::admin {

// Holds the database numbers that clients select, not the database IDs of the storage layer.
using DatabaseSet = std::set<uint32_t>;

// These convert from and to the form in INFO and manifests, such as "1,5". Parsing returns nothing if the text is
// malformed.
std::optional<DatabaseSet> ParseDatabaseSet(std::string_view text);
std::string DatabaseSetText(const DatabaseSet& databases);
// Reads the text of INFO cluster. Unlike CLUSTER DATABASE LIST, that needs no administrative permission.
DatabaseSet WholeDatabasesIn(std::string_view info);
absl::StatusOr<uint64_t> CountKeysOfDatabase(Cluster& cluster, const Address& node, uint32_t database);

// Makes one database whole or sharded. Refusals are FailedPrecondition.
class DatabaseChange {
 public:
  // `cluster` outlives this object. `limit` bounds each wait for the nodes to agree.
  DatabaseChange(Cluster* cluster, uint32_t database, bool whole, std::chrono::seconds limit)
      : cluster_(cluster), database_(database), whole_(whole), limit_(limit) {}

  // Checks that every node is up and can take part, whether or not the database has keys.
  absl::Status CheckNodes();
  absl::StatusOr<uint64_t> CountKeys();
  // Returns once every node has learned of the change. The result is false if no change was necessary. A change
  // interrupts the database's clients even if it is refused, so this first checks that no node has a reason to refuse.
  absl::StatusOr<bool> Run(bool dry_run);

 private:
  // The database's entry in CLUSTER DATABASE LIST, which is null if it has never been changed.
  absl::StatusOr<Reply> ReadEntry(const Address& node);
  bool IsInEffect(const Reply& entry) const { return (entry.Field("placement").text == "whole") == whole_; }
  absl::Status CheckEmpty();
  absl::StatusOr<Reply> AwaitOutcome();
  absl::Status Refusal(std::string_view reason) const;

  Cluster* const cluster_;
  const uint32_t database_;
  const bool whole_;
  const std::chrono::seconds limit_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_WHOLE_DATABASES_H_
