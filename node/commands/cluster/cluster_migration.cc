// Replies and errors were compared with valkey-server 9.1 and redis-server 8.8.
#include "node/commands/cluster/cluster_migration.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "node/api/node.h"
#include "node/commands/cluster/cluster_change.h"
#include "node/commands/families.h"
#include "node/commands/parse.h"
#include "node/migration/slot_migrations.h"

namespace skein::node {
namespace {

struct StateNames {
  std::string_view valkey_export, valkey_import, redis_export, redis_import;
};
// By MigrationState.
constexpr StateNames kStateNames[] = {
    {"waiting-to-snapshot", "waiting-for-ack", "none", "none"},
    {"connecting", "waiting-for-ack", "connecting", "connecting"},
    {"snapshotting", "receiving-snapshot", "send-bulk-and-stream", "accumulate-buffer"},
    {"replicating", "waiting-for-paused", "send-stream", "wait-stream-eof"},
    {"failover-granted", "failover-requested", "handoff", "takeover"},
    {"success", "success", "completed", "completed"},
    {"failed", "failed", "failed", "failed"},
    {"cancelled", "cancelled", "canceled", "canceled"},
};

std::string RangesText(const MigrationJob& job) {
  std::string text;
  for (const bus::SlotRange range : job.slots)
    text += fmt::format("{}{}-{}", text.empty() ? "" : " ", range.first, range.last);
  return text;
}

void JobField(ReplyWriter& reply, std::string_view name, std::string_view value) {
  reply.Bulk(name);
  reply.Bulk(value);
}

void JobField(ReplyWriter& reply, std::string_view name, int64_t value) {
  reply.Bulk(name);
  reply.Integer(value);
}

void WriteAsValkey(const MigrationJob& job, ReplyWriter& reply) {
  const StateNames& state = kStateNames[static_cast<size_t>(job.state)];
  reply.Map(13);
  JobField(reply, "name", job.name);
  JobField(reply, "operation", job.import ? "IMPORT" : "EXPORT");
  JobField(reply, "slot_ranges", RangesText(job));
  JobField(reply, "target_node", job.target_id);
  JobField(reply, "source_node", job.source_id);
  JobField(reply, "create_time", job.created_ms / 1000);
  JobField(reply, "last_update_time", job.updated_ms / 1000);
  JobField(reply, "last_ack_time", job.heard_ms / 1000);
  JobField(reply, "state", job.import ? state.valkey_import : state.valkey_export);
  JobField(reply, "message", job.message);
  JobField(reply, "cow_size", int64_t{0});  // nothing forks
  JobField(reply, "remaining_repl_size", job.ended() ? 0 : static_cast<int64_t>(job.unsent_bytes));
  JobField(reply, "transferred_bytes", static_cast<int64_t>(job.bytes));
}

void WriteAsRedis(const MigrationJob& job, ReplyWriter& reply) {
  const StateNames& state = kStateNames[static_cast<size_t>(job.state)];
  reply.Map(12);
  JobField(reply, "id", job.name);
  JobField(reply, "slots", RangesText(job));
  JobField(reply, "source", job.source_id);
  JobField(reply, "dest", job.target_id);
  JobField(reply, "operation", job.import ? "import" : "migrate");
  JobField(reply, "state", job.import ? state.redis_import : state.redis_export);
  JobField(reply, "last_error", job.message);
  JobField(reply, "retries", int64_t{0});  // a job that fails is not repeated
  JobField(reply, "create_time", job.created_ms);
  JobField(reply, "start_time", job.started_ms != 0 ? job.started_ms : -1);
  JobField(reply, "end_time", job.ended() ? job.updated_ms : -1);
  JobField(reply, "write_pause_ms", job.write_pause_ms);
}

// Takes "SLOTSRANGE a b ... NODE id" off the front of the words. Returns the error, or "".
std::string TakeOrder(Args* words, ExportOrder* order) {
  // valkey-cli 9.1.0 sends the keyword with a trailing NUL byte.
  if (!IsWord(words->front().substr(0, words->front().find('\0')), "SLOTSRANGE")) return "ERR syntax error";
  int64_t number;
  for (*words = words->subspan(1); !words->empty() && ParseInt64(words->front(), &number); *words = words->subspan(2)) {
    if (words->size() < 2) return "ERR No end slot for final slot range";
    const auto first = ParseSlot((*words)[0]), last = ParseSlot((*words)[1]);
    if (!first || !last) return "ERR Invalid or out of range slot";
    if (*first > *last)
      return fmt::format("ERR Start slot number {} is greater than end slot number {}.", *first, *last);
    for (const bus::SlotRange before : order->slots) {
      if (*first > before.last || *last < before.first) continue;
      return fmt::format("ERR Slot range {}-{} overlaps with previous range {}-{}.", *first, *last, before.first,
                         before.last);
    }
    order->slots.push_back({*first, *last});
  }
  if (order->slots.empty()) return "ERR No slot ranges specified";
  if (words->size() < 2 || !IsWord(words->front(), "NODE")) return "ERR syntax error";
  order->target_id = (*words)[1];
  *words = words->subspan(2);
  return "";
}

void MigrationImport(Call& call) {
  std::vector<bus::SlotRange> slots;
  if (!ParseSlots(call, 3, /*ranges=*/true, &slots)) return;
  const absl::StatusOr<std::string> name = call.node->migrations()->Import(slots);
  name.ok() ? call.reply->Bulk(*name) : call.reply->Error(std::string(name.status().message()));
}

int64_t CancelJobs(Call& call, const std::vector<MigrationJob>& jobs) {
  return std::ranges::count_if(
      jobs, [&](const MigrationJob& job) { return !job.ended() && call.node->migrations()->Cancel(job.name); });
}

}  // namespace

void ClusterMigrateSlots(Call& call) {
  std::vector<ExportOrder> orders;
  for (Args words = call.argv.subspan(2); !words.empty();) {
    if (const std::string error = TakeOrder(&words, &orders.emplace_back()); !error.empty())
      return call.reply->Error(error);
  }
  const absl::Status status = call.node->migrations()->ExportAll(orders);
  status.ok() ? call.reply->Ok() : call.reply->Error(std::string(status.message()));
}

void ClusterGetSlotMigrations(Call& call) {
  const std::vector<MigrationJob> jobs = call.node->migrations()->Jobs();
  call.reply->Array(jobs.size());
  for (const MigrationJob& job : jobs) WriteAsValkey(job, *call.reply);
}

void ClusterCancelSlotMigrations(Call& call) {
  std::vector<MigrationJob> jobs = call.node->migrations()->Jobs();
  std::erase_if(jobs, [](const MigrationJob& job) { return job.import || job.ended(); });
  if (jobs.empty()) return call.reply->Error("ERR No migrations ongoing");
  if (CancelJobs(call, jobs) == 0)
    return call.reply->Error("ERR No migrations ongoing that can be cancelled: the slots are being handed over");
  call.reply->Ok();
}

void ClusterMigration(Call& call) {
  if (IsWord(call.argv[2], "IMPORT")) return MigrationImport(call);
  const bool cancel = IsWord(call.argv[2], "CANCEL"), all = IsWord(call.argv[3], "ALL");
  if ((!cancel && !IsWord(call.argv[2], "STATUS")) || (!all && !IsWord(call.argv[3], "ID")))
    return call.reply->Error("ERR unknown argument");
  if (call.argv.size() != (all ? 4 : 5)) return WrongArity(*call.spec, call.reply);
  std::vector<MigrationJob> jobs = call.node->migrations()->Jobs();
  std::erase_if(jobs, [&](const MigrationJob& job) { return !all && job.name != call.argv[4]; });
  if (cancel) return call.reply->Integer(CancelJobs(call, jobs));
  call.reply->Array(jobs.size());
  for (const MigrationJob& job : jobs) WriteAsRedis(job, *call.reply);
}

void ClusterSlotFlow(Call& call) {
  if (call.argv[2] != SlotFlowRequest::kVersion)
    return call.reply->Error("ERR this node speaks version 1 of SLOTFLOW only");
  const auto* const kind = std::ranges::find(SlotFlowRequest::kKinds, call.argv[3]);
  const auto is_id = [](std::string_view word) {
    return word.size() == 40 && word.find_first_not_of("0123456789abcdef") == word.npos;
  };
  if (kind == std::end(SlotFlowRequest::kKinds) || !std::ranges::all_of(call.argv.subspan(4, 3), is_id))
    return call.reply->SyntaxError();
  SlotFlowRequest request{static_cast<SlotFlowRequest::Kind>(kind - SlotFlowRequest::kKinds),
                          std::string(call.argv[4]),
                          std::string(call.argv[5]),
                          std::string(call.argv[6]),
                          {}};
  if (!ParseSlots(call, 7, /*ranges=*/true, &request.slots)) return;
  if (request.slots.empty() != (request.kind == SlotFlowRequest::Kind::kFunctions)) return call.reply->SyntaxError();
  call.node->migrations()->Accept(call, std::move(request));
}

}  // namespace skein::node
