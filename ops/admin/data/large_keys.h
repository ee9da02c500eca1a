// Keeps large keys up to date by repeating the source's commands, because copying them after every write is too slow.
#ifndef SKEIN_OPS_ADMIN_DATA_LARGE_KEYS_H_
#define SKEIN_OPS_ADMIN_DATA_LARGE_KEYS_H_

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "ops/admin/data/key_reader.h"
#include "ops/admin/data/target.h"
#include "ops/admin/data/write_feed.h"

namespace skein::admin {

// A tracked key was copied at a known offset of its primary's stream. Each later command is sent at most once. On any
// doubt the key stops being tracked, and the caller copies it again.
class LargeKeys {
 public:
  // The target has this value, which the source had at this place. The key is not tracked if its type is unsuitable.
  void Track(const Key& key, const KeyValue& value, std::string replication_id, int64_t offset);
  bool Tracks(const Key& key) const { return tracked_.contains(key); }
  void Forget(const Key& key) { tracked_.erase(key); }
  void Forget(const Slots& slots);

  // Takes the command that the feed has just read, which changes only this key. False if the key must be copied.
  bool Follow(const Key& key, const std::string& name, const Words& words, const WriteFeed& feed);
  // Sends the commands taken. Adds the keys that must be copied to *changed.
  absl::Status Flush(Target& target, KeySet* changed);
  // The same without sending, so that no command waits through an outage.
  void Abandon(KeySet* changed);

  size_t queued_bytes() const { return queued_bytes_; }
  uint64_t commands_sent() const { return commands_sent_; }

 private:
  struct Copy {
    std::string replication_id;
    int64_t offset = 0;
    storage::UnixMillis expire_at = storage::kNoExpiry;
  };

  std::unordered_map<Key, Copy, KeyHash> tracked_;
  std::vector<Key> keys_;  // of requests_
  std::vector<Request> requests_;
  size_t queued_bytes_ = 0;
  uint64_t commands_sent_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_LARGE_KEYS_H_
