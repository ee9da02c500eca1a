#include "node/api/reports.h"

namespace skein::node {
namespace {

// Returns null if the system refuses the memory.
std::shared_ptr<const Buffer> EncodeReport(int resp, absl::FunctionRef<void(ReplyWriter&)> write) {
  // Only a writer that has a limit survives a failed allocation. The client's own limits apply to its copy.
  struct AnySize final : ReplyLimit {
    Overflow Check(size_t /*bytes*/) override { return Overflow::kNone; }
  } limit;
  const auto bytes = std::make_shared<Buffer>();
  ReplyWriter writer(bytes.get(), resp, &limit);
  write(writer);
  return writer.overflowed() ? nullptr : bytes;
}

}  // namespace

std::shared_ptr<const Buffer> TopologyReplies::Find(const bus::TopologyPtr& topology, const Key& key) {
  const storage::MutexLock lock(&mutex_);
  const auto found = replies_.find(key);
  return found != replies_.end() && topology_.lock() == topology ? found->second : nullptr;
}

void TopologyReplies::Reply(const bus::TopologyPtr& topology, std::string form,
                            absl::FunctionRef<void(ReplyWriter&)> write, ReplyWriter* reply) {
  const Key key(std::move(form), reply->resp());
  std::shared_ptr<const Buffer> bytes = Find(topology, key);
  if (bytes == nullptr) {
    bytes = EncodeReport(reply->resp(), write);
    if (bytes == nullptr) return write(*reply);
    const storage::MutexLock lock(&mutex_);
    if (topology_.lock() != topology) replies_.clear();
    topology_ = topology;
    replies_[key] = bytes;
  }
  reply->Raw(bytes->view());
}

void ReportThread::Complete(DeferredReply reply, int resp, DeferredReply::Write write) {
  const storage::MutexLock lock(&mutex_);
  if (stopped_) return;
  if (waiting_.size() >= kMaxWaiting)
    return reply.Complete([](ReplyWriter& out) { out.Error("TRYAGAIN too many cluster reports are in progress"); });
  if (!running_) {
    thread_.Join();  // It has found no more work, and does not take the mutex again.
    running_ = thread_.Start("report", [this] { Run(); }).ok();
    if (!running_) return reply.Complete(std::move(write));
  }
  waiting_.push_back({std::move(reply), resp, std::move(write)});
}

std::optional<ReportThread::Job> ReportThread::Next() {
  const storage::MutexLock lock(&mutex_);
  running_ = !waiting_.empty();
  if (!running_) return std::nullopt;
  std::optional<Job> job(std::move(waiting_.front()));
  waiting_.pop_front();
  return job;
}

void ReportThread::Run() {
  while (std::optional<Job> job = Next()) {
    if (const std::shared_ptr<const Buffer> bytes = EncodeReport(job->resp, job->write)) {
      job->reply.Complete([bytes](ReplyWriter& out) { out.Raw(bytes->view()); });
    } else {
      job->reply.Complete(std::move(job->write));
    }
  }
}

void ReportThread::Stop() {
  storage::Thread last;  // It is joined after the mutex has been released.
  const storage::MutexLock lock(&mutex_);
  stopped_ = true;
  waiting_.clear();
  last = std::move(thread_);
}

}  // namespace skein::node
