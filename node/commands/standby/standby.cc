#include "node/commands/standby/standby.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/acl/digest.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/families.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/server/shared_change.h"
#include "node/config/directives.h"
#include "node/config/text.h"
#include "node/replication/replication.h"
#include "node/shards/write_gate.h"
#include "node/util/clock.h"
#include "storage/shard/standby_steps.h"

namespace skein::node {
namespace {

std::vector<std::string> EncodedIndexes(Call& call) {
  std::vector<std::string> encoded;
  const auto add = [&encoded](const storage::IndexDefinitions& indexes) {
    for (const auto& [name, index] : indexes) encoded.push_back(storage::EncodeIndexDefinition(*index));
  };
  if (const IndexCatalogPtr shared = call.node->catalog()->applier().indexes()) {
    const auto indexes = shared->definitions().List();
    add(storage::IndexDefinitions(indexes.begin(), indexes.end()));
  } else {
    call.loop->ForEachShard([&](storage::Shard& shard, const SlotStats*) { add(shard.index_store().all()); });
  }
  return encoded;
}

uint64_t DigestOfPositions(const storage::StandbyPositions& positions) {
  uint64_t digest = 0;
  for (uint16_t slot = 0; slot < storage::kSlots && !positions.empty(); ++slot) {
    if (positions.slots()[slot]) digest += storage::PositionDigest(slot, positions.at(slot).id);
  }
  return digest;
}

// The generation of a cluster that accepts writes is 0.
bool HasGenerationOfRequest(Call& call, bool must_be_standby = false) {
  if (!CanHaveStandbyRole(call) || !MayChangeStandby(call)) return false;
  const StandbyGate gate = call.node->catalog()->standby().gate();
  if ((gate.read_only() || !must_be_standby) && std::to_string(gate.generation) == call.argv[2]) return true;
  call.reply->Error("NOTSTANDBY This cluster is not a standby of that generation");
  return false;
}

void StandbyStatus(Call& call) {
  if (!CanHaveStandbyRole(call)) return;
  const Config& config = *call.config;
  const bus::Topology& topology = *call.loop->topology();
  const StandbyRole role = call.node->catalog()->standby().status(ReadMonoMs()).role;
  bool in_effect = true;
  uint64_t keys = 0, bytes = 0, positions = 0;
  call.loop->ForEachShard([&](storage::Shard& shard, const SlotStats*) {
    in_effect = in_effect && call.loop->GateOf(shard.index()).standby == role.gate();
    for (const uint32_t db : shard.database_ids()) keys += shard.KeyCount(db);
    bytes += shard.entry_bytes();
    positions += DigestOfPositions(shard.standby_positions());
  });
  std::string text, whole;
  for (const bus::DatabasePlacement& placement : topology.databases.all()) {
    if (placement.whole) Append(&whole, whole.empty() ? "" : ",", placement.database);
  }
  const auto line = [&text](const char* name, const auto& value) { Append(&text, name, ":", value, "\r\n"); };
  line("cluster_id", topology.cluster_id);
  line("serial", role.serial);
  line("role", role.name);
  line("generation", role.generation);
  line("peer", role.peer);
  line("cancelled", role.cancelled);
  line("in_effect", in_effect ? 1 : 0);
  line("members", std::ranges::count(topology.nodes, false, &bus::TopologyNode::handshake));
  line("slots", topology.me().primary ? topology.me().slot_count : 0);
  line("positions", positions);
  line("keys", keys);
  line("data_bytes", bytes);
  line("maxmemory", config.maxmemory);
  line("sharded", Sharded(config) ? 1 : 0);
  line("databases", config.databases);
  line("usable_databases", UsableDatabases(config));
  line("whole_databases", whole);
  line("retention_seconds", config.appendonly ? config.aof_retention_seconds : 0);
  line("keeps_history", config.appendonly ? 1 : 0);  // for its known consumers
  line("record_level", int{storage::kEffectLevel});
  line("libraries", call.node->catalog()->applier().libraries_digest());
  line("indexes", Digest64(Join(EncodedIndexes(call), " ")));
  line("users", call.node->catalog()->standby().users_digest());
  // Applications notice if these differ after a switchover.
  for (const char* const name : {"client-query-buffer-limit", "maxclients", "maxmemory-policy",
                                 "notify-keyspace-events", "proto-max-bulk-len", "write-commit"}) {
    line(name, DirectiveValue(*FindDirective(name), config));
  }
  call.reply->Verbatim("txt", text);
}

void StandbyNote(Call& call) {
  if (CanHaveStandbyRole(call)) call.reply->Bulk(call.node->catalog()->standby().note());
}

void StandbySetRole(Call& call) {
  if (!CanHaveStandbyRole(call) || !MayChangeStandby(call)) return;
  const std::optional<StandbyRole> role = StandbyRole::Parse(call.argv.subspan(2));
  if (!role) return call.reply->SyntaxError();
  const bool changes = call.node->catalog()->standby().gate() != role->gate();
  ChangeSharedState(call, SetStandbyRoleEdit(*role, std::string(call.argv[7])), &ReplyWriter::Ok,
                    changes ? NoteStandbyRole(call, role->name) : nullptr);
}

void StandbyDefinitions(Call& call) {
  if (!CanHaveStandbyRole(call)) return;
  const storage::Libraries libraries = call.node->catalog()->applier().libraries().value_or(storage::Libraries());
  const std::vector<std::string> indexes = EncodedIndexes(call);
  call.reply->Array(2);
  call.reply->Array(libraries.size());
  for (const auto& [name, source] : libraries) call.reply->Bulk(*source);
  call.reply->Array(indexes.size());
  for (const std::string& index : indexes) call.reply->Bulk(index);
}

void StandbySetLibraries(Call& call) {
  if (!IsStandbyOfRequest(call)) return;
  CatalogEdit edit = call.node->catalog()->library_editor().Install(
      {call.argv.begin() + 3, call.argv.end()}, FunctionCache::Policy::kFlush, call.config->script_memory_limit);
  ChangeSharedState(call, EditInGeneration(std::stoull(std::string(call.argv[2])), std::move(edit)));
}

void StandbyShareIndexes(Call& call) {
  storage::IndexDefinitions wanted;
  if (!IsStandbyOfRequest(call) || !ParseStandbyIndexes(call, &wanted)) return;
  if (!Sharded(*call.config)) return call.reply->Error("ERR An unsharded cluster needs STANDBY SETINDEXES");
  const auto edit = [wanted](const CatalogEntries& entries, bool) { return IndexCatalog::Replace(entries, wanted); };
  ChangeSharedState(call, EditInGeneration(std::stoull(std::string(call.argv[2])), edit));
}

void StandbyReport(Call& call) {
  constexpr size_t kMaxLinkBytes = 64, kMaxProblemBytes = 512;
  constexpr int64_t kMaxLagMs = int64_t{1} << 40;
  constexpr std::string_view kTurns[] = {"ASK", "TAKE", "LEAVE", "LINGER"};
  if (!HasGenerationOfRequest(call)) return;
  const auto* const turn =
      std::ranges::find_if(kTurns, [&](std::string_view word) { return IsWord(call.argv[4], word); });
  int64_t lag_ms = 0;
  if (turn == std::end(kTurns) || !ParseInt64(call.argv[5], &lag_ms) || lag_ms > kMaxLagMs)
    return call.reply->SyntaxError();
  StandbyState::Report report{std::string(call.argv[3].substr(0, kMaxLinkBytes)),
                              static_cast<StandbyState::Turn>(turn - std::begin(kTurns)), lag_ms,
                              std::string(call.argv[6].substr(0, kMaxProblemBytes))};
  for (char& c : report.problem) c = c >= ' ' && c <= '~' ? c : '?';
  call.reply->Integer(static_cast<int>(call.node->catalog()->standby().Receive(std::move(report), ReadMonoMs())));
}

void StandbyTunnel(Call& call) { call.node->replication()->BeginSync(call); }

void StandbyHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "STATUS",
      "    Show the cluster's role in a standby link, and what the link needs to know of this node.",
      "APPLY, CHECKPOINT, DEFINITIONS, NOTE, POSITIONS, REPORT, SETINDEXES, SETLIBRARIES, SETROLE, SETUSERS, "
      "SHAREINDEXES, TUNNEL, USERS",
      "    These are sent by skein-admin standby, switchover, promote and rejoin.",
  };
  ReplyHelp(call, "STANDBY", kLines);
}

