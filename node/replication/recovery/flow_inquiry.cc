#include "node/replication/recovery/flow_inquiry.h"

#include <utility>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"

namespace skein::node {
namespace {

constexpr int64_t kPauseMs = 200;
// A connection that says nothing for so long is given up for another.
constexpr int64_t kAnswerPatienceMs = 2000;

}  // namespace

FlowInquiry::FlowInquiry(LoopReplication* loop, Upstream peer, uint32_t shard, Report report)
    : loop_(loop), peer_(std::move(peer)), shard_(shard), report_(std::move(report)) {}

void FlowInquiry::Begin() {
  begun_ms_ = loop_->now_mono_ms();
  FlowDial::Callbacks callbacks;
  callbacks.request = [this] { return Request(); };
  callbacks.state = [](FlowState) {};
  callbacks.failed = [this](FlowDial::Reason, const std::string& why) { OnFailed(why); };
  callbacks.answered = [this](FlowDial::Answered answered) { OnAnswered(std::move(answered)); };
  dial_ = std::make_unique<FlowDial>(loop_, peer_, std::move(callbacks));
  dial_->Start();
}

LogsyncRequest FlowInquiry::Request() const {
  LogsyncRequest r = NewRequest(loop_->node(), shard_);
  r.kind = LogsyncRequest::Kind::kAsk;
  return r;
}

void FlowInquiry::OnFailed(const std::string& why) {
  if (why != error_) {
    LOG(INFO) << "shard " << shard_ << ": asking " << peer_.host << ":" << peer_.port << ": " << why;
  }
  error_ = why;
  dial_.reset();
  next_ms_ = loop_->now_mono_ms() + kPauseMs;
  over_ = report_(nullptr);
}

void FlowInquiry::OnAnswered(FlowDial::Answered answered) {
  const LogsyncAnswer& a = answered.answer;
  if (a.kind == LogsyncAnswer::Kind::kShape) {
    const DataShape shape{a.shards, a.databases};
    OnFailed("its data set has " + std::to_string(shape.shards) + " shards and " + std::to_string(shape.databases) +
             " databases");
    return loop_->events().OnOtherShape(peer_, shape);
  }
  if (a.kind != LogsyncAnswer::Kind::kKnows) return OnFailed("unexpected reply to LOGSYNC");
  dial_.reset();
  over_ = report_(&a);
}

void FlowInquiry::Tick() {
  if (over_) return;
  const int64_t now = loop_->now_mono_ms();
  if (dial_ != nullptr && now - begun_ms_ > kAnswerPatienceMs) {
    dial_.reset();
    next_ms_ = now;
  }
  if (dial_ == nullptr && now >= next_ms_) Begin();
}

}  // namespace skein::node
