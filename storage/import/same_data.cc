#include "storage/import/same_data.h"

#include <string>
#include <utility>

#include "storage/folder/layout.h"
#include "storage/import/import.h"
#include "storage/rdb/decoder.h"
#include "storage/shard/digest.h"

namespace skein::storage {
namespace {

// Keys of an RDB file that are in memory at once, beside what is compared with them.
constexpr uint64_t kCompared = 1u << 16;
constexpr uint64_t kComparedBytes = 64u << 20;

// Sums up what a file holds, a part at a time.
class Summing : public RdbVisitor {
 public:
  explicit Summing(const DataSetOptions& options) : options_(options) { Begin(); }
  absl::Status OnDefinitions(const StoredDefinitions& definitions) override {
    part_->LoadDefinitions(definitions);
    return absl::OkStatus();
  }
  absl::Status OnItem(const RdbItem& item) override {
    if (!IsDatabaseId(item.db, options_.databases)) return absl::CancelledError("no log has that database");
    part_->LoadItem(item);
    ++keys_;
    if (++held_ >= kCompared || part_->used_bytes() >= kComparedBytes) Begin();
    return absl::OkStatus();
  }
  uint64_t keys() const { return keys_; }
  Digest Sum() {
    Begin();
    return sum_;
  }

 private:
  void Begin() {
    if (part_ != nullptr) sum_ ^= DigestOf(*part_);
    part_ = std::move(ScratchShards(options_, 1).front());
    held_ = 0;
  }

  const DataSetOptions& options_;
  std::unique_ptr<Shard> part_;
  uint64_t held_ = 0, keys_ = 0;
  Digest sum_;
};

}  // namespace

bool DumpHoldsTheSame(const DataSetOptions& options, const std::vector<std::unique_ptr<Shard>>& shards) {
  const std::string path = JoinPath(options.dir, options.save.rdb_name);
  absl::StatusOr<std::unique_ptr<File>> file = FileSystemOf(options)->Open(path, FileSystem::Mode::kRead);
  if (!file.ok() && !absl::IsNotFound(file.status())) return false;
  Summing summing(options);
  RdbDecoderOptions decoder;
  decoder.verify_checksum = options.save.checksum;
  decoder.skip_unsupported = options.skip_unsupported;
  if (file.ok() && !ReadRdb(file->get(), path, 0, decoder, &summing).ok()) return false;
  uint64_t keys = 0;
  for (const std::unique_ptr<Shard>& shard : shards) {
    for (const uint32_t db : shard->database_ids()) keys += shard->KeyCount(db);
  }
  if (keys != summing.keys()) return false;
  Digest sum;
  for (const std::unique_ptr<Shard>& shard : shards) sum ^= DigestOf(*shard);
  return sum == summing.Sum();
}

}  // namespace skein::storage