// The merge step does all the work, because it needs the storage shards together.
void SkipStandbyShard(Call& /*call*/) {}

constexpr uint32_t kOfStandby = kFlagAdmin | kFlagNoscript | kFlagNoMulti;
constexpr uint32_t kLogsOnStandby = kOfStandby | kFlagMayReplicate;

constexpr CommandSpec kStandbySubcommandRows[] = {
    WithSecrets(Secrets::kAll, OnAllShards("apply", -4, kLogsOnStandby, 0, SkipStandbyShard, StandbyApply)),
    OnAllShards("checkpoint", -7, kLogsOnStandby, 0, SkipStandbyShard, StandbyAddCheckpoint),
    OnSession("definitions", 2, kOfStandby | kFlagLocksAll, 0, StandbyDefinitions),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, StandbyHelp),
    OnSession("note", 2, kOfStandby | kFlagStale, 0, StandbyNote),
    OnSession("positions", 3, kOfStandby | kFlagLocksAll, 0, StandbyPositionsCommand),
    OnSession("report", 7, kOfStandby | kFlagStale, 0, StandbyReport),
    OnAllShards("setindexes", -3, kLogsOnStandby, 0, SkipStandbyShard, StandbySetIndexes),
    OnSession("setlibraries", -3, kOfStandby, 0, StandbySetLibraries),
    OnSession("setrole", 8, kOfStandby | kFlagStale, 0, StandbySetRole),
    WithSecrets(Secrets::kAll, OnSession("setusers", -3, kOfStandby, 0, StandbySetUsers)),
    OnSession("shareindexes", -3, kOfStandby, 0, StandbyShareIndexes),
    OnSession("status", 2, kOfStandby | kFlagStale | kFlagLocksAll, 0, StandbyStatus),
    OnSession("tunnel", 3, kOfStandby | kFlagStale, 0, StandbyTunnel),
    OnSession("users", 2, kOfStandby | kFlagStale, 0, StandbyUsers),
};
constexpr auto kStandbySubcommands = SubcommandsOf("standby", kStandbySubcommandRows);
constexpr CommandSpec kStandbyRows[] = {Container("standby", kStandbySubcommands)};

}  // namespace

