// ACL LOG, and the acl_access_denied counters of INFO.
#ifndef SKEIN_NODE_ACL_ACL_LOG_H_
#define SKEIN_NODE_ACL_ACL_LOG_H_

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "node/acl/denial.h"
#include "storage/base/mutex.h"

namespace skein::node {

// Thread-safe.
class AclLog {
 public:
  struct Entry {
    Denial::Reason reason;
    const char* context;  // "toplevel", "multi" or "lua"
    std::string object, user;
    std::string client;  // the CLIENT LIST line of the latest occurrence
    // Set by Add.
    uint64_t id = 0, count = 1;
    int64_t created_ms = 0, updated_ms = 0;  // Unix
  };

  void set_max_entries(uint64_t count);
  // An entry that repeats a recent one only updates that one.
  void Add(Entry entry, int64_t now_ms);
  // Newest first.
  std::vector<Entry> Latest(size_t count) const;
  void Clear();

  uint64_t denied(Denial::Reason reason) const;
  void ResetCounters();

 private:
  mutable storage::Mutex mutex_;
  uint64_t max_entries_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t next_id_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mutex_);
  std::array<uint64_t, static_cast<size_t>(Denial::Reason::kCertificate) + 1> denied_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_ACL_LOG_H_
