// HOTKEYS: the keys that cost the most time and traffic during a tracking session. A node has one instance, which any
// thread may use.
//
// Each loop counts in its own tables, whose lock is contended only while a report is made.
#ifndef SKEIN_NODE_STATS_HOT_KEYS_H_
#define SKEIN_NODE_STATS_HOT_KEYS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "node/api/command.h"
#include "node/stats/heavy_hitters.h"
#include "storage/base/mutex.h"

namespace skein::node {

class HotKeys {
 public:
  struct Options {
    bool cpu = false, net = false;
    int64_t count = 10;           // keys in a report
    int64_t seconds = 0;          // 0: until it is stopped
    int64_t sample_ratio = 1;     // one command in so many is attributed to its keys
    std::vector<uint16_t> slots;  // sorted; empty: all
  };
  struct Cost {
    void operator+=(const Cost& more) {
      nanos += more.nanos;
      bytes += more.bytes;
    }
    uint64_t nanos = 0, bytes = 0;
  };
  struct Report {
    Options options;
    bool active = false;
    Cost all, selected, sampled;  // of commands with keys: in any slot, in the selected slots, and the sample of those
    int64_t start_unix_ms = 0, duration_ms = 0;
    int64_t user_ms = 0, system_ms = 0;  // CPU time of the process
    std::vector<HeavyHitters::Item> by_nanos, by_bytes;
  };

  explicit HotKeys(uint32_t loops) : parts_(loops) {}

  bool active() const { return active_.load(std::memory_order_relaxed); }
  // Divides the cost of a command equally among its keys.
  void Count(uint32_t loop, uint32_t db, const CommandSpec& spec, Args argv, Cost cost);
  // Ends a session whose duration is over.
  void Tick();

  // Starts a session, and discards the previous results. Returns false if a session is already active.
  bool Start(const Options& options);
  // Returns false if no session is active.
  bool Stop();
  // Frees the results. Returns false if a session is active.
  bool Reset();
  // Nothing if there has been no session since the last reset. The rankings have only keys that the reader may see.
  std::optional<Report> Get(const Visibility& reader);

 private:
  struct Tally {
    Options options;
    Cost all, selected, sampled;
    HeavyHitters by_nanos, by_bytes;
    std::vector<uint32_t> positions;  // scratch
  };
  struct alignas(64) Part {
    storage::Mutex mutex;
    std::unique_ptr<Tally> tally ABSL_GUARDED_BY(mutex);
  };
  struct Clocks {
    static Clocks Read();
    int64_t unix_ms = 0, mono_ms = 0, user_ms = 0, system_ms = 0;
  };

  void StopNow() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  alignas(64) std::atomic<bool> active_{false};  // written under mutex_
  std::vector<Part> parts_;
  alignas(64) storage::Mutex mutex_;  // must be locked before any Part::mutex
  std::optional<Options> options_ ABSL_GUARDED_BY(mutex_);
  Clocks started_ ABSL_GUARDED_BY(mutex_);
  Clocks stopped_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_STATS_HOT_KEYS_H_
