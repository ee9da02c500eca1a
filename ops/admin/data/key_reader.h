// Reads the current values of keys, in batches of bounded size.
#ifndef SKEIN_OPS_ADMIN_DATA_KEY_READER_H_
#define SKEIN_OPS_ADMIN_DATA_KEY_READER_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "ops/admin/base/spooled_bytes.h"
#include "ops/admin/data/primaries.h"
#include "storage/base/types.h"

namespace skein::admin {

// The reply of PEXPIRETIME and PTTL for a missing key.
inline constexpr int64_t kNoSuchKey = -2;

struct KeyValue {
  SpooledBytes payload;  // of DUMP; empty if the key does not exist
  storage::UnixMillis expire_at = storage::kNoExpiry;

  // From the replies to DUMP and PEXPIRETIME.
  static KeyValue Of(Reply& dump, int64_t time);
  bool exists() const { return !payload.view().empty(); }
  // The RDB type, or 0.
  uint8_t type() const { return exists() ? static_cast<uint8_t>(payload.view()[0]) : 0; }
  bool is_stream() const;
  // Whether the key exists with a type that Skein lacks, or is a JSON document that it cannot hold.
  bool unsupported() const;
  // Why Skein cannot hold this JSON document: "the value is …". Empty for any other value.
  std::string DocumentProblem() const;
};

// The integer reply to `command` KEY for each key, or 0 for a null reply.
absl::StatusOr<std::vector<uint64_t>> AskEach(Primaries& servers, const Words& command, std::span<const Key> keys);

// Calls `fn` with runs of keys that together have a few megabytes at most, or with one key.
absl::Status ForEachRun(std::span<const Key> keys, std::span<const uint64_t> sizes,
                        absl::FunctionRef<absl::Status(std::span<const Key>)> fn);

// What PEXPIRETIME answers for each key, also on servers that lack it.
absl::StatusOr<std::vector<int64_t>> ReadExpiries(Primaries& servers, std::span<const Key> keys);

// From the reply to TIME.
storage::UnixMillis MillisOfTime(const Reply& time);

// Fails unless the request is a transaction whose `commands` have all succeeded.
absl::Status CheckTransaction(const Request& request, size_t commands);

// A value and its time are not read atomically, so a write in between must cause another read.
absl::StatusOr<std::vector<KeyValue>> ReadValues(Primaries& servers, std::span<const Key> keys);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_KEY_READER_H_
