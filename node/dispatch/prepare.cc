// Which command the words are, and where it runs: made for a whole batch before anything of it is executed.
#include <array>
#include <optional>

#include "node/config/text.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
void LoopImpl::Prepare(ClientSession& s, Args argv, Prepared* p) {
  CommandInfo* info = commands_.Find(argv);
  p->info = info;
  p->multiple_keys = false;
  p->slot = storage::kNoSlot;
  p->key_index = -1;
  p->keyed = p->whole = false;
  if (info == nullptr) {
    p->kind =
        SameName(argv[0], "post") || SameName(argv[0], "host:") ? Prepared::Kind::kHostile : Prepared::Kind::kUnknown;
    return;
  }
  const CommandSpec& spec = *info->stats.spec;
  p->judged_as = &spec;
  if (!ArityOk(spec, argv.size())) {
    p->kind = Prepared::Kind::kArity;
    return;
  }
  if (!s.st.authenticated && !config_->requirepass.empty() && !(spec.flags & kFlagNoAuth)) {
    p->kind = Prepared::Kind::kNoAuth;
    return;
  }
  if (!spec.subcommands.empty() && (spec.run == nullptr || argv.size() > 1)) {
    // The container's own row: its subcommand is not known.
    p->kind = Prepared::Kind::kUnknown;
    return;
  }
  switch (spec.scope) {
    case Scope::kSession:
      p->kind = Prepared::Kind::kSession;
      return;
    case Scope::kAllShards:
      p->kind = Prepared::Kind::kAllShards;
      return;
    case Scope::kShard:
      break;
  }
  const uint32_t shards = node_->shard_count();
  if (info->single_key != 0) {
    p->key_index = info->single_key;
    p->slot = storage::KeySlot(argv[p->key_index]);
  } else if (!spec.keys.empty()) {
    positions_.clear();
    if (FindKeys(spec, argv, &positions_) && !positions_.empty()) {
      p->key_index = static_cast<int32_t>(positions_[0]);
      p->slot = storage::KeySlot(argv[positions_[0]]);
      p->multiple_keys = positions_.size() > 1;
      if (cluster_ || shards > 1) {
        for (size_t i = 1; i < positions_.size(); ++i) {
          if (storage::KeySlot(argv[positions_[i]]) != p->slot) {
            p->kind = Prepared::Kind::kCrossSlot;
            return;
          }
        }
      }
    }
    // Without valid keys the command itself finds the error; any shard will do.
    if (p->key_index < 0) p->slot = 0;
  } else if (spec.route != nullptr) {
    const std::optional<uint16_t> slot = spec.route(argv);
    if (!slot.has_value()) {
      p->kind = Prepared::Kind::kNowhere;
      return;
    }
    p->slot = *slot;
  } else {
    p->slot = 0;
  }
  p->keyed = p->key_index >= 0;
  p->shard = shards == 1 ? 0 : p->slot % shards;
  ShardHost* host = hosts_[p->shard].get();
  if (host == nullptr) {
    p->kind = Prepared::Kind::kElsewhere;
    return;
  }
  p->kind = Prepared::Kind::kHere;
  if (p->key_index >= 0) p->key.emplace(argv[p->key_index], p->slot);
}

void LoopImpl::PrefetchBatch(const ClientSession& s, size_t n) {
  bool fields = false;
  for (int stage = 0; stage < 3; ++stage) {
    for (size_t i = 0; i < n; ++i) {
      const Prepared& p = batch_[i];
      if (p.kind != Prepared::Kind::kHere || p.key_index < 0) continue;
      hosts_[p.shard]->shard->Prefetch(s.st.db, *p.key, stage);
      if (stage == 0 && gating_) __builtin_prefetch(&hosts_[p.shard]->slots[p.slot / hosts_.size()], /*rw=*/1);
      fields = fields || p.info->field != 0;
    }
  }
  if (!fields) return;
  std::array<storage::Shard::FieldHint, kBatch> hints;
  for (size_t i = 0; i < n; ++i) {
    const Prepared& p = batch_[i];
    if (p.kind != Prepared::Kind::kHere || p.info->field == 0) continue;
    hints[i] = hosts_[p.shard]->shard->PrefetchPiece(s.st.db, *p.key, args_[p.argv_begin + p.info->field]);
  }
  for (size_t i = 0; i < n; ++i) storage::Shard::PrefetchField(hints[i]);
}

}  // namespace skein::node
