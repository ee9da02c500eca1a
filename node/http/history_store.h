// Keeps the console's history in a file (README.md). A separate thread writes the file, so that a slow disk does not
// delay health probes.
#ifndef SKEIN_NODE_HTTP_HISTORY_STORE_H_
#define SKEIN_NODE_HTTP_HISTORY_STORE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "node/http/history_samples.h"
#include "storage/base/thread.h"

namespace skein::node {

HistoryTime ReadHistoryTime();

// Used by one thread at a time. Without a call of Open, the samples stay in memory.
class HistoryStore {
 public:
  HistoryStore() = default;
  // Writes what is unsaved, but abandons the thread if that takes over a second.
  ~HistoryStore();
  HistoryStore(const HistoryStore&) = delete;
  HistoryStore& operator=(const HistoryStore&) = delete;

  // Reads the file, unless it is missing or damaged. Fails only if the thread cannot be started.
  absl::Status Open(const std::string& path);
  // Never waits for the disk.
  void Add(HistorySample sample);
  const HistorySamples& samples() const { return samples_; }

 private:
  struct Writer;

  void Save();

  HistorySamples samples_;
  bool unsaved_ = false;
  int64_t save_again_ms_ = 0;
  std::shared_ptr<Writer> writer_;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_HTTP_HISTORY_STORE_H_