bool CanHaveStandbyRole(Call& call) {
  if (!call.config->cluster_enabled || !call.config->cluster_shared_state) {
    call.reply->Error("ERR A standby and its source must be clusters with cluster-shared-state yes");
  } else if (call.loop->topology() == nullptr || !call.node->catalog()->report().active) {
    call.reply->Error("TRYAGAIN This node does not have the shared state yet: see CLUSTER SHARED-STATE STATUS");
  } else {
    return true;
  }
  return false;
}

bool MayChangeStandby(Call& call) {
  const User& user = *call.session->state().account;
  const auto allows = [&](const Selector& selector) {
    return !selector.Check(*call.spec, call.argv, 0) && selector.ReadsEverything() && selector.DescribeKeys() == "~*";
  };
  if (std::ranges::any_of(user.rules().selectors, allows)) return true;
  call.reply->Error(Cat("NOPERM User ", user.name(), " needs access to all keys and databases for this command"));
  return false;
}

bool IsStandbyOfRequest(Call& call) { return HasGenerationOfRequest(call, /*must_be_standby=*/true); }

bool ParseStandbyIndexes(Call& call, storage::IndexDefinitions* indexes) {
  for (const std::string_view bytes : call.argv.subspan(3)) {
    std::optional<storage::IndexDefinition> definition = storage::DecodeIndexDefinition(bytes);
    if (!definition) {
      call.reply->Error("ERR An index definition is malformed");
      return false;
    }
    storage::PutIndexDefinition(*std::move(definition), indexes);
  }
  return true;
}

std::span<const CommandSpec> StandbyCommands() { return kStandbyRows; }

}  // namespace skein::node
