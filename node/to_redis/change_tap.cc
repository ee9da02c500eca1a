#include "node/to_redis/change_tap.h"

#include <algorithm>

#include "node/api/allocation_check.h"
#include "node/to_redis/effect_commands.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/module_entry.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/shard.h"

namespace skein::node {
namespace {

constexpr char kDataReplaced[] = "this node has replaced its data";

// Whether the effect is sent as a new payload. That of a RESTORE effect may have an encoding that the client lacks, and
// a restored string is reported uncompressed.
bool IsWholeValue(storage::Verb verb, std::string_view event, ChangeText::Words words) {
  if (verb == storage::Verb::kSet) return event == "restore" && words[1].size() >= storage::kCompressInRecords.min_size;
  return storage::RowOf(verb).shape.action == storage::EffectAction::kRestore;
}

}  // namespace

ChangeTap::~ChangeTap() {
  queue_->End(absl::AbortedError(kDataReplaced));
  record_.Clear();
}

void ChangeTap::OnEffect(uint32_t db, storage::Verb verb, std::string_view event, storage::LoggedEffect::Words words,
                         storage::LoggedEffect::Words rest) {
  if (queue_->ended()) return;
  // The flush that begins a full synchronization of this node must not empty the client.
  if (shard_.loading()) return queue_->End(absl::AbortedError(kDataReplaced));
  words_.assign(words.begin(), words.end());
  words_.insert(words_.end(), rest.begin(), rest.end());
  if (storage::IsAddressSpaceLimited()) {
    // The write itself has yet to allocate its memory, and must not fail.
    const size_t bytes = 2 * MemoryToWrite(words_);
    if (!FitsAddressSpace(bytes)) return queue_->End(storage::AllocationRefusal(bytes));
  }
  const absl::Status status =
      storage::RowOf(verb).shape.has_key() ? AddKeyEffect(db, verb, event) : AddNodeEffect(db, verb);
  if (!status.ok()) return queue_->End(status);
  joiner_->OnEffect(shard_.index());
}

bool ChangeTap::OnRecordEnd() {
  if (const absl::Status status = AddOutdatedKey(); !status.ok()) queue_->End(status);
  if (!queue_->ended()) joiner_->OnRecordEnd(shard_);
  return !queue_->ended();
}

absl::Status ChangeTap::AddKeyEffect(uint32_t db, storage::Verb verb, std::string_view event) {
  const std::string_view key = words_[0];
  if (absl::Status status = dialect_.Require(VersionNeededBy(verb), key); !status.ok()) return status;
  if (storage::RowOf(verb).module_effect != nullptr) queue_->NoteModule(storage::RowOf(verb).module, key);
  // One copy of a stream or module value covers a run of effects on it.
  const bool covered = IsStreamEffect(verb) || storage::RowOf(verb).module_effect != nullptr;
  if (outdated_ && covered && outdated_->name == key && outdated_->db == db) return absl::OkStatus();
  if (absl::Status status = AddOutdatedKey(); !status.ok()) return status;
  if (IsWholeValue(verb, event, words_)) {
    outdated_ = {std::string(key), db, storage::kCompressInRecords};
    return absl::OkStatus();
  }
  const storage::Entry* const before = shard_.keyspace().db(db).Find(storage::Key(key));
  // COPY needs the support of the replica's module, which RedisBloom lacks.
  if (verb == storage::Verb::kCopy && before != nullptr && before->type() == storage::ValueType::kModule) {
    outdated_ = {std::string(words_[1]), static_cast<uint32_t>(NumberInEffect(words_[3])), storage::kCompressQuickly};
  } else if (!AddCommands({db, verb, key, ChangeText::Words(words_).subspan(1), before, shard_.now()}, dialect_,
                          &record_)) {
    outdated_ = {std::string(key), db, storage::kCompressQuickly};
  }
  return absl::OkStatus();
}

absl::Status ChangeTap::AddOutdatedKey() {
  if (!outdated_.has_value()) return absl::OkStatus();
  const auto [key, db, effort] = *std::exchange(outdated_, std::nullopt);
  const storage::Entry* const entry = shard_.keyspace().db(db).Find(storage::Key(key));
  if (entry == nullptr) {
    record_.Add(db, {"DEL", key});
    return absl::OkStatus();
  }
  if (entry->type() == storage::ValueType::kModule) queue_->NoteModule(storage::ModuleEntry::IdOf(*entry), key);
  storage::IntText scratch;
  storage::RdbItem item;
  item.key = key;
  storage::SetValue(*entry, &scratch, &item);
  if (absl::Status status = dialect_.Require(item); !status.ok()) return status;
  if (const size_t bytes = 2 * MemoryToSerialize(*entry); !FitsAddressSpace(bytes))
    return storage::AllocationRefusal(bytes);
  const std::string payload =
      storage::EncodeDumpPayload(item, {.valkey = dialect_.valkey,
                                        .effort = effort,
                                        .active_times = dialect_.version >= storage::kRdbVersionOfActiveTimes,
                                        .backlen = dialect_.backlen()});
  const std::string expiry = std::to_string(entry->has_expiry() ? entry->expire_at() : 0);
  record_.Add(db, {"RESTORE", key, expiry, payload, "REPLACE", "ABSTTL"});
  return absl::OkStatus();
}

absl::Status ChangeTap::AddNodeEffect(uint32_t db, storage::Verb verb) {
  using storage::Verb;
  if (absl::Status status = AddOutdatedKey(); !status.ok()) return status;
  // A Redis or Valkey replica may have no search module.
  if (storage::RowOf(verb).shape.scope == storage::EffectScope::kIndexes) return absl::OkStatus();
  if (verb == Verb::kLibraryDelete) {
    record_.Add(0, {"FUNCTION", "DELETE", words_[0]});
  } else if (verb == Verb::kLibrarySet || verb == Verb::kLibraryReset) {
    AddLibraries(/*replace_all=*/verb == Verb::kLibraryReset);
  } else if (joiner_->only_shard() || !dialect_.replica) {
    for (const std::string_view word : words_) record_.NoteDatabase(static_cast<uint32_t>(NumberInEffect(word)));
    record_.Add(db, {storage::RowOf(verb).name}, words_);
  } else if (verb == Verb::kSwapDb) {
    return absl::AbortedError("one storage shard has swapped databases");
  } else {
    return verb == Verb::kFlushDb ? AddFlush(db, storage::NextDatabase(db)) : AddFlush(0, shard_.databases());
  }
  return absl::OkStatus();
}

// Other storage shards flush at other points of the stream, so FLUSHALL could delete their newer keys.
absl::Status ChangeTap::AddFlush(uint32_t first_db, uint32_t end_db) {
  constexpr size_t kKeysPerCommand = 1024;
  uint64_t count = 0;
  for (uint32_t db = first_db; db != end_db; db = storage::NextDatabase(db)) count += shard_.KeyCount(db);
  if (count > kMaxFlushedKeys) return absl::AbortedError("a flush of many keys needs a full synchronization");
  for (uint32_t db = first_db; db != end_db; db = storage::NextDatabase(db)) {
    if (shard_.KeyCount(db) == 0) continue;
    uint64_t cursor = 0;
    do {
      std::vector<std::string_view> keys;
      cursor = shard_.Scan(db, cursor, kKeysPerCommand, storage::kNoSlot,
                           [&keys](const storage::Entry& entry) { keys.push_back(entry.key()); });
      if (!keys.empty()) record_.Add(db, {"UNLINK"}, keys);
    } while (cursor != 0);
  }
  return absl::OkStatus();
}

// Several libraries go in one command, because a function may have moved from one to another.
void ChangeTap::AddLibraries(bool replace_all) {
  if (words_.empty()) return record_.Add(0, {"FUNCTION", "FLUSH"});
  if (words_.size() == 1 && !replace_all) return record_.Add(0, {"FUNCTION", "LOAD", "REPLACE", words_[0]});
  storage::Libraries libraries;
  for (const std::string_view source : words_) {
    libraries[storage::LibraryName(source)] = std::make_shared<const std::string>(source);
  }
  record_.Add(0,
              {"FUNCTION", "RESTORE", storage::EncodeLibrariesPayload(libraries), replace_all ? "FLUSH" : "REPLACE"});
}

}  // namespace skein::node
