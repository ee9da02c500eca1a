// The sources that all loops of a node compile: scripts by digest, and the function libraries last reported by storage
// shard 0. Thread-safe. A loop needs them only to compile, so running compiled code takes no lock.
#ifndef SKEIN_NODE_SCRIPTING_SOURCES_H_
#define SKEIN_NODE_SCRIPTING_SOURCES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "storage/base/mutex.h"
#include "storage/rdb/libraries.h"

namespace skein::node {

struct Script {
  Script(std::string its_digest, std::string_view its_source);
  const std::string digest, source;
  const bool may_publish;
  std::atomic<bool> used{false};      // used since the script was last considered for eviction
  std::atomic<bool> supplied{false};  // sent by another node since the script was last considered for eviction
  std::atomic<bool> dropped{false};   // evicted; loops must discard their compiled copies
};

class ScriptSources {
 public:
  // Scripts cached by EVAL are evicted above the first two limits, unused ones first, because their clients have the
  // source. Scripts from SCRIPT LOAD are never evicted; above kMaxBytes, new ones are refused.
  static constexpr size_t kMaxPassing = 2000, kMaxPassingBytes = size_t{32} << 20;
  static constexpr size_t kMaxBytes = size_t{256} << 20;

  // `digest` must be in lower case. Returns null if there is no such script.
  std::shared_ptr<Script> Find(std::string_view digest) const;
  // `stays` exempts the script from eviction. Returns null if such a script would exceed kMaxBytes.
  std::shared_ptr<Script> Add(std::string_view source, bool stays);
  // Adds a script that the proxy-port of another node is about to call by digest. That node will not resend the script
  // for some seconds, so scripts cached by EVAL cannot evict it. Only kMaxPassingBytes of other supplied scripts can.
  void AddSupplied(std::string_view source) { Add(source, /*stays=*/false)->supplied = true; }
  void Flush();
  size_t count() const;
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  uint64_t evicted() const { return evicted_.load(std::memory_order_acquire); }
  uint64_t flushes() const { return flushes_.load(std::memory_order_acquire); }

 private:
  void Evict() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Drop(Script& script) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable storage::Mutex mutex_;
  std::unordered_map<std::string_view, std::shared_ptr<Script>> by_digest_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::shared_ptr<Script>> passing_ ABSL_GUARDED_BY(mutex_);  // evictable scripts, in eviction order
  size_t passing_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<std::shared_ptr<Script>> spared_ ABSL_GUARDED_BY(mutex_);  // supplied scripts that have left passing_
  size_t spared_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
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
  // Whether any function may call PUBLISH. True without libraries, because another node's functions are then unknown.
  bool may_publish() const { return may_publish_.load(std::memory_order_relaxed); }
  // Grows with each Set.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  mutable storage::Mutex mutex_;
  storage::Libraries libraries_ ABSL_GUARDED_BY(mutex_);
  mutable uint64_t digest_ ABSL_GUARDED_BY(mutex_) = 0;  // 0: not computed yet
  std::atomic<uint64_t> version_{0};
  std::atomic<bool> may_publish_{true};
  std::atomic<size_t> bytes_{0};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SOURCES_H_
