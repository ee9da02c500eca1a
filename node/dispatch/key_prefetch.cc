#include "node/dispatch/key_prefetch.h"

#include "absl/container/inlined_vector.h"
#include "node/net/client_session.h"
#include "storage/keyspace/keyspace.h"
#include "storage/shard/field_prefetch.h"

namespace skein::node {

bool KeyPrefetch::FetchKeys(CommandBatch& batch, uint32_t db) {
  const storage::EpochReader::Section section(&reader_);
  const bool shared = locks_.shared().enabled();
  bool fields = false;
  for (size_t i = 0; i < batch.size; ++i) {
    const Prepared& p = batch.commands[i];
    if (p.kind != Prepared::Kind::kShard || p.key_index < 0) continue;
    const ShardHost& host = shards_.at(p.shard);
    const storage::Database* const database = host.PeekDatabase(db, section);
    if (database == nullptr) continue;
    const CommandSpec& spec = p.spec();
    const storage::Prefetcher::Use use{.whole = (spec.acl & kAclString) != 0 || spec.acl >= kAclFirstOfModules,
                                       .writes = (spec.flags & kFlagWrite) != 0};
    prefetcher_.Add(*database, *p.key, use, &batch.paths[i]);
    for (const storage::Key& key : p.further_keys) prefetcher_.Add(*database, key, use);
    host.PrefetchSlotEnd(p.slot, use.writes);
    if (shared && (p.info->field != 0 || i < 3)) locks_.shared().slots().Prefetch(p.slot);
    fields |= p.info->field != 0;
  }
  prefetcher_.Run();
  return fields;
}

// Nearly every command has its key in the first argument, and a wrong guess only wastes a prefetch.
void KeyPrefetch::GuessKeys(std::span<const ConnectionHandler::Input> inputs) {
  const storage::EpochReader::Section section(&reader_);
  for (const auto& [session, bytes] : inputs) {
    const std::string_view word = PeekFirstArgument(bytes);
    if (word.empty()) continue;
    const storage::Key key(word, storage::KeySlot(session->st.db, word));
    if (const storage::Database* const database = shards_.OfSlot(key.slot).PeekDatabase(session->st.db, section))
      prefetcher_.Add(*database, key, {.whole = true, .writes = false});
  }
  prefetcher_.Run();
}

void KeyPrefetch::FetchFields(const CommandBatch& batch, uint32_t db, bool shared) const {
  absl::InlinedVector<storage::FieldHint, CommandBatch::kMaxCommands> hints;
  for (size_t i = 0; i < batch.size; ++i) {
    const Prepared& p = batch.commands[i];
    if (p.kind != Prepared::Kind::kShard || p.info->field == 0) continue;
    ShardHost& host = shards_.at(p.shard);
    if (!(shared ? locks_.shared().TryEnter(host) != nullptr && locks_.shared().slots().Claim(p.slot)
                 : locks_.Holds(host)))
      continue;
    hints.push_back(storage::PrefetchPiece(host.shared_shard().keyspace(), db, *p.key, batch.argv(i)[p.info->field]));
  }
  for (const storage::FieldHint& hint : hints) storage::PrefetchField(hint);
  if (shared) locks_.shared().UnlockSlots();
}

}  // namespace skein::node
