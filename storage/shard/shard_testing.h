// For tests of shards: a log that remembers its records, and a picture of what a shard holds.
#ifndef SKEIN_STORAGE_SHARD_SHARD_TESTING_H_
#define SKEIN_STORAGE_SHARD_SHARD_TESTING_H_

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/value_type.h"
#include "storage/log/effect_text.h"
#include "storage/log/log.h"
#include "storage/log/record.h"
#include "storage/shard/shard.h"

namespace skein::storage {

class FakeLog : public Log {
 public:
  struct Record {
    uint32_t db;
    uint16_t slot;
    UnixMillis time;
    std::string body;
    uint8_t level = 0;
  };

  absl::Status MayWrite() const override { return absl::OkStatus(); }
  void AppendEffect(uint32_t db, uint16_t slot, const LoggedEffect& effect) override {
    if (!open_) {
      record_ = {db, slot, 0, ""};
      db_ = db;
      open_ = true;
    }
    if (db != db_) Array({"SELECT", std::to_string(db)});
    db_ = db;
    if (slot != record_.slot) record_.slot = kNoSlot;
    Array(effect);
  }
  Lsn EndRecord(UnixMillis time) override {
    if (!open_) return 0;
    open_ = false;
    record_.time = time;
    end_ += record_.body.size();
    records.push_back(std::move(record_));
    return end_;
  }
  void Kick() override {}
  Lsn end() const override { return end_; }
  Lsn durable() const override { return end_; }
  Lsn written() const override { return end_; }
  uint64_t pending_bytes() const override { return 0; }
  void set_fsync(AppendFsync) override {}
  const std::vector<Reign>& history() const override { return history_; }
  absl::Status AppendRecords(std::string_view, bool) override {
    return absl::UnimplementedError("it has no such bytes");
  }
  Lsn BeginReign(uint64_t, UnixMillis) override { return end_; }
  void set_follows(bool) override {}
  void KeepBacklog(uint64_t) override {}
  Backlog* backlog() override { return nullptr; }

  std::vector<Record> records;

 private:
  void Array(const LoggedEffect& effect) {
    std::string text(EffectBound(effect), ' ');
    text.resize(static_cast<size_t>(PutEffect(text.data(), effect) - text.data()));
    record_.body += text;
    record_.level = std::max(record_.level, effect.level);
  }

  bool open_ = false;
  uint32_t db_ = 0;
  Record record_{};
  Lsn end_ = 0;
  std::vector<Reign> history_;
};

// Value, expiry and encoding of each key of each database; expired keys included.
struct Held {
  std::string value;
  UnixMillis expire_at;
  std::string encoding;
  bool operator==(const Held&) const = default;
};
using Picture = std::map<std::pair<uint32_t, std::string>, Held>;

// The string, or the digest of a value of another type.
inline std::string ValueOf(const Entry& entry) {
  IntText scratch;
  if (entry.type() == ValueType::kString) return std::string(entry.string(&scratch));
  const ValueDigest digest = RowOf(entry.type()).digest(entry, 0);
  return std::to_string(digest.low) + " " + std::to_string(digest.high);
}

inline Picture PictureOf(const Shard& shard) {
  Picture picture;
  for (const uint32_t db : shard.database_ids()) {
    uint64_t cursor = 0;
    do {
      cursor = shard.Scan(db, cursor, 1000, kNoSlot, [&](const Entry& entry) {
        picture[{db, std::string(entry.key())}] = {ValueOf(entry), entry.expire_at(),
                                                   std::string(EncodingName(entry.encoding()))};
      });
    } while (cursor != 0);
  }
  return picture;
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_SHARD_SHARD_TESTING_H_
