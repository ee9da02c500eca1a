#include "storage/log/unit_watermark.h"

namespace skein::storage {

UnitWatermark::UnitWatermark(uint32_t shards, AofOptions* options) : callbacks_(*options), logs_(shards) {
  for (Queue& queue : queues_) queue.spans.resize(shards);
  options->on_written = [this](uint32_t shard, Lsn written) {
    Advance(kWritten);
    Report(kWritten, shard, written);
  };
  options->on_durable = [this](uint32_t shard, Lsn durable) {
    Advance(kDurable);
    Report(kDurable, shard, durable);
  };
  // A log that recovers from a failed sync reports only this.
  options->on_progress = [this](uint32_t shard) {
    Advance(kWritten);
    Advance(kDurable);
    if (callbacks_.on_progress) callbacks_.on_progress(shard);
  };
}

void UnitWatermark::Add(const UnitParts& parts) {
  const MutexLock lock(&mutex_);
  for (const Stage stage : {kWritten, kDurable}) {
    Queue& queue = queues_[stage];
    if (queue.back - queue.front < kMaxUnits) ++queue.back;
    const uint64_t entry = queue.back - 1;
    for (const UnitPart& part : parts) {
      std::deque<Span>& spans = queue.spans[part.shard];
      if (spans.empty()) logs_[part.shard].limit[stage].store(part.lsn);
      if (spans.empty() || spans.back().entry != entry) spans.push_back({entry, part.lsn, part.lsn});
      spans.back().last = part.lsn;
    }
    waiting_[stage].store(true);
  }
  FindFailed();
}

void UnitWatermark::Forget(uint32_t shard) {
  for (const Stage stage : {kWritten, kDurable}) {
    {
      const MutexLock lock(&mutex_);
      queues_[stage].spans[shard].clear();
      logs_[shard].limit[stage].store(kNoLimit);
    }
    Advance(stage);
  }
}

Lsn UnitWatermark::Reached(Stage stage, uint32_t shard) const {
  return stage == kWritten ? logs_[shard].writer->written() : logs_[shard].writer->durable();
}

void UnitWatermark::Advance(Stage stage) {
  if (!waiting_[stage].load()) return;
  std::vector<uint32_t> advanced;
  {
    const MutexLock lock(&mutex_);
    Queue& queue = queues_[stage];
    while (queue.front != queue.back && ReleaseFront(stage)) ++queue.front;
    for (uint32_t shard = 0; shard < logs_.size(); ++shard) {
      const Lsn limit = queue.spans[shard].empty() ? kNoLimit : queue.spans[shard].front().first;
      if (logs_[shard].limit[stage].exchange(limit) != limit) advanced.push_back(shard);
    }
    FindFailed();
    waiting_[stage].store(queue.front != queue.back);
  }
  for (const uint32_t shard : advanced) Report(stage, shard, Reached(stage, shard));
}

bool UnitWatermark::ReleaseFront(Stage stage) {
  Queue& queue = queues_[stage];
  const auto involved = [&queue](const std::deque<Span>& spans) {
    return !spans.empty() && spans.front().entry == queue.front;
  };
  for (uint32_t shard = 0; shard < logs_.size(); ++shard) {
    // Writers advance by whole records.
    if (involved(queue.spans[shard]) && Reached(stage, shard) <= queue.spans[shard].front().last) return false;
  }
  for (std::deque<Span>& spans : queue.spans) {
    if (involved(spans)) spans.pop_front();
  }
  return true;
}

void UnitWatermark::FindFailed() {
  const AofWriter* failed = nullptr;
  for (uint32_t shard = 0; shard < logs_.size(); ++shard) {
    const std::deque<Span>& spans = queues_[kDurable].spans[shard];
    if (spans.empty() || Reached(kDurable, shard) > spans.back().last) continue;
    if (logs_[shard].writer->state() != AofWriter::State::kOk) failed = logs_[shard].writer;
  }
  if (failed_.load() != failed) failed_.store(failed);
}

void UnitWatermark::Report(Stage stage, uint32_t shard, Lsn reached) const {
  const auto& callback = stage == kWritten ? callbacks_.on_written : callbacks_.on_durable;
  if (callback) return callback(shard, Limit(stage, shard, reached));
  if (stage == kDurable && callbacks_.on_progress) callbacks_.on_progress(shard);
}

std::vector<UnitWatermark::SyncGoal> UnitWatermark::GoalsFor(uint32_t shard, Lsn lsn) {
  std::vector<SyncGoal> goals;
  if (Limit(kDurable, shard, lsn) == lsn) return goals;
  const MutexLock lock(&mutex_);
  for (uint32_t i = 0; i < logs_.size(); ++i) {
    const std::deque<Span>& spans = queues_[kDurable].spans[i];
    if (!spans.empty()) goals.push_back({i, logs_[i].writer, spans.back().last + 1, logs_[i].writer->life()});
  }
  // Later units must not be merged into what these syncs are to release. The limit is exceeded only until they end.
  if (Queue& queue = queues_[kDurable]; queue.back - queue.front >= kMaxUnits) ++queue.back;
  return goals;
}

void UnitWatermark::AskSync(uint32_t shard, Lsn lsn) {
  for (const SyncGoal& goal : GoalsFor(shard, lsn)) goal.writer->AskSync(goal.lsn);
}

absl::Status UnitWatermark::Sync(uint32_t shard, Lsn lsn, const std::map<uint32_t, Lsn>& saved) {
  AskSync(shard, lsn);
  absl::Status status;
  for (const SyncGoal& goal : GoalsFor(shard, lsn)) {
    const auto end = saved.find(goal.shard);
    if (end == saved.end() || end->second < goal.lsn) status.Update(goal.writer->WaitDurable(goal.lsn, goal.life));
  }
  return status;
}

}  // namespace skein::storage
