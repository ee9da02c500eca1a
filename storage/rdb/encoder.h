// Writes the RDB format: whole files, as redis-server and Valkey read them, and the payloads of DUMP.
//
// Pure: bytes in, bytes out, no clock, no file. One thread at a time. Source: the RDB format of Redis 7.0 (version 10).
#ifndef SKEIN_STORAGE_RDB_ENCODER_H_
#define SKEIN_STORAGE_RDB_ENCODER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "storage/rdb/backlen.h"
#include "storage/rdb/item.h"
#include "storage/rdb/stored_definitions.h"
#include "storage/rdb/writer.h"

namespace skein::storage {

inline constexpr int kRdbVersion = 10;                   // what is written: redis-server 7.0 refuses 11
inline constexpr int kRdbVersionOfActiveTimes = 11;      // of a payload with the active times of stream consumers
inline constexpr int kRdbVersionOfTimedFields = 12;      // where hashes have fields that go by themselves
inline constexpr int kRdbVersionOfProducers = 13;        // of a payload with the state of idempotent producers
inline constexpr int kRdbVersionOfReleasedEntries = 14;  // of a payload with pending entries that XNACK released

struct RdbEncoderOptions {
  // Fields that go by themselves are written for Valkey 9 and its version 80, not for Redis 7.4 (rdb-dialect).
  // Streams lose their idempotent producers, which Valkey does not have.
  bool valkey = false;
  bool compress = true;  // LZF for strings of more than 20 bytes, where it saves something (rdbcompression)
  CompressionEffort effort = {};
  bool checksum = true;  // rdbchecksum; without it the checksum is written as 0, as Redis does
  // Whether stream consumers keep an active time that differs from their seen time, which Redis 7.0 cannot read.
  bool active_times = true;
  Backlen backlen = Backlen::kAuto;
  // Whether a whole database is written with its number instead of its ID, so that Redis can load it.
  bool database_numbers = false;
};

// One file, written from front to back: Begin, then Aux, SizeHint and Add in any number, then End. Every call appends
// to `*out`, which the caller empties whenever it likes (the checksum goes on over what it has taken away: nothing that
// has been appended may be changed).
class RdbEncoder {
 public:
  explicit RdbEncoder(const RdbEncoderOptions& options, std::string* out);
  RdbEncoder(const RdbEncoder&) = delete;
  RdbEncoder& operator=(const RdbEncoder&) = delete;

  // `timed_fields`: hashes with fields that go by themselves may follow, which older servers cannot read.
  void Begin(bool timed_fields = false);
  // Instead of Begin: the magic and version as given, such as "REDIS0014".
  void BeginAs(std::string_view head);
  // An auxiliary field; before the first key.
  void Aux(std::string_view name, std::string_view value);
  // Behind the auxiliary fields, before the first key.
  void AddDefinitions(const StoredDefinitions& definitions);
  // How many keys of a database follow, and how many of them expire: a hint for the reader's tables.
  void SizeHint(uint32_t db, uint64_t keys, uint64_t expiring);
  // Databases may come in any order and come back; keys are not compared.
  void Add(const RdbItem& item);
  // Instead of Add, for a value that is serialized already (RdbLargeValue): its key, and then its bytes in pieces.
  void AddKey(const RdbItem& item, uint8_t type);
  void AddValueBytes(std::string_view bytes);
  void End();
  // Called within Add whenever so much of a large value has been appended: empties *out. False: nothing more is wanted,
  // and what there is means nothing. Null, the default: never.
  static constexpr size_t kDrainFrom = size_t{1} << 20;
  void set_drain(std::function<bool()> drain);

 private:
  // What a call appends lies between them: the caller may take it away once the call has returned.
  void BeginCall() { summed_from_ = out_->size(); }
  // Brings the checksum up to the end of *out_.
  void EndCall();
  void SelectDb(uint32_t db);
  void WriteKey(const RdbItem& item, uint8_t type);
  void Drain();

  const RdbEncoderOptions options_;
  std::string* const out_;
  size_t summed_from_ = 0;
  uint64_t crc_ = 0;
  bool db_selected_ = false;
  uint32_t db_ = 0;
  CompressionLuck keys_, values_;
  RdbWriter writer_;
  std::function<bool()> drain_;
};

// The lowest RDB version of Redis that holds the value, apart from the active times of stream consumers.
int RequiredRdbVersion(const RdbItem& item);
// Whether the two forms of back lengths encode the value differently.
bool DependsOnBacklen(const RdbItem& item);

// The payload of DUMP, compressed where that saves something: the value without key and expiry, the RDB version, the
// checksum.
std::string EncodeDumpPayload(const RdbItem& item, const RdbEncoderOptions& options = {});
// The same of FUNCTION DUMP.
std::string EncodeLibrariesPayload(const Libraries& libraries);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_ENCODER_H_
