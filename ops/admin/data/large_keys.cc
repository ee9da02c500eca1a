#include "ops/admin/data/large_keys.h"

#include <algorithm>
#include <set>

#include "ops/admin/data/command_table.h"
#include "storage/base/wall_clock.h"
#include "storage/rdb/format.h"

namespace skein::admin {
namespace {

constexpr size_t kMaxTrackedKeys = 16384;
constexpr size_t kMaxTrackedName = 1024;
// The target expires keys by its own clock, so a command could find a key missing that the source still had.
constexpr storage::UnixMillis kExpiryMargin = 120'000;

bool ExpiresSoon(storage::UnixMillis at) {
  return at != storage::kNoExpiry && at < storage::WallClock() + kExpiryMargin;
}

// Whether the effect of a command, as a primary propagates it, depends only on the key's value.
bool IsRepeatable(const std::string& name, const Words& words) {
  static const std::set<std::string_view> kNames = {"append",
                                                    "bitfield",
                                                    "setbit",
                                                    "setrange",
                                                    "hdel",
                                                    "hincrby",
                                                    "hmset",
                                                    "hset",
                                                    "hsetnx",
                                                    "linsert",
                                                    "lpop",
                                                    "lpush",
                                                    "lpushx",
                                                    "lrem",
                                                    "lset",
                                                    "ltrim",
                                                    "rpop",
                                                    "rpush",
                                                    "rpushx",
                                                    "sadd",
                                                    "srem",
                                                    "xack",
                                                    "xclaim",
                                                    "xdel",
                                                    "xgroup",
                                                    "zadd",
                                                    "zincrby",
                                                    "zpopmax",
                                                    "zpopmin",
                                                    "zremrangebylex",
                                                    "zremrangebyrank",
                                                    "zrem",
                                                    "zremrangebyscore"};
  if (name != "xadd" && name != "xtrim") return kNames.contains(name);
  // An idempotent XADD depends on the time, and trimming with ACKED on how Redis has divided the stream into blocks.
  return std::ranges::none_of(words, [](std::string_view word) {
    const std::string start = Lowercase(word.substr(0, 5));
    return start.starts_with("idmp") || start == "acked";
  });
}

}  // namespace

void LargeKeys::Track(const Key& key, const KeyValue& value, std::string replication_id, int64_t offset) {
  if (value.payload.empty() || key.name.size() > kMaxTrackedName) return;
  const auto type = static_cast<uint8_t>(value.payload[0]);
  // Hash fields with a TTL expire on the target by its own clock.
  if (type >= storage::rdb::kTypeHashTimedPreGa && type <= storage::rdb::kTypeHashListpackTimed) return;
  if (tracked_.size() >= kMaxTrackedKeys) tracked_.erase(tracked_.begin());
  tracked_[key] = {std::move(replication_id), offset, value.expire_at};
}

void LargeKeys::Forget(const Slots& slots) {
  std::erase_if(tracked_, [&](const auto& entry) { return slots[entry.first.slot()]; });
}

bool LargeKeys::Follow(const Key& key, const std::string& name, const Words& words, const WriteFeed& feed) {
  const auto found = tracked_.find(key);
  if (found == tracked_.end()) return false;
  Copy& copy = found->second;
  if (copy.replication_id != feed.replication_id() || ExpiresSoon(copy.expire_at)) return false;
  if (feed.offset() <= copy.offset) return true;
  if (name == "pexpireat" && words.size() == 3) {
    copy.expire_at = static_cast<storage::UnixMillis>(ops::ParseNumber(words[2], INT64_MAX).value_or(0));
    if (ExpiresSoon(copy.expire_at)) return false;
  } else if (!IsRepeatable(name, words)) {
    return false;
  }
  keys_.push_back(key);
  queued_bytes_ += sizeof(Request) + requests_.emplace_back(key, words).bytes.size();
  return true;
}

absl::Status LargeKeys::Flush(Target& target, KeySet* changed) {
  absl::Status status = target.primaries().Execute(requests_);
  if (status.ok()) {
    commands_sent_ += requests_.size();
    std::vector<Key> doubtful;
    for (size_t i = 0; i < requests_.size(); ++i) {
      if (requests_[i].redirected || requests_[i].reply.is_error()) doubtful.push_back(std::move(keys_[i]));
    }
    keys_ = std::move(doubtful);
  }
  Abandon(changed);
  return status;
}

void LargeKeys::Abandon(KeySet* changed) {
  for (Key& key : keys_) {
    Forget(key);
    changed->insert(std::move(key));
  }
  keys_.clear();
  requests_.clear();
  queued_bytes_ = 0;
}

}  // namespace skein::admin
