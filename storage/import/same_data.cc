#include "storage/import/same_data.h"

#include <string>
#include <utility>

#include "absl/hash/hash.h"
#include "storage/folder/layout.h"
#include "storage/import/import.h"
#include "storage/keyspace/stream.h"
#include "storage/rdb/decoder.h"
#include "storage/shard/digest.h"

namespace skein::storage {
namespace {

// Keys of an RDB file that are in memory at once, beside what is compared with them.
constexpr uint64_t kCompared = 1u << 16;
constexpr uint64_t kComparedBytes = 64u << 20;

Digest RoughDigestOf(const Entry& entry, const std::string& detail) {
  return {absl::HashOf(std::string(entry.key()), detail, entry.expire_at()), 0};
}

Digest DigestFor(Likeness likeness, Shard& shard) {
  Digest sum = DigestOf(shard);
  if (likeness == Likeness::kExact) return sum;
  for (const uint32_t db : shard.database_ids()) {
    const auto replace = [&](const Entry& entry) {
      std::string detail;
      if (entry.type() == ValueType::kStream) {
        detail = StreamIdText(Stream(entry).counters().last_id).text();
      } else if (IntText scratch; entry.type() != ValueType::kString || entry.in_pieces() ||
                                  !entry.string(&scratch).starts_with("HYLL")) {
        return;
      }
      sum ^= DigestOf(db, entry);
      sum ^= RoughDigestOf(entry, std::to_string(db) + " " + detail);
    };
    uint64_t cursor = 0;
    do {
      cursor = shard.Scan(db, cursor, kCompared, kNoSlot, replace);
    } while (cursor != 0);
  }
  return sum;
}

// Sums up what a file holds, a part at a time.
class Summing : public RdbVisitor {
 public:
  Summing(const DataSetOptions& options, Likeness likeness) : options_(options), likeness_(likeness) { Begin(); }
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
    if (part_ != nullptr) sum_ ^= DigestFor(likeness_, *part_);
    part_ = std::move(ScratchShards(options_, 1).front());
    held_ = 0;
  }

  const DataSetOptions& options_;
  const Likeness likeness_;
  std::unique_ptr<Shard> part_;
  uint64_t held_ = 0, keys_ = 0;
  Digest sum_;
};

}  // namespace

bool DumpHoldsTheSame(const DataSetOptions& options, const std::vector<std::unique_ptr<Shard>>& shards,
                      Likeness likeness) {
  const std::string path = JoinPath(options.dir, options.save.rdb_name);
  absl::StatusOr<std::unique_ptr<File>> file = FileSystemOf(options)->Open(path, FileSystem::Mode::kRead);
  if (!file.ok() && !absl::IsNotFound(file.status())) return false;
  Summing summing(options, likeness);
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
  for (const std::unique_ptr<Shard>& shard : shards) sum ^= DigestFor(likeness, *shard);
  return sum == summing.Sum();
}

}  // namespace skein::storage
