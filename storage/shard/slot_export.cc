#include "storage/shard/slot_export.h"

#include <algorithm>
#include <array>
#include <utility>

#include "storage/keyspace/hash.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/stream.h"
#include "storage/log/effect_text.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/decimal.h"
#include "storage/shard/effect_rows.h"
#include "storage/shard/group_text.h"

namespace skein::storage {
namespace {

void WriteEffect(Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest, std::string* out) {
  const LoggedEffect effect(RowOf(verb).name, {}, words, rest, 0);
  const size_t before = out->size();
  out->resize(before + EffectBound(effect));
  out->resize(static_cast<size_t>(PutEffect(out->data() + before, effect) - out->data()));
}

void WriteItem(const RdbItem& item, std::string* out) {
  const Decimal time(item.expire_at == kNoExpiry ? 0 : item.expire_at);
  if (item.type != ValueType::kString) {
    const std::string payload = EncodeDumpPayload(item, {.compress = false});
    return WriteEffect(Verb::kRestore, std::array<std::string_view, 3>{item.key, time.text(), payload}, {}, out);
  }
  IntText scratch;
  const std::string_view words[] = {item.key, StringOf(item, &scratch), "PXAT", time.text()};
  WriteEffect(Verb::kSet, {words, item.expire_at == kNoExpiry ? 2u : 4u}, {}, out);
}

// The target and its replicas apply an effect in one step, so groups with many pending entries follow their stream as
// small effects.
void WriteStreamItem(const RdbItem& item, std::string* out) {
  constexpr uint64_t kMostInPayload = 1000;
  const Stream stream(*item.entry);
  uint64_t pending = 0;
  stream.groups().ForEach([&pending](const ConsumerGroup& group) { pending += group.pending().size(); });
  if (pending <= kMostInPayload) return WriteItem(item, out);
  const EntryPtr bare(EntryOps::CopyAs(item.entry, {}));
  stream.groups().ForEach(
      [&bare](const ConsumerGroup& group) { EntryOps::Free(StreamOps::RemoveGroup(bare.get(), group.name())); });
  RdbItem without_groups = item;
  without_groups.entry = bare.get();
  WriteItem(without_groups, out);
  stream.groups().ForEach([&](const ConsumerGroup& group) {
    ForEachGroupEffect(item.key, group,
                       [out](Verb verb, LoggedEffect::Words words) { WriteEffect(verb, words, {}, out); });
  });
}

absl::Status TargetIsOlder() {
  return absl::FailedPreconditionError(
      "the slots hold a stream with consumer groups or idempotent producers, and the target or one of its replicas "
      "runs an older release: upgrade it first");
}

}  // namespace

absl::Status SlotExport::CheckLevel(Shard& shard) const {
  return level_ < kEffectLevel && shard.keyspace().db(0).level_census().AnyIn(slots_) ? TargetIsOlder()
                                                                                      : absl::OkStatus();
}

absl::StatusOr<std::vector<SlotExport::Piece>> SlotExport::Take(Shard& shard, size_t keys) {
  // Few enough to bound what large values add, and enough to fetch their memory together.
  constexpr size_t kAtOnce = 16;
  constexpr uint64_t kEnoughBytes = 256u << 10;
  if (!status_.ok()) return status_;
  std::vector<const Entry*> found;
  uint64_t bytes = 0;
  for (size_t done = 0; done < keys && bytes < kEnoughBytes && !scanned();) {
    if (slots_[slot_]) {
      found.clear();
      cursor_ = shard.Scan(0, cursor_, std::min(keys, kAtOnce), static_cast<uint16_t>(slot_), [&](const Entry& entry) {
        __builtin_prefetch(&entry);
        found.push_back(&entry);
      });
      for (const Entry* entry : found) {
        AddValue(*entry);
        bytes += entry->memory_usage();
      }
      done += found.size();
    }
    if (cursor_ == 0) ++slot_;
  }
  bytes_ = 0;
  return std::exchange(pieces_, {});
}

bool SlotExport::Passed(uint16_t slot, std::string_view key) const {
  return slot < slot_ || (slot == slot_ && Database::ScanHasPassed(cursor_, Key(key, slot).hash));
}

void SlotExport::OnEffect(Shard& shard, uint32_t db, uint16_t slot, Verb verb, LoggedEffect::Words words,
                          LoggedEffect::Words rest) {
  if (!status_.ok()) return;
  if (verb == Verb::kFlushAll || verb == Verb::kFlushDb || verb == Verb::kSwapDb) {
    status_ = absl::AbortedError("the keys of the source have been flushed");
  }
  if (db != 0 || slot >= kSlots || !slots_[slot]) return;
  if (level_ < kEffectLevel && RowOf(verb).level == kEffectLevel) {
    status_ = TargetIsOlder();
  } else if (RowOf(verb).keys == 2) {
    OnRenameOrCopy(shard, slot, verb, words);
  } else if (Passed(slot, words[0])) {
    verb == Verb::kHashSetKeep ? OnHashSetKeep(shard, words[0], rest) : AddEffect(verb, words, rest);
  }
  if (bytes_ <= limit_) return;
  status_ = absl::ResourceExhaustedError(
      "writes come faster than the target takes them (client-output-buffer-limit replica)");
  pieces_.clear();
}

// The copy must end up with those of the two keys that the scan has passed, and without the others.
void SlotExport::OnRenameOrCopy(Shard& shard, uint16_t slot, Verb verb, LoggedEffect::Words words) {
  const bool from = Passed(slot, words[0]), to = Passed(slot, words[1]);
  if (to && !from) AddValue(*shard.keyspace().db(0).Find(Key(words[0], slot)));
  if (to) AddEffect(verb, words);
  if (verb == Verb::kRename ? from && !to : to && !from) AddEffect(Verb::kDel, words.first(1));
}

// The only effect that looks at the clock. It is spelled out, since the copy has another.
void SlotExport::OnHashSetKeep(Shard& shard, std::string_view key, LoggedEffect::Words pairs) {
  AddEffect(Verb::kHashSet, {&key, 1}, pairs);
  const Hash hash(*shard.keyspace().db(0).Find(Key(key)));
  for (size_t i = 0; i < pairs.size(); i += 2) {
    FieldValue found;
    if (!hash.Find(pairs[i], &found) || found.expire_at == kNoExpiry || found.expire_at < shard.now()) continue;
    AddEffect(Verb::kHashPexpireAt, std::array{key, Decimal(found.expire_at).text(), pairs[i]});
  }
}

void SlotExport::AddValue(const Entry& entry) {
  if (!pieces_.empty() && pieces_.back().effects.empty() && pieces_.back().values->Add(0, &entry)) return;
  pieces_.push_back({std::make_unique<PackedChunk>(EntryOps::PackedSize(&entry)), {}});
  bytes_ += pieces_.back().values->bytes();
  pieces_.back().values->Add(0, &entry);
}

void SlotExport::AddEffect(Verb verb, LoggedEffect::Words words, LoggedEffect::Words rest) {
  // A string that went on growing would be copied on the loop.
  if (pieces_.empty() || pieces_.back().effects.size() >= PackedChunk::kBytes) pieces_.emplace_back();
  std::string& out = pieces_.back().effects;
  const size_t before = out.size();
  WriteEffect(verb, words, rest, &out);
  bytes_ += out.size() - before;
}

void EncodePiece(const SlotExport::Piece& piece, std::string* body) {
  if (piece.values != nullptr)
    piece.values->ForEach([body](const RdbItem& item) {
      item.type == ValueType::kStream ? WriteStreamItem(item, body) : WriteItem(item, body);
    });
  *body += piece.effects;
}

}  // namespace skein::storage
