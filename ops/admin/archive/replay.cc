#include "ops/admin/archive/replay.h"

#include <cstring>

#include "fmt/format.h"
#include "ops/admin/archive/chain_records.h"
#include "ops/admin/archive/key_partition.h"
#include "ops/admin/base/status_macros.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/base_head.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/shard.h"

namespace skein::admin {
namespace {

constexpr uint64_t kBinBytes = uint64_t{8} << 20;
constexpr size_t kRespOverhead = 24;  // of one word, at most

// In a bin, this precedes a key of the snapshot with its DUMP payload, or an effect.
struct BinEntry {
  UnixMillis time;  // of a key: when it expires
  uint64_t key_size, value_size;
  uint32_t db;
  uint32_t is_effect;
};

// Replays one storage shard of a chain.
class LogReplay final : private storage::RdbVisitor {
 public:
  LogReplay(const ChainPlan* plan, uint32_t shard, ChainRecords* records, std::unique_ptr<ScratchFile> scratch)
      : plan_(plan),
        shape_{.index = shard,
               .count = static_cast<uint32_t>(plan->chain->logs.size()),
               .databases = plan->chain->databases},
        records_(records),
        bins_(std::move(scratch), 1 + (plan->chain->logs[shard].memory + records->bytes(shard)) / kBinBytes),
        partition_(bins_.bins()),
        libraries_(shape_, nullptr) {}

  absl::Status Run(Store& first_segment, storage::RdbVisitor* visitor, Output& output) {
    if (bins_.bins() > 1) RETURN_IF_ERROR(LinkKeys());
    RETURN_IF_ERROR(DivideSnapshot(first_segment, output));
    RETURN_IF_ERROR(DivideEffects());
    for (const auto& [name, source] : libraries_.libraries()) RETURN_IF_ERROR(visitor->OnLibrary(*source));
    for (size_t bin = 0; bin < bins_.bins(); ++bin) {
      output.Progress("replaying changes", bin, bins_.bins());
      storage::Shard shard(shape_, nullptr);
      shard.set_decides_expiry(false);
      RETURN_IF_ERROR(bins_.Read(bin, [&](std::string_view chunk) { return ApplyChunk(chunk, shard); }));
      RETURN_IF_ERROR(VisitKeys(shard, visitor));
    }
    return absl::OkStatus();
  }

 private:
  using EffectWords = storage::LoggedEffect::Words;
  using OnEffect =
      absl::FunctionRef<absl::Status(const storage::RecordHeader&, const storage::ParsedEffect&, EffectWords)>;

  absl::Status ForEachEffect(OnEffect on_effect) {
    storage::ParsedEffects parsed;
    return records_->Read(shape_.index, [&](const storage::RecordHeader& header, std::string_view body) {
      if (header.lsn < snapshot_lsn_) return absl::OkStatus();
      parsed.words.clear();
      parsed.effects.clear();
      RETURN_IF_ERROR(storage::ParseEffects(shape_, header.db, body, &parsed));
      for (const storage::ParsedEffect& effect : parsed.effects) {
        if (effect.row->keys > 0 && header.lsn >= plan_->limits[effect.key.slot]) continue;
        RETURN_IF_ERROR(on_effect(header, effect, parsed.WordsOf(effect)));
      }
      return absl::OkStatus();
    });
  }

  absl::Status LinkKeys() {
    return ForEachEffect([this](const storage::RecordHeader&, const storage::ParsedEffect& effect, EffectWords words) {
      partition_.Link(effect, words);
      return absl::OkStatus();
    });
  }

  absl::Status DivideSnapshot(Store& segment, Output& output) {
    const std::string name = SnapshotName(shape_.index), path = storage::JoinPath(segment.Text(), name);
    const auto file = segment.Open(name);
    if (absl::IsNotFound(file.status())) return absl::DataLossError(path + " is missing");
    RETURN_IF_ERROR(file.status());
    ASSIGN_OR_RETURN(const uint64_t size, (*file)->Size());
    storage::RdbDecoderOptions options;
    options.progress = [&](uint64_t offset) { output.Progress("reading a snapshot", offset, size); };
    RETURN_IF_ERROR(storage::ReadRdb(file->get(), path, 0, options, this).status());
    ASSIGN_OR_RETURN(const std::optional<storage::BaseHead> head, head_.Finish());
    if (!head || head->shard != shape_.index || head->lsn < plan_->chain->logs[shape_.index].start) {
      return absl::DataLossError(path + " is not the snapshot that the manifest describes");
    }
    snapshot_lsn_ = head->lsn;
    return absl::OkStatus();
  }

