// A backup as one stream of bytes, for pipes. README.md describes the format.
#ifndef SKEIN_OPS_ADMIN_STORE_STREAM_H_
#define SKEIN_OPS_ADMIN_STORE_STREAM_H_

#include <cstdio>
#include <memory>

#include "ops/admin/store/store.h"

namespace skein::admin {

inline constexpr char kStreamOperand[] = "-";

// `out` outlives the result.
std::unique_ptr<BackupWriter> NewStreamWriter(std::FILE* out);

bool IsSavedStream(storage::File& file);

// Exactly one member is set.
struct SpooledStream {
  std::unique_ptr<BackupReader> backup;  // each of its files can be opened once
  std::unique_ptr<storage::File> rdb;    // the input was a plain RDB file
};

// Copies all of `in` to unnamed files in $TMPDIR or /var/tmp. DataLoss if it is truncated or its framing is damaged;
// the checksums are left to the caller.
absl::StatusOr<SpooledStream> SpoolStream(std::FILE* in);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_STORE_STREAM_H_
