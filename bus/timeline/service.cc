#include "bus/timeline/service.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <utility>

#include "bus/timeline/disk_thread.h"

namespace skein::bus::timeline {
namespace {

constexpr size_t kMaxQueued = 512;
constexpr size_t kMaxReceivedBytes = 64 << 10;
constexpr int64_t kLongestWaitMs = 60'000;
// Limits the rate of messages and snapshots, however fast events come.
constexpr std::chrono::milliseconds kTurnPause(20);

uint64_t RandomSeed() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>()(device);
}

}  // namespace

absl::Status Service::Start(std::string path, Send send) {
  if (absl::Status status = disk_thread_.Reserve("timeline-disk"); !status.ok()) return status;
  return thread_.Start("timeline", [this, path = std::move(path), send = std::move(send)] { Run(path, send); });
}

void Service::OnTopology(TopologyPtr topology) {
  {
    const storage::MutexLock lock(&mutex_);
    if (!first_.has_value()) first_ = topology;
  }
  Post(kNode, [topology = std::move(topology)](Timeline& timeline, Now now) { timeline.OnTopology(topology, now); });
}

void Service::OnFact(Fact fact) {
  Post(kNode, [fact = std::move(fact)](Timeline& timeline, Now now) { timeline.OnFact(fact, now); });
}

void Service::OnMessage(std::string from, std::string message) {
  if (message.size() > kMaxReceivedBytes) return;
  Post(kPeers, [from = std::move(from), message = std::move(message)](Timeline& timeline, Now now) {
    timeline.OnMessage(from, message, now);
  });
}

void Service::Record(ClientChange change) {
  Post(kClients, [change = std::move(change)](Timeline& timeline, Now now) { timeline.OnChange(change, now); });
}

void Service::Record(Migration migration) {
  Post(kClients,
       [migration = std::move(migration)](Timeline& timeline, Now now) { timeline.OnMigration(migration, now); });
}

void Service::RecordLoss(std::string predicate) {
  Post(kNode, [predicate = std::move(predicate)](Timeline& timeline, Now now) { timeline.OnLoss(predicate, now); });
}

void Service::RecordClients(std::string predicate, bool warning) {
  Post(kNode, [predicate = std::move(predicate), warning](Timeline& timeline, Now now) {
    timeline.OnClients(predicate, warning, now);
  });
}

void Service::RecordBackup() {
  Post(kNode, [](Timeline& timeline, Now now) { timeline.OnBackup(now); });
}

std::shared_ptr<const Entries> Service::entries() const {
  const storage::MutexLock lock(&mutex_);
  return entries_;
}

void Service::Stop() {
  {
    const storage::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  wake_.Signal();
  thread_.Join();
}

void Service::Post(Source source, Work work) {
  {
    const storage::MutexLock lock(&mutex_);
    if (stopping_ || queued_[source] == kMaxQueued) return;
    ++queued_[source];
    tasks_.push_back({std::move(work), clock_()});
  }
  wake_.Signal();
}

TopologyPtr Service::AwaitFirstTopology() {
  const storage::MutexLock lock(&mutex_);
  while (!stopping_ && !first_.has_value()) wake_.Wait(&mutex_);
  return first_.has_value() ? std::exchange(*first_, nullptr) : nullptr;
}

bool Service::Take(int64_t due_ms, std::vector<Task>* tasks) {
  const std::chrono::milliseconds wait(std::clamp<int64_t>(due_ms - clock_().mono_ms, 0, kLongestWaitMs));
  const storage::MutexLock lock(&mutex_);
  if (!stopping_ && tasks_.empty()) wake_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + wait);
  tasks->swap(tasks_);
  queued_ = {};
  return !stopping_;
}

void Service::Run(const std::string& path, const Send& send) {
  const Now started = clock_();
  TopologyPtr first = AwaitFirstTopology();
  if (first == nullptr) return;
  Timeline timeline(std::move(first), send, RandomSeed(), started);
  bool loaded = false;  // until then, saving would overwrite the history
  DiskThread disk(path, std::move(disk_thread_), [this, &loaded](proto::TimelineFile file) {
    Post(kDisk, [&loaded, file = std::move(file)](Timeline& target, Now) {
      target.OnLoaded(file);
      loaded = true;
    });
  });
  uint64_t shown = 0, saved = 0;
  int64_t due_ms = 0;
  for (bool running = true; running;) {
    std::vector<Task> tasks;
    running = Take(due_ms, &tasks);
    for (const Task& task : tasks) task.work(timeline, task.posted);
    if (!running) timeline.OnShutdown(clock_());
    due_ms = timeline.Tick(clock_());
    const uint64_t digest = timeline.entries().digest();
    const bool changed = std::exchange(shown, digest) != digest;
    if (changed) {
      auto snapshot = std::make_shared<const Entries>(timeline.entries().List());
      const storage::MutexLock lock(&mutex_);
      entries_.swap(snapshot);  // the old one is freed outside the lock
    }
    if (loaded && std::exchange(saved, digest) != digest) disk.Save(timeline.cluster_id(), entries());
    if (changed && running) std::this_thread::sleep_for(kTurnPause);
  }
}

}  // namespace skein::bus::timeline
