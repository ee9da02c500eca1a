// The clients that have CLIENT TRACKING on, and who receives their invalidation messages. Which keys they have read is
// kept by each storage shard (node/shards/tracked_keys.h).
#ifndef SKEIN_NODE_PUBSUB_TRACKERS_H_
#define SKEIN_NODE_PUBSUB_TRACKERS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "node/util/loop_set.h"
#include "storage/base/mutex.h"

namespace skein::node {

class User;  // node/acl/user.h

// Thread-safe.
class Trackers {
 public:
  // Limits the total size of a proxy-port client's prefixes, because they are copied to every primary.
  static constexpr size_t kMaxProxiedPrefixBytes = size_t{256} << 10;

  enum class Role : uint8_t {
    kOrdinary,
    kProxied,  // a client of proxy-port, whose broadcasts come through its channels
    kChannel,  // a channel of such a client; the client's node has checked the prefixes, and may send them again
  };
  struct Options {
    uint64_t redirect = 0;  // the receiver; 0: the client itself
    bool noloop = false, broadcast = false;
    std::vector<std::string> prefixes = {};
    Role role = Role::kOrdinary;
  };
  struct Recipient {
    uint64_t client;
    uint64_t broken_redirect;  // if not 0, the ID to report in a tracking-redir-broken message
    bool redirected;
  };
  struct Recipients {
    std::vector<Recipient> list;
    LoopSet loops = 0;
  };

  // The clients of one user that track one prefix. A group is immutable, so all invalidations for it can share it.
  struct Group : std::enable_shared_from_this<Group> {
    std::shared_ptr<const User> user;  // may be outdated
    Recipients recipients;
    std::vector<uint64_t> ignored_authors;  // for each recipient: its tracking client if that has NOLOOP, or else 0
  };
  using Groups = std::vector<std::shared_ptr<const Group>>;

  // A receiver stays on its loop until it is removed.
  void AddReceiver(uint64_t client, uint32_t loop);
  bool IsReceiver(uint64_t client) const;
  // Turns tracking on, or changes its options and adds prefixes. The error's message is the whole reply.
  absl::Status Enable(uint64_t client, uint32_t loop, std::shared_ptr<const User> user, const Options& options);
  // The client has authenticated again.
  void SetUser(uint64_t client, std::shared_ptr<const User> user);
  void ReplaceUser(const User* outdated, const std::shared_ptr<const User>& user);
  void Disable(uint64_t client);
  // The connection has closed.
  void Remove(uint64_t client);

  std::vector<std::string> PrefixesOf(uint64_t client) const;
  size_t count() const { return count_.load(std::memory_order_relaxed); }
  size_t prefix_count() const { return prefix_count_.load(std::memory_order_relaxed); }
  // Grows with every Enable.
  uint64_t version() const { return version_.load(std::memory_order_relaxed); }

  // These replace the contents of `out`.
  // `readers` have read the key. `author` has changed it, or is 0.
  void FindReaders(std::span<const uint64_t> readers, uint64_t author, Recipients* out) const;
  void FindByPrefix(std::string_view key, Groups* out);
  void FindReceiver(uint64_t client, Recipients* out) const;
  void FindAll(Recipients* out) const;

 private:
  struct Tracker {
    uint32_t loop = 0;
    Role role = Role::kOrdinary;
    uint64_t redirect = 0;
    bool noloop = false, broadcast = false;
    std::set<std::string, std::less<>> prefixes;
    size_t prefix_bytes = 0;
    std::shared_ptr<const User> user;
  };
  struct Prefix {
    std::set<uint64_t> clients;
    Groups groups;  // made from `clients` on demand
  };

  static absl::Status CheckPrefixes(const Tracker& tracker, const std::vector<std::string>& added);
  void AddPrefix(uint64_t client, const std::string& prefix, Tracker* tracker) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void MakeGroups(Prefix* prefix) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Call this after any change to the tracker or its receiver.
  void DropGroups(const Tracker& tracker) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Address(uint64_t client, const Tracker& tracker, uint64_t author, Recipients* out) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<size_t> count_{0}, prefix_count_{0};
  std::atomic<uint64_t> version_{0};
  alignas(64) mutable storage::Mutex mutex_;
  std::unordered_map<uint64_t, Tracker> trackers_ ABSL_GUARDED_BY(mutex_);
  std::unordered_map<uint64_t, uint32_t> receivers_ ABSL_GUARDED_BY(mutex_);  // maps client IDs to loops
  std::map<std::string, Prefix, std::less<>> by_prefix_ ABSL_GUARDED_BY(mutex_);
  std::map<size_t, size_t> prefix_lengths_ ABSL_GUARDED_BY(mutex_);  // how many of by_prefix_ have each length
};

}  // namespace skein::node

#endif  // SKEIN_NODE_PUBSUB_TRACKERS_H_
