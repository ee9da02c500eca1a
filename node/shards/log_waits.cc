#include "node/shards/log_waits.h"

#include <algorithm>

namespace skein::node {

void LogWaits::Reset(uint32_t shards) {
  queues_.clear();
  queues_.resize(shards);
  awaited_ = std::make_unique<Awaited[]>(shards);
  worth_a_look_ = announced_ = false;
}

bool LogWaits::empty() const {
  return std::all_of(queues_.begin(), queues_.end(), [](const Queues& queues) { return queues.empty(); });
}

bool LogWaits::Announce(bool for_disk) {
  const auto first = [](const Queue& queue) { return queue.empty() ? kNothing : queue.top().lsn; };
  const auto announce = [](std::atomic<storage::Lsn>& awaited, storage::Lsn lsn) {
    if (awaited.load(std::memory_order_relaxed) != lsn) awaited.store(lsn, std::memory_order_seq_cst);
  };
  worth_a_look_ = false;
  for (uint32_t shard = 0; shard < queues_.size(); ++shard) {
    const Queues& queues = queues_[shard];
    if (queues.empty()) continue;
    worth_a_look_ = announced_ = true;
    const storage::Lsn reply = first(queues.replies), disk = first(queues.disk), write = first(queues.writes);
    announce(awaited_[shard].written, for_disk ? write : std::min(reply, write));
    announce(awaited_[shard].durable, for_disk ? std::min(reply, disk) : disk);
  }
  return worth_a_look_;
}

void LogWaits::WithdrawAll() {
  announced_ = false;
  for (uint32_t shard = 0; shard < queues_.size(); ++shard) {
    awaited_[shard].written.store(kNothing, std::memory_order_relaxed);
    awaited_[shard].durable.store(kNothing, std::memory_order_relaxed);
  }
}

bool LogWaits::Meets(std::atomic<storage::Lsn>* awaited, storage::Lsn reached) {
  storage::Lsn lsn = awaited->load(std::memory_order_seq_cst);
  // Failing, the loop has changed it since, and looks at the log after that.
  return lsn <= reached && awaited->compare_exchange_strong(lsn, kNothing, std::memory_order_seq_cst);
}

}  // namespace skein::node