  absl::Status OnAux(std::string_view name, std::string_view value) override { return head_.OnAux(name, value); }
  absl::Status OnLibrary(std::string_view source) override {
    libraries_.LoadLibrary(source);
    return absl::OkStatus();
  }
  absl::Status OnItem(const storage::RdbItem& item) override {
    const storage::Key key(item.key);
    if (item.db >= shape_.databases || key.slot % shape_.count != shape_.index) {
      return absl::DataLossError("a snapshot has a key of another storage shard or database");
    }
    if (plan_->limits[key.slot] == 0) return absl::OkStatus();
    // Only a string in pieces, such as a sparse bitmap, can be far larger than in memory.
    const bool compress = item.type == storage::ValueType::kString && item.entry != nullptr;
    const std::string payload = storage::EncodeDumpPayload(item, {.compress = compress});
    return Put(partition_.BinOf(key), {item.expire_at, item.key.size(), payload.size(), item.db, 0}, item.key, payload);
  }

  absl::Status DivideEffects() {
    Words argv;
    std::string body;
    return ForEachEffect([&](const storage::RecordHeader& header, const storage::ParsedEffect& e, EffectWords words) {
      argv = {e.row->name};
      if (e.row->keys > 0) argv.push_back(e.key.bytes);
      argv.insert(argv.end(), words.begin(), words.end());
      size_t size = 0;
      for (const std::string_view word : argv) size += word.size() + kRespOverhead;
      body.clear();
      body.reserve(size + kRespOverhead);  // growing would copy a large value again
      storage::AppendResp(argv, &body);
      const BinEntry entry{header.time, 0, body.size(), e.db, 1};
      if (e.row->keys > 0) return Put(partition_.BinOf(e.key), entry, {}, body);
      if (e.row->name.starts_with("LIB")) return libraries_.ApplyRecord(e.db, header.time, body);
      for (size_t bin = 0; bin < bins_.bins(); ++bin) RETURN_IF_ERROR(Put(bin, entry, {}, body));
      return absl::OkStatus();
    });
  }

  absl::Status Put(size_t bin, const BinEntry& entry, std::string_view key, std::string_view value) {
    return bins_.Append(bin, {{reinterpret_cast<const char*>(&entry), sizeof(entry)}, key, value});
  }

  static absl::Status ApplyChunk(std::string_view chunk, storage::Shard& shard) {
    while (!chunk.empty()) {
      BinEntry entry{};
      std::memcpy(&entry, chunk.data(), sizeof(entry));
      const std::string_view key = chunk.substr(sizeof(entry), entry.key_size);
      const std::string_view value = chunk.substr(sizeof(entry) + key.size(), entry.value_size);
      chunk.remove_prefix(sizeof(entry) + key.size() + value.size());
      if (entry.is_effect != 0) {
        RETURN_IF_ERROR(shard.ApplyRecord(entry.db, entry.time, value));
        continue;
      }
      storage::PayloadStorage decoded;
      ASSIGN_OR_RETURN(storage::RdbItem item, storage::DecodeDumpPayload(value, &decoded));
      item.db = entry.db;
      item.key = key;
      item.expire_at = entry.time;
      shard.LoadItem(item);
    }
    while (shard.Housekeep()) {
    }
    return absl::OkStatus();
  }

  absl::Status VisitKeys(storage::Shard& shard, storage::RdbVisitor* visitor) const {
    absl::Status status;
    for (uint32_t db = 0; db < shape_.databases; ++db) {
      if (shard.KeyCount(db) == 0) continue;
      for (uint32_t each = shape_.index; each < static_cast<uint32_t>(kSlots); each += shape_.count) {
        const auto slot = static_cast<uint16_t>(each);
        if (shard.KeyCountInSlot(db, slot) == 0) continue;
        shard.keyspace().db(db).ForEachInSlot(slot, SIZE_MAX, [&](const storage::Entry& entry) {
          storage::IntText scratch;
          storage::RdbItem item;
          item.db = db;
          item.key = entry.key();
          item.expire_at = entry.expire_at();
          storage::SetValue(entry, &scratch, &item);
          if (status.ok()) status = visitor->OnItem(item);
        });
      }
    }
    return status;
  }

  const ChainPlan* const plan_;
  const storage::ShardOptions shape_;
  ChainRecords* const records_;
  BinSpool bins_;
  KeyPartition partition_;
  storage::Shard libraries_;  // has no keys
  storage::BaseHeadReader head_;
  Lsn snapshot_lsn_ = 0;
};

}  // namespace

absl::Status ReplayChain(const StoreOpener& open_archive, const ChainPlan& plan, UnixMillis time,
                         storage::RdbVisitor* visitor, Output& output) {
  ASSIGN_OR_RETURN(const std::unique_ptr<Store> archive, open_archive());
  const std::unique_ptr<Store> folder = archive->Child(plan.chain->name);
  ASSIGN_OR_RETURN(ChainRecords records, ChainRecords::Fetch(open_archive, plan, time, output));
  for (uint32_t shard = 0; shard < plan.chain->logs.size(); ++shard) {
    ASSIGN_OR_RETURN(std::unique_ptr<ScratchFile> scratch, ScratchFile::Create());
    LogReplay replay(&plan, shard, &records, std::move(scratch));
    RETURN_IF_ERROR(replay.Run(*folder->Child(SegmentName(0)), visitor, output));
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
