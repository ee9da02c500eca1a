#include "node/migration/job_board.h"

#include <algorithm>
#include <string>
#include <utility>

#include "bus/state/slots.h"
#include "glog/logging.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

int64_t JobTime() { return ReadClockNanos(CLOCK_REALTIME) / 1'000'000; }

const char* WhyImpossible(const MigrationJob& job, const bus::Topology& topology) {
  if (!topology.me().primary) return "this node is no longer a primary";
  const bus::TopologyNode* const peer = FindMember(topology, job.import ? job.source_id : job.target_id);
  if (peer == nullptr) return "the other node is not a member of the cluster";
  if (!peer->primary) return "the other node is no longer a primary";
  return peer->fail || peer->pfail ? "the other node has failed, or cannot be reached" : nullptr;
}

}  // namespace

const bus::TopologyNode* FindMember(const bus::Topology& topology, std::string_view id) {
  const bus::TopologyNode* const found = topology.Find(id);
  return found == nullptr || found->handshake ? nullptr : found;
}

absl::Status JobBoard::Add(const std::vector<Listing>& listings, size_t keep) {
  const storage::MutexLock lock(&mutex_);
  bus::SlotSet exporting, importing, added;
  size_t running = 0;
  for (const TaskPtr& task : tasks_) {
    if (task->job_.ended()) continue;
    ++running;
    // The engine makes a new job wait for one that is handing over.
    if (task->job_.state != MigrationState::kHandingOver)
      (task->job_.import ? importing : exporting) |= bus::ToSet(task->job_.slots);
  }
  if (running + listings.size() > kMaxRunning) {
    return absl::ResourceExhaustedError("ERR a node runs " + std::to_string(kMaxRunning) +
                                        " migrations at most: wait for some to end");
  }
  for (const Listing& listing : listings) {
    const bus::SlotSet slots = bus::ToSet(listing.job.slots);
    if ((slots & added).any()) return absl::InvalidArgumentError("ERR Slot ranges in migrations overlap");
    added |= slots;
    // A source that dials has given its last job up, though that may not have ended here yet.
    if (listing.job.import && listing.job.state != MigrationState::kQueued) continue;
    const bus::SlotSet both = slots & (listing.job.import ? importing : exporting);
    if (both.any())
      return absl::AlreadyExistsError("ERR I am already migrating slot " + std::to_string(both._Find_first()) + ".");
  }
  size_t ended = tasks_.size() - running;
  std::erase_if(tasks_,
                [&](const TaskPtr& task) { return task->job_.ended() && !task->wants_turn_ && ended-- > keep; });
  for (const auto& [task, job] : listings) {
    task->job_ = job;
    task->job_.created_ms = task->job_.updated_ms = task->job_.heard_ms = JobTime();
    task->wants_turn_ = !job.import;
    tasks_.push_back(task);
    running_.push_back(task);
  }
  return absl::OkStatus();
}

std::vector<MigrationJob> JobBoard::Jobs() const {
  const storage::MutexLock lock(&mutex_);
  std::vector<MigrationJob> jobs;
  for (auto task = tasks_.rbegin(); task != tasks_.rend(); ++task) jobs.push_back((*task)->job_);
  return jobs;
}

MigrationJob JobBoard::JobOf(const Task& task) const {
  const storage::MutexLock lock(&mutex_);
  return task.job_;
}

JobSummary JobBoard::Summary() const {
  const storage::MutexLock lock(&mutex_);
  JobSummary summary = failures_;
  summary.running = static_cast<uint32_t>(running_.size());
  for (const TaskPtr& task : running_) {
    if (summary.waiting.empty()) summary.waiting = task->waiting_;
  }
  return summary;
}

bool JobBoard::Change(Task& task, MigrationState state, std::string_view message) {
  MigrationJob& job = task.job_;
  if (job.ended()) return false;
  job.state = state;
  job.message = message;
  job.updated_ms = JobTime();
  if (job.started_ms == 0) job.started_ms = job.updated_ms;
  if (job.ended()) std::erase_if(running_, [&task](const TaskPtr& one) { return one.get() == &task; });
  if (!job.import && state == MigrationState::kSuccess) failures_.failed_in_a_row = 0;
  if (!job.import && state == MigrationState::kFailed) {
    ++failures_.failed;
    ++failures_.failed_in_a_row;
    failures_.last_error = job.message;
    failures_.last_target_id = job.target_id;
  }
  LOG_IF(INFO, job.ended()) << "migration " << job.name << " of " << bus::CountSlots(job.slots) << " slots "
                            << (job.import ? "from " + job.source_id : "to " + job.target_id) << " has ended after "
                            << job.updated_ms - job.started_ms << " ms: " << (message.empty() ? "success" : message);
  if (job.ended()) ended_(job);
  return true;
}

bool JobBoard::Stop(Task& task, MigrationState state, std::string_view message) {
  if (task.job_.state >= MigrationState::kHandingOver) return false;
  task.Interrupt();
  return Change(task, state, message);
}

bool JobBoard::Cancel(std::string_view name) {
  const storage::MutexLock lock(&mutex_);
  for (const TaskPtr& task : tasks_) {
    if (task->job_.name == name && Stop(*task, MigrationState::kCancelled, "cancelled on request")) return true;
  }
  return false;
}

void JobBoard::Fail(Task& task, std::string_view why) {
  const storage::MutexLock lock(&mutex_);
  if (task.job_.name.empty()) return task.Interrupt();
  Stop(task, MigrationState::kFailed, why);
}

bool JobBoard::SetState(Task& task, MigrationState state, std::string_view message) {
  const storage::MutexLock lock(&mutex_);
  return Change(task, state, message);
}

void JobBoard::Count(Task& task, uint64_t bytes) {
  const storage::MutexLock lock(&mutex_);
  task.job_.bytes += bytes;
  task.job_.heard_ms = JobTime();
}

void JobBoard::SetUnsent(Task& task, uint64_t bytes) {
  const storage::MutexLock lock(&mutex_);
  task.job_.unsent_bytes = bytes;
}

void JobBoard::SetPause(Task& task, int64_t ms) {
  const storage::MutexLock lock(&mutex_);
  task.job_.write_pause_ms = ms;
}

void JobBoard::SetWaiting(Task& task, std::string_view why) {
  const storage::MutexLock lock(&mutex_);
  task.waiting_ = why;
}

uint64_t JobBoard::Reserve(Task& task, uint64_t bytes) {
  const storage::MutexLock lock(&mutex_);
  task.reserved_ = bytes;
  uint64_t others = 0;
  for (const TaskPtr& other : running_) others += other.get() == &task ? 0 : other->reserved_;
  return others;
}

bool JobBoard::HasTurn(const Task& task) const {
  const storage::MutexLock lock(&mutex_);
  const auto first = std::ranges::find_if(tasks_, [](const TaskPtr& one) { return one->wants_turn_; });
  return first != tasks_.end() && first->get() == &task;
}

void JobBoard::EndTurn(Task& task) {
  const storage::MutexLock lock(&mutex_);
  task.wants_turn_ = false;
}

void JobBoard::OnTopology(bus::TopologyPtr topology) {
  const storage::MutexLock lock(&mutex_);
  topology_ = std::move(topology);
  for (const TaskPtr& task : tasks_) {
    if (task->job_.ended()) continue;
    if (const char* why = WhyImpossible(task->job_, *topology_)) Stop(*task, MigrationState::kFailed, why);
  }
}

bus::TopologyPtr JobBoard::topology() const {
  const storage::MutexLock lock(&mutex_);
  return topology_;
}

}  // namespace skein::node
