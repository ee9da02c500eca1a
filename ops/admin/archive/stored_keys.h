// Keys that a replay keeps on disk instead of in memory.
#ifndef SKEIN_OPS_ADMIN_ARCHIVE_STORED_KEYS_H_
#define SKEIN_OPS_ADMIN_ARCHIVE_STORED_KEYS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "ops/admin/base/scratch_file.h"
#include "storage/base/types.h"

namespace skein::admin {

// A value in RDB format, without its type, in a temporary file. Several keys can share it.
struct StoredValue {
  uint64_t offset = 0, size = 0;
  uint64_t memory = 0;  // an estimate of what it takes when decoded
  storage::UnixMillis expire_at = storage::kNoExpiry;
  uint8_t type = 0;
};

// A hash table in a temporary file. Its memory is constant.
class StoredKeys {
 public:
  // `max_keys` bounds the distinct keys that are ever added. A name that is used again after a flush counts again.
  StoredKeys(uint32_t databases, uint64_t max_keys);

  // Whether Put has never been called.
  bool unused() const { return file_ == nullptr; }
  absl::StatusOr<std::optional<StoredValue>> Find(uint32_t db, std::string_view key);
  absl::Status Put(uint32_t db, std::string_view key, const StoredValue& value);
  absl::Status Erase(uint32_t db, std::string_view key);
  void Flush(uint32_t db) { generations_[db] = next_generation_++; }
  void Swap(uint32_t a, uint32_t b);
  absl::Status ForEach(absl::FunctionRef<absl::Status(uint32_t db, std::string_view key, const StoredValue&)> visit);

 private:
  // The file has the buckets, which are probed linearly, and then records, each followed by its key.
  struct Bucket {
    uint64_t hash_low = 0, hash_high = 0;  // identify a generation and a key; 0 in a free bucket
    uint64_t record = 0;                   // its offset; 0 if the key has been erased
  };
  struct Record {
    StoredValue value;
    uint64_t generation = 0, key_size = 0;
  };

  // The offset of the key's bucket, or of the free one that it would get.
  absl::StatusOr<uint64_t> Locate(uint32_t db, std::string_view key, Bucket* bucket);

  const uint64_t table_bytes_;
  const uint64_t seed_;
  std::vector<uint64_t> generations_;  // by database; a flush starts a new one
  uint64_t next_generation_;
  std::unique_ptr<ScratchFile> file_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_ARCHIVE_STORED_KEYS_H_
