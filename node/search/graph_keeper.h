// The thread that restores and saves the graphs of all indexes. It starts with the first HNSW field. README.md has the
// rules.
#ifndef SKEIN_NODE_SEARCH_GRAPH_KEEPER_H_
#define SKEIN_NODE_SEARCH_GRAPH_KEEPER_H_

#include <atomic>
#include <cstdint>
#include <map>

#include "node/search/graph_files.h"
#include "node/search/index_set.h"
#include "node/search/kept_graph.h"
#include "storage/base/mutex.h"
#include "storage/base/thread.h"

namespace skein::node {

class Loops;

class GraphKeeper {
 public:
  GraphKeeper(const Loops* loops, SearchWorkers* workers);

  // The thread that has loaded the data calls this once. It removes the files that belong to none of these indexes.
  void Open(const IndexSetPtr& indexes, PrimaryGraphsFactory primary);
  // One loop calls this periodically, except while the definitions are being loaded.
  void Tick(const IndexSetPtr& indexes);
  // Ends the thread, and saves the graphs that have changed, within a time limit. Call it after the loops have stopped.
  // `indexes` is null while the definitions are being loaded.
  void Stop(const IndexSetPtr& indexes);

  // Any thread may call these.
  uint64_t saves() const { return saves_; }
  uint64_t failed_saves() const { return failed_saves_; }
  void ResetStats() { saves_ = failed_saves_ = 0; }

 private:
  bool StartThread(const IndexSetPtr& indexes);
  // Returns null when the thread must end.
  IndexSetPtr AwaitTick();
  void Adopt(const IndexSetPtr& indexes);
  void RestoreGraphs();
  void SaveGraphs(absl::FunctionRef<bool()> give_up);

  const Loops& loops_;
  SearchWorkers& workers_;
  std::atomic<bool> open_{false}, stopping_{false};
  std::atomic<uint64_t> saves_{0}, failed_saves_{0};

  storage::Mutex mutex_;
  storage::CondVar ticked_;
  IndexSetPtr offered_ ABSL_GUARDED_BY(mutex_);

  // The keeper's thread owns these members while it runs. At other times, Open and Stop use them.
  GraphFiles files_;
  PrimaryGraphsFactory primary_;
  IndexSetPtr adopted_;
  std::map<uint64_t, std::map<search::FieldId, KeptGraph>> graphs_;  // by RegisteredIndex::id
  SearchClock::time_point next_save_;

  // These belong to the loop that calls Tick.
  IndexSetPtr without_graphs_;  // the last set that needed no thread
  SearchClock::time_point next_start_;
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_GRAPH_KEEPER_H_
