// skein-admin database: lists the whole databases, and makes a database whole or sharded.
#include <string>

#include "fmt/format.h"
#include "ops/admin/base/output.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/commands.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/whole_databases.h"

namespace skein::admin {
namespace {

// Prints one line, and returns the same as JSON. The number of keys is unknown if the primary does not answer.
Json ShowWholeDatabase(Cluster& cluster, uint32_t database, Output& output) {
  const uint16_t slot = storage::WholeSlot(database);
  const Node* const owner = cluster.map().Owner(slot);
  absl::StatusOr<uint64_t> keys;
  if (owner != nullptr && !owner->failed) keys = CountKeysOfDatabase(cluster, owner->address, database);
  output.Say(fmt::format("Database {} is whole: slot {}, {}, {}.", database, slot,
                         owner != nullptr ? "primary " + owner->address.Text() : "no primary",
                         keys.ok() ? Count(*keys, "key") : "an unknown number of keys"));
  return Json::Object()
      .Set("database", database)
      .Set("slot", slot)
      .Set("primary", owner != nullptr ? Json(owner->address.Text()) : Json::Null())
      .Set("keys", keys.ok() ? Json(*keys) : Json::Null());
}

absl::Status ListWholeDatabases(Cluster& cluster, const DatabaseSet& whole, Output& output) {
  Json list = Json::Array();
  for (const uint32_t database : whole) list.Add(ShowWholeDatabase(cluster, database, output));
  if (whole.empty()) output.Say("No database is whole.");
  output.Result(Json::Object().Set("databases", list));
  return absl::OkStatus();
}

absl::Status ChangeDatabase(Cluster& cluster, uint32_t database, const Arguments& arguments, Output& output) {
  const std::string& placement = arguments.operands()[2];
  const bool whole = placement == "whole";
  ASSIGN_OR_RETURN(const std::chrono::seconds limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(const bool changed, DatabaseChange(&cluster, database, whole, limit).Run(arguments.dry_run()));
  Json result = Json::Object().Set("database", database);
  if (changed && arguments.dry_run()) {
    output.Say(fmt::format("Would make database {} {}.", database, placement));
  } else if (whole) {
    result = ShowWholeDatabase(cluster, database, output);
  } else {
    output.Say(fmt::format("Database {} is sharded.", database));
  }
  output.Result(result.Set("placement", placement).Set("changed", changed).Set("dry_run", arguments.dry_run()));
  return absl::OkStatus();
}

absl::Status RunDatabase(const Arguments& arguments, Output& output) {
  const auto& operands = arguments.operands();
  std::optional<uint64_t> database;
  if (operands.size() > 1) {
    database = ops::ParseNumber(operands[1], storage::kWholeDatabase - 1);
    if (!database) return absl::InvalidArgumentError(Quote(operands[1]) + " is not a database number");
    if (operands.back() != "whole" && operands.back() != "sharded") {
      return absl::InvalidArgumentError("the database number must be followed by whole or sharded");
    }
  }
  ASSIGN_OR_RETURN(Cluster cluster, Cluster::Open(operands[0], arguments));
  ASSIGN_OR_RETURN(const Reply info, cluster.Call(cluster.entry(), {"INFO", "cluster"}));
  if (InfoNumber(info.text, "cluster_enabled") == 0) {
    return absl::FailedPreconditionError(
        cluster.entry().Text() + " is not in a sharded cluster, so each of its databases is on one node already");
  }
  if (!database) return ListWholeDatabases(cluster, WholeDatabasesIn(info.text), output);
  return ChangeDatabase(cluster, static_cast<uint32_t>(*database), arguments, output);
}

}  // namespace

Command DatabaseCommand() {
  return {.name = "database",
          .operands = "HOST:PORT [NUMBER whole|sharded]",
          .min_operands = 1,
          .max_operands = 3,
          .summary = "keep a database on one shard, or list such databases",
          .about =
              "All keys of a whole database are in one slot, so on proxy-port it behaves like a standalone server.\n"
              "Without NUMBER, the command lists the whole databases. To change a database, it must be empty and\n"
              "every node must be up. The command returns when every node has learned of the change.\n",
          .options = {{"--retry-for", "SECONDS", "how long to wait for the nodes to agree (default 120)"}},
          .examples = {"skein-admin database 127.0.0.1:7000 1 whole", "skein-admin database 127.0.0.1:7000"},
          .run = RunDatabase};
}

}  // namespace skein::admin
