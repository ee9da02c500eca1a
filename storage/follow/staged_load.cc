#include "storage/follow/staged_load.h"

#include <optional>
#include <string_view>
#include <utility>

#include "storage/base/wall_clock.h"
#include "storage/import/import.h"
#include "storage/import/shard_loaders.h"
#include "storage/import/skip_log.h"
#include "storage/keyspace/keyspace.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"

namespace skein::storage {
namespace {

constexpr char kPrimaryRdb[] = "the primary's RDB file";

}  // namespace

// The keys are in the tables once it has been destroyed.
class StagedLoad::Loader final : public RdbVisitor {
 public:
  Loader(StagedLoad* load, SaveFile* base) : load_(load), base_(base), tables_(load->shards_) {
    if (base == nullptr) return;
    encoder_.emplace(RdbEncoderOptions{.compress = false}, base->buffer());
    encoder_->set_drain([this] { return Write().ok(); });
    encoder_->Begin(/*timed_fields=*/true);  // it is not known yet whether there are any
    WriteBaseHead(load->head_, &*encoder_);
  }

  absl::Status OnAux(std::string_view name, std::string_view value) override {
    if (name != "repl-stream-db") return absl::OkStatus();
    int64_t db = 0;
    if (!ParseCanonicalInteger(value, &db) || db < 0 || db > UINT32_MAX) {
      return absl::DataLossError("repl-stream-db is not a database number");
    }
    load_->stream_db_ = static_cast<uint32_t>(db);
    return absl::OkStatus();
  }

  absl::Status OnLibrary(std::string_view source) override {
    if (has_keys_) return absl::DataLossError("a function library follows the keys");
    load_->shards_.front()->LoadLibrary(source);
    return absl::OkStatus();
  }

  absl::Status OnSkipped(const RdbUnsupported& skipped) override {
    skipped_.Add(kPrimaryRdb, skipped);
    return absl::OkStatus();
  }

  absl::Status OnItem(const RdbItem& item) override {
    if (absl::Status status = CheckImportDatabase(load_->options_, item.db); !status.ok()) return status;
    if (!std::exchange(has_keys_, true)) AddLibraries();
    if (encoder_) encoder_->Add(item);
    tables_.Add(0, item);
    return encoder_ ? Write() : absl::OkStatus();
  }

  void End() {
    if (!has_keys_) AddLibraries();
    if (encoder_) encoder_->End();
  }

 private:
  void AddLibraries() {
    if (encoder_) encoder_->AddLibraries(load_->shards_.front()->libraries());
  }
  const absl::Status& Write() {
    if (written_.ok()) written_ = base_->WriteSome();
    return written_;
  }

  StagedLoad* const load_;
  SaveFile* const base_;
  ShardLoaders tables_;
  std::optional<RdbEncoder> encoder_;
  SkipLog skipped_;
  absl::Status written_;
  bool has_keys_ = false;
};

StagedLoad::StagedLoad(DataSetOptions options, const AccessRule& access_rule)
    : options_(std::move(options)), shards_(ScratchShards(options_, 1)) {
  shards_.front()->set_access_rule(access_rule);
  // As if the log had held only the record that starts its reign.
  head_.time = WallClock();
  head_.history = {NewReign(/*epoch=*/0, /*first_lsn=*/0)};
  head_.lsn = EncodeReignRecord(head_.history.front(), head_.time).size();
}

absl::StatusOr<uint64_t> StagedLoad::Read(File* rdb, SaveFile* base) {
  Loader loader(this, base);
  const RdbDecoderOptions decoding{.now = head_.time, .skip_unsupported = options_.skip_unsupported};
  const absl::StatusOr<RdbInfo> info = ReadRdb(rdb, kPrimaryRdb, 0, decoding, &loader);
  if (!info.ok()) return info.status();
  loader.End();
  return info->size;
}

void StagedLoad::MoveInto(Shard& shard) {
  Shard& staged = *shards_.front();
  for (uint32_t db = 0; db < staged.databases(); ++db) {
    if (staged.KeyCount(db) != 0) shard.keyspace().Attach(db, staged.keyspace().Detach(db));
  }
  for (const auto& [name, source] : staged.libraries()) shard.LoadLibrary(*source);
}

void StagedLoad::Discard(Shard& shard) {
  Shard& staged = *shards_.front();
  for (uint32_t db = 0; db < staged.databases(); ++db) {
    if (staged.KeyCount(db) != 0) shard.keyspace().FreeLater(staged.keyspace().Detach(db));
  }
}

}  // namespace skein::storage
