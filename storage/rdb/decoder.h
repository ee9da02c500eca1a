// Reads the RDB format: the files of Redis and Valkey, and the payloads of RESTORE.
//
// Hostile input is expected: every length is checked against what is there before memory is taken for it, and nothing
// is delivered that was not read whole. One thread at a time.
#ifndef SKEIN_STORAGE_RDB_DECODER_H_
#define SKEIN_STORAGE_RDB_DECODER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/base/file.h"
#include "storage/base/limits.h"
#include "storage/keyspace/entry_ops.h"
#include "storage/rdb/item.h"
#include "storage/rdb/stored_definitions.h"

namespace skein::storage {

// Something in a file that Skein does not support, and that a reader can skip. Views.
struct RdbUnsupported {
  enum class Kind : uint8_t {
    kKey,          // a key with a module value or an array; the whole key is skipped
    kKeyMetadata,  // what modules have attached to a key; the key itself is delivered
    kModuleData,   // auxiliary data of a module; `db` and `key` mean nothing
    kIndex,        // a search index of Redis; `key` is its name, and `what` the reason
  };
  Kind kind = Kind::kKey;
  uint32_t db = 0;
  std::string_view key;
  std::string_view what;  // the type ("module value of module TSDB-TYPE"), the metadata classes, or the module

  // One printable line: "key 'cart:7' in database 0 (sparse array)".
  std::string Describe() const;
};

// A value that was not decoded. A DUMP payload of it is its type, its bytes, the version and a checksum.
struct RdbLargeValue {
  uint8_t type = 0;  // rdb::TypeName
  uint16_t payload_version = 0;
  File* file = nullptr;  // has its bytes
  uint64_t offset = 0;
  uint64_t size = 0;
  uint64_t memory = 0;  // an estimate of what it takes when decoded
};

// What takes what a file holds, in the order of the file. A status other than OK ends the reading with it.
class RdbVisitor {
 public:
  virtual ~RdbVisitor() = default;
  virtual absl::Status OnAux(std::string_view /*name*/, std::string_view /*value*/) { return absl::OkStatus(); }
  virtual absl::Status OnSizeHint(uint32_t /*db*/, uint64_t /*keys*/, uint64_t /*expiring*/) {
    return absl::OkStatus();
  }
  // Function libraries and index definitions. A file's definitions may arrive in several calls.
  virtual absl::Status OnDefinitions(const StoredDefinitions& /*definitions*/) { return absl::OkStatus(); }
  // The views live until it returns.
  virtual absl::Status OnItem(const RdbItem& item) = 0;
  // Except for an index, only with RdbDecoderOptions::skip_unsupported. Whoever reads the files of other servers must
  // tell the user what was skipped.
  virtual absl::Status OnSkipped(const RdbUnsupported& /*skipped*/) { return absl::OkStatus(); }

  // A value of more bytes than this, as written or decompressed, is read in constant memory. Instead of OnItem, it gets
  // the calls below, in order, with an item that has no value. Only its layout and compression are checked.
  // This does not apply to a file that is compressed as a whole.
  virtual uint64_t max_decoded() const { return UINT64_MAX; }
  virtual absl::Status OnLargeValueBegin(const RdbItem& /*item*/, uint8_t /*type*/) { return absl::OkStatus(); }
  virtual void OnLargeValueBytes(std::string_view /*bytes*/) {}
  virtual absl::Status OnLargeValue(const RdbItem& /*item*/, const RdbLargeValue& /*value*/) {
    return absl::InternalError("a large value is not handled");
  }
};

struct RdbDecoderOptions {
  bool verify_checksum = true;       // rdbchecksum; a checksum of 0 in the file is never checked
  uint64_t max_string = kMaxString;  // longer strings are refused
  // Told now and then: bytes read so far. For progress bars. May be null.
  std::function<void(uint64_t offset)> progress = {};
  // What RdbUnsupported describes goes to RdbVisitor::OnSkipped instead of ending the reading.
  bool skip_unsupported = false;
  // Module values are decoded in spite of RdbVisitor::max_decoded, to find those that Skein cannot hold.
  bool decode_module_values = false;
};

struct RdbInfo {
  int version = 0;       // as the head says
  bool valkey = false;   // "VALKEY" instead of "REDIS"
  uint64_t size = 0;     // bytes from the start offset to the end of the RDB: what follows is not looked at
  uint64_t keys = 0;     // that were delivered
  uint64_t skipped = 0;  // calls of OnSkipped
};

// Reads one RDB from `offset` of `file` on. Errors name `path`, the offset and what is wrong:
//   DataLoss         damaged, truncated, a wrong checksum
//   Unimplemented    a version that is not known, or a type of value or a module that this version cannot hold: the
//                    message names the key and the type ("key 'cart:7' is a sparse array")
// What had been delivered before stays delivered.
absl::StatusOr<RdbInfo> ReadRdb(File* file, const std::string& path, uint64_t offset, const RdbDecoderOptions& options,
                                RdbVisitor* visitor);

// Whether this error of ReadRdb is one that `skip_unsupported` avoids.
bool IsSkippable(const absl::Status& status);

// Whether the bytes are the start of an RDB ("REDIS" or "VALKEY" and a number), or of a compressed one.
bool LooksLikeRdb(std::string_view head);

// What a decoded payload needs to live on: decompressed bytes, a value that is no string.
struct PayloadStorage {
  std::string bytes;
  EntryPtr entry;
  bool has_large_lzf = false;  // the payload has a compressed string that CopyOnce would release
};

// Checks and decodes the payload of RESTORE. The item's views point into `*storage` or into the payload.
// InvalidArgument with Redis's words ("DUMP payload version or checksum are wrong", "Bad data format"); Unimplemented
// for types as above; OutOfRange for a string of more than `max_string` bytes. `disposable`: large compressed strings
// are discarded from the payload (storage/base/copy_once.h).
absl::StatusOr<RdbItem> DecodeDumpPayload(std::string_view payload, PayloadStorage* storage,
                                          uint64_t max_string = kMaxString, bool disposable = false);

// The sources in a payload of FUNCTION DUMP. InvalidArgument with Redis's words.
absl::StatusOr<std::vector<std::string>> DecodeLibrariesPayload(std::string_view payload);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_DECODER_H_
