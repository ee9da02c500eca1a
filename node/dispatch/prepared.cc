#include "node/dispatch/prepared.h"

#include <algorithm>

#include "node/api/database_choice.h"
#include "node/config/text.h"
#include "node/util/words.h"
#include "storage/base/slot.h"

namespace skein::node {

void Prepare(Args argv, CommandInfo* info, bool authenticated, uint32_t db, const Config& config, uint32_t shards,
             std::vector<uint32_t>* positions, Prepared* p) {
  using Kind = Prepared::Kind;
  const auto decide = [p](Kind kind) { p->kind = kind; };
  p->info = info;
  p->multiple_keys = p->routed = false;
  p->slot = storage::kNoSlot;
  p->key_index = -1;
  p->further_keys = {};
  if (p->info == nullptr)
    return decide(SameName(argv[0], "post") || SameName(argv[0], "host:") ? Kind::kHostile : Kind::kUnknown);
  const CommandSpec& spec = p->spec();
  if (!ArityOk(spec, argv.size())) return decide(Kind::kArity);
  if (!authenticated && (spec.flags & kFlagNoAuth) == 0) return decide(Kind::kNoAuth);
  // The container's own row: its subcommand is not known.
  if (!spec.subcommands.empty() && (spec.run == nullptr || argv.size() > 1)) return decide(Kind::kUnknown);
  if (spec.scope != Scope::kShard) {
    p->routed = storage::IsWhole(db) && CoversDatabase(spec);
    if (p->routed) p->slot = storage::WholeSlot(db);
    return decide(spec.scope == Scope::kSession ? Kind::kSession : Kind::kAllShards);
  }

  if (p->info->single_key != 0) {
    p->key_index = p->info->single_key;
    p->slot = storage::KeySlot(db, argv[p->key_index]);
  } else if (spec.route != nullptr) {
    p->slot = spec.route(argv).value_or(storage::kNoSlot);
    if (p->slot == storage::kNoSlot) return decide(Kind::kSession);
  } else if (positions->clear(); FindKeys(spec, argv, positions) && !positions->empty()) {
    p->key_index = static_cast<int32_t>(positions->front());
    p->slot = storage::KeySlot(db, argv[p->key_index]);
    p->multiple_keys = positions->size() > 1;
    const auto elsewhere = [&](uint32_t i) { return storage::KeySlot(db, argv[i]) != p->slot; };
    if (Sharded(config) && std::any_of(positions->begin() + 1, positions->end(), elsewhere))
      return decide(Kind::kCrossSlot);
  } else {
    p->routed = storage::IsWhole(db);
    p->slot = storage::SlotIn(db, 0);  // without valid keys the command itself finds the error, on any shard
  }
  p->kind = Kind::kShard;
  p->shard = (shards & (shards - 1)) == 0 ? p->slot & (shards - 1) : p->slot % shards;  // A division is slow.
  if (p->key_index < 0) return;
  p->routed = true;
  p->key.emplace(argv[p->key_index], p->slot);
}

bool IsReplicationHandshake(Args argv) {
  const auto is = [&](size_t at, std::string_view name) { return at < argv.size() && SameName(argv[at], name); };
  return is(0, "auth") || is(0, "logsync") || (is(0, "cluster") && is(1, "myid"));
}

}  // namespace skein::node
