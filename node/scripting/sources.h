// The sources that all loops of a node compile from: scripts by digest, and the function libraries as shard 0 has last
// told them. Any thread. A loop comes here for what it has not compiled yet; running that takes no lock.
#ifndef SKEIN_NODE_SCRIPTING_SOURCES_H_
#define SKEIN_NODE_SCRIPTING_SOURCES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "storage/rdb/libraries.h"

namespace skein::node {

struct Script {
  Script(std::string its_digest, std::string_view its_source);
  const std::string digest, source;
  const bool may_publish;
  std::atomic<bool> used{false};     // since it was last to be evicted
  std::atomic<bool> dropped{false};  // whoever has compiled it forgets it
};

class ScriptSources {
 public:
  // What came by EVAL gives way to newer ones, the unused first: its clients have the source at hand. What came by
  // SCRIPT LOAD stays, and more of that is refused.
  static constexpr size_t kMaxPassing = 2000, kMaxPassingBytes = size_t{32} << 20;
  static constexpr size_t kMaxBytes = size_t{256} << 20;

  // `digest` in lower case. Null: there is none.
  std::shared_ptr<Script> Find(std::string_view digest) const;
  // Null: it is to stay, and there is no room.
  std::shared_ptr<Script> Add(std::string_view source, bool stays);
  void Flush();
  size_t count() const;
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  uint64_t evicted() const { return evicted_.load(std::memory_order_acquire); }
  uint64_t flushes() const { return flushes_.load(std::memory_order_acquire); }

 private:
  void Evict();

  mutable std::mutex mutex_;
  std::unordered_map<std::string_view, std::shared_ptr<Script>> by_digest_;
  std::deque<std::shared_ptr<Script>> passing_;  // the next to go first
  size_t passing_bytes_ = 0;
  std::atomic<size_t> bytes_{0};
  std::atomic<uint64_t> evicted_{0}, flushes_{0};
};

// Never 0.
uint64_t DigestOf(const storage::Libraries& libraries);

class LibrarySources {
 public:
  void Set(const storage::Libraries& libraries);
  storage::Libraries Get() const;
  // DigestOf(Get()), computed once for each version.
  uint64_t digest() const;
  // Whether any function may call PUBLISH. Without libraries, nothing is known of another node's functions.
  bool may_publish() const { return may_publish_.load(std::memory_order_relaxed); }
  // Grows with each Set.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  mutable std::mutex mutex_;
  storage::Libraries libraries_;
  mutable uint64_t digest_ = 0;  // 0: not computed yet
  std::atomic<uint64_t> version_{0};
  std::atomic<bool> may_publish_{true};
  std::atomic<size_t> bytes_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SOURCES_H_
