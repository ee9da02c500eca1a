#include "storage/rdb/encoder.h"

#include <cstring>

#include "glog/logging.h"
#include "storage/base/copy_once.h"
#include "storage/base/database_id.h"
#include "storage/rdb/crc64.h"
#include "storage/rdb/format.h"
#include "storage/rdb/stream_writer.h"
#include "storage/rdb/value_writer.h"

namespace skein::storage {
namespace {

// What stands before a key: its database, or its expiration and use.
constexpr size_t kMaxHead = 19;

void WriteLibraries(const Libraries& libraries, RdbWriter* writer) {
  for (const auto& [name, source] : libraries) {
    CompressionLuck luck;
    writer->Byte(rdb::kFunction2);
    writer->String(*source, &luck);
  }
}

// The lowest version that has this type.
uint16_t VersionOf(uint8_t type) {
  if (type == rdb::kTypeValkeyHashTimed) return rdb::kValkeyVersion;
  if (type == rdb::kTypeHashTimed) return kRdbVersionOfTimedFields;
  if (type == rdb::kTypeStream4) return kRdbVersionOfProducers;
  if (type == rdb::kTypeStream5) return kRdbVersionOfReleasedEntries;
  return type == rdb::kTypeStream3 ? kRdbVersionOfActiveTimes : kRdbVersion;
}

uint8_t TypeToWrite(const RdbItem& item, const RdbEncoderOptions& options) {
  if (options.backlen == Backlen::kAuto && DependsOnBacklen(item)) return rdb::kTypeStream5;
  // Blocks only serve compression, which takes longer with them.
  const bool blocks = item.entry != nullptr && options.compress && options.effort.quick_above != 0 &&
                      item.type != ValueType::kString && item.entry->memory_usage() >= options.effort.min_size;
  return ValueTypeOf(item, options.valkey, options.active_times, blocks);
}

void WriteFooter(uint16_t version, std::string* payload) {
  RdbWriter writer(/*compress=*/false, payload);
  writer.Little(version);
  writer.Little(RdbCrc64(0, *payload));
}

}  // namespace

RdbEncoder::RdbEncoder(const RdbEncoderOptions& options, std::string* out)
    : options_(options), out_(out), writer_(options.compress, out, options.effort) {}

void RdbEncoder::EndCall() {
  if (options_.checksum) crc_ = RdbCrc64(crc_, std::string_view(*out_).substr(summed_from_));
}

void RdbEncoder::set_drain(std::function<bool()> drain) {
  drain_ = std::move(drain);
  writer_.set_pause(drain_ == nullptr ? std::function<void()>() : [this] { Drain(); });
}

void RdbEncoder::Drain() {
  if (drain_ == nullptr || out_->size() < kDrainFrom) return;
  EndCall();
  if (!drain_()) writer_.Stop();
  BeginCall();
}

void RdbEncoder::Begin(bool timed_fields) {
  static_assert(kRdbVersion == 10 && kRdbVersionOfTimedFields == 12 && rdb::kValkeyVersion == 80);
  BeginAs(!timed_fields ? "REDIS0010" : options_.valkey ? "VALKEY080" : "REDIS0012");
}

void RdbEncoder::BeginAs(std::string_view head) {
  BeginCall();
  out_->append(head);
  EndCall();
}

void RdbEncoder::Aux(std::string_view name, std::string_view value) {
  DCHECK(!db_selected_) << "an auxiliary field after the first key";
  BeginCall();
  out_->push_back(static_cast<char>(rdb::kAux));
  writer_.String(name, nullptr);
  writer_.String(value, nullptr);
  EndCall();
}

void RdbEncoder::AddDefinitions(const StoredDefinitions& definitions) {
  if (!definitions.indexes.empty()) Aux(rdb::kIndexGuardField, rdb::kIndexGuardValue);
  for (const auto& [name, index] : definitions.indexes) Aux(rdb::kIndexField, EncodeIndexDefinition(*index));
  BeginCall();
  WriteLibraries(definitions.libraries, &writer_);
  EndCall();
}

void RdbEncoder::SelectDb(uint32_t db) {
  if (options_.database_numbers) db = DatabaseNumber(db);
  if (db_selected_ && db_ == db) return;
  db_selected_ = true;
  db_ = db;
  char bytes[1 + kMaxHead];
  out_->append(bytes, static_cast<size_t>(PutLength(PutByte(bytes, rdb::kSelectDb), db) - bytes));
}

void RdbEncoder::SizeHint(uint32_t db, uint64_t keys, uint64_t expiring) {
  BeginCall();
  SelectDb(db);
  char bytes[1 + kMaxHead];
  char* const end = PutLength(PutLength(PutByte(bytes, rdb::kResizeDb), keys), expiring);
  out_->append(bytes, static_cast<size_t>(end - bytes));
  EndCall();
}

void RdbEncoder::AddKey(const RdbItem& item, uint8_t type) {
  BeginCall();
  WriteKey(item, type);
  EndCall();
}

void RdbEncoder::AddValueBytes(std::string_view bytes) {
  BeginCall();
  out_->append(bytes);
  EndCall();
}

void RdbEncoder::WriteKey(const RdbItem& item, uint8_t type) {
  SelectDb(item.db);
  char bytes[kMaxHead + 1];
  char* end = bytes;
  if (item.expire_at != kNoExpiry) end = PutLittle(PutByte(end, rdb::kExpireTimeMs), item.expire_at);
  if (item.use.kind == KeyUse::Kind::kIdleSeconds) end = PutLength(PutByte(end, rdb::kIdle), item.use.value);
  if (item.use.kind == KeyUse::Kind::kFrequency)
    end = PutByte(PutByte(end, rdb::kFreq), static_cast<uint8_t>(item.use.value));
  end = PutByte(end, type);
  out_->append(bytes, static_cast<size_t>(end - bytes));
  writer_.String(item.key, &keys_);
}

void RdbEncoder::Add(const RdbItem& item) {
  BeginCall();
  const uint8_t type = TypeToWrite(item, options_);
  WriteKey(item, type);
  if (item.entry == nullptr) {
    writer_.String(item.string, &values_);
  } else {
    WriteValue(item, type, options_.backlen != Backlen::kLong, &values_, &writer_, [this] { Drain(); });
  }
  EndCall();
}

void RdbEncoder::End() {
  BeginCall();
  out_->push_back(static_cast<char>(rdb::kEof));
  EndCall();
  char bytes[sizeof(crc_)];
  PutLittle(bytes, crc_);
  out_->append(bytes, sizeof(bytes));
}

int RequiredRdbVersion(const RdbItem& item) {
  return VersionOf(ValueTypeOf(item, /*valkey=*/false, /*active_times=*/false, /*blocks=*/false));
}

// Other types never have such long elements in a listpack.
bool DependsOnBacklen(const RdbItem& item) {
  return item.type == ValueType::kStream && HasAmbiguousBacklen(Stream(*item.entry));
}

std::string EncodeDumpPayload(const RdbItem& item, const RdbEncoderOptions& options) {
  std::string payload;
  RdbWriter writer(options.compress, &payload, options.effort);
  CompressionLuck luck;
  const uint8_t type = TypeToWrite(item, options);
  writer.Byte(type);
  if (item.entry == nullptr) {
    payload.reserve(1 + kMaxHead + item.string.size() + rdb::kFooterSize);
    writer.String(item.string, &luck);
  } else {
    // Growing would leave copies behind, and reserved pages are not resident until they are written.
    constexpr size_t kLargeValue = size_t{1} << 20;
    if (const size_t bytes = item.entry->memory_usage(); bytes > kLargeValue) payload.reserve(bytes + bytes / 8);
    WriteValue(item, type, options.backlen != Backlen::kLong, &luck, &writer, [] {});
  }
  WriteFooter(VersionOf(type), &payload);
  return payload;
}

std::string EncodeLibrariesPayload(const Libraries& libraries) {
  std::string payload;
  RdbWriter writer(/*compress=*/true, &payload);
  WriteLibraries(libraries, &writer);
  WriteFooter(kRdbVersion, &payload);
  return payload;
}

}  // namespace skein::storage
