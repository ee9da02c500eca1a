// A loop's share of search: it runs the backfills of its home shards in short slices, and wakes the workers once in
// each turn. Only the loop's thread may use it.
#ifndef SKEIN_NODE_SEARCH_LOOP_SEARCH_H_
#define SKEIN_NODE_SEARCH_LOOP_SEARCH_H_

#include "node/runtime/timer.h"
#include "node/shards/slice_pace.h"

namespace skein::node {

class HomeShards;
class SearchService;
class ShardLocks;

class LoopSearch {
 public:
  LoopSearch(EventLoop* loop, ShardLocks* locks, const HomeShards* home, SearchService* service)
      : loop_(*loop), locks_(*locks), home_(*home), service_(*service), next_turn_(loop, [] {}) {}

  // The loop must not hold any lock when it calls these.
  void BeforeWait();
  void Tick();

 private:
  void RunBackfills();

  EventLoop& loop_;
  ShardLocks& locks_;
  const HomeShards& home_;
  SearchService& service_;
  SlicePace pace_;
  Timer next_turn_;
  bool paused_ = false;  // No backfill could go on, so they are tried again at the next tick.
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_LOOP_SEARCH_H_
