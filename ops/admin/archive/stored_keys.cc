#include "ops/admin/archive/stored_keys.h"

#include <xxhash.h>

#include <algorithm>
#include <numeric>
#include <random>
#include <string>
#include <utility>

#include "ops/admin/base/status_macros.h"

namespace skein::admin {

StoredKeys::StoredKeys(uint32_t databases, uint64_t max_keys)
    : table_bytes_((2 * max_keys + 1) * sizeof(Bucket)),
      seed_(std::random_device()()),
      generations_(databases),
      next_generation_(databases) {
  std::iota(generations_.begin(), generations_.end(), 0);
}

void StoredKeys::Swap(uint32_t a, uint32_t b) { std::swap(generations_[a], generations_[b]); }

absl::StatusOr<uint64_t> StoredKeys::Locate(uint32_t db, std::string_view key, Bucket* bucket) {
  // Seeds that are close together can cancel a difference between short keys, so the generation is not one.
  const XXH128_hash_t of_key = XXH3_128bits_withSeed(key.data(), key.size(), seed_);
  const uint64_t identity[] = {of_key.low64, of_key.high64, generations_[db]};
  const XXH128_hash_t hash = XXH3_128bits(identity, sizeof(identity));
  const Bucket wanted{hash.low64, hash.high64 | 1};
  const uint64_t buckets = table_bytes_ / sizeof(Bucket);
  for (uint64_t probe = 0; probe < buckets; ++probe) {
    const uint64_t offset = (hash.low64 % buckets + probe) % buckets * sizeof(Bucket);
    if (!unused()) RETURN_IF_ERROR(file_->Read(offset, bucket, sizeof(Bucket)));
    if (unused() || bucket->hash_high == 0) *bucket = wanted;
    if (bucket->hash_low == wanted.hash_low && bucket->hash_high == wanted.hash_high) return offset;
  }
  return absl::InternalError("the temporary table of keys is full");
}

absl::StatusOr<std::optional<StoredValue>> StoredKeys::Find(uint32_t db, std::string_view key) {
  Bucket bucket;
  RETURN_IF_ERROR(Locate(db, key, &bucket).status());
  if (bucket.record == 0) return std::optional<StoredValue>();
  Record record;
  RETURN_IF_ERROR(file_->Read(bucket.record, &record, sizeof(record)));
  return std::optional(record.value);
}

absl::Status StoredKeys::Put(uint32_t db, std::string_view key, const StoredValue& value) {
  if (unused()) {
    ASSIGN_OR_RETURN(file_, ScratchFile::Create());
  }
  Bucket bucket;
  ASSIGN_OR_RETURN(const uint64_t offset, Locate(db, key, &bucket));
  if (bucket.record == 0) bucket.record = std::max(file_->size(), table_bytes_);
  const Record record{value, generations_[db], key.size()};
  RETURN_IF_ERROR(file_->Write(bucket.record, std::string(BytesOf(record)).append(key)));
  return file_->Write(offset, BytesOf(bucket));
}

absl::Status StoredKeys::Erase(uint32_t db, std::string_view key) {
  Bucket bucket;
  ASSIGN_OR_RETURN(const uint64_t offset, Locate(db, key, &bucket));
  return std::exchange(bucket.record, 0) == 0 ? absl::OkStatus() : file_->Write(offset, BytesOf(bucket));
}

absl::Status StoredKeys::ForEach(
    absl::FunctionRef<absl::Status(uint32_t, std::string_view, const StoredValue&)> visit) {
  constexpr uint64_t kBucketsPerRead = 4096;
  std::vector<Bucket> buckets;
  std::string key;
  for (uint64_t offset = 0; offset < table_bytes_ && !unused(); offset += buckets.size() * sizeof(Bucket)) {
    buckets.resize(std::min<uint64_t>(kBucketsPerRead, (table_bytes_ - offset) / sizeof(Bucket)));
    RETURN_IF_ERROR(file_->Read(offset, buckets.data(), buckets.size() * sizeof(Bucket)));
    for (const Bucket& bucket : buckets) {
      if (bucket.record == 0) continue;
      Record record;
      RETURN_IF_ERROR(file_->Read(bucket.record, &record, sizeof(record)));
      const auto db = std::ranges::find(generations_, record.generation);
      if (db == generations_.end()) continue;
      key.resize(record.key_size);
      RETURN_IF_ERROR(file_->Read(bucket.record + sizeof(record), key.data(), key.size()));
      RETURN_IF_ERROR(visit(static_cast<uint32_t>(db - generations_.begin()), key, record.value));
    }
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
