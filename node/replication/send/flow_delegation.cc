#include "node/replication/send/flow_delegation.h"

#include <fcntl.h>

#include <bit>
#include <deque>
#include <limits>
#include <string>

#include "glog/logging.h"
#include "node/replication/loop_replication.h"
#include "node/replication/send/flow_sender.h"
#include "node/runtime/loops.h"

namespace skein::node {

struct FlowDelegation::Accepted {
  // The descriptor is a duplicate, because the home loop may close its own at any time.
  struct Input {
    explicit Input(int fd) : duplicate(fcntl(fd, F_DUPFD_CLOEXEC, 0), nullptr) {}
    FlowChannel duplicate;
    FlowWatch watch;
  };

  std::shared_ptr<Delegation> delegation;
  std::deque<Input> inputs;  // by sender
};

FlowDelegation::FlowDelegation(LoopReplication* flows, EventLoop* loop)
    : flows_(flows), loop_(loop), accepted_(loop->loops().count()) {}
FlowDelegation::~FlowDelegation() = default;

// ---- The home loop

void FlowDelegation::Review(const std::vector<std::unique_ptr<FlowSender>>& senders) {
  const LoopSet writers = writers_.exchange(0, std::memory_order_relaxed);
  const bool has_clients = std::exchange(commands_, loop_->stats().commands) != loop_->stats().commands;
  // A delegate that hangs writes nothing, so it loses the flows too.
  if (has_clients || !std::has_single_bit(writers) || loop_->draining()) return Recall();
  const auto writer = static_cast<uint32_t>(std::countr_zero(writers));
  if (loop_->loops().at(writer).load() >= EventLoop::kSaturatedLoad) return Recall();
  if (given_ != nullptr && given_->delegate == writer && !given_->ended()) return;
  Recall();
  // The delegate stops waking this loop, so it must be able to run all of them.
  std::vector<FlowSender*> open;
  for (const auto& sender : senders) {
    if (sender->closed()) continue;
    if (!sender->may_delegate()) return;
    open.push_back(sender.get());
  }
  if (open.empty()) return;
  given_ = std::make_shared<Delegation>(loop_->index(), writer, std::move(open));
  for (FlowSender* const sender : given_->senders) sender->Delegate(given_);
  loop_->PostLater(writer, [there = &flows_->node().flows_of(writer).delegation(), delegation = given_] {
    there->Accept(delegation);
  });
}

void FlowDelegation::RecallIfShared() {
  if (given_ == nullptr) return;
  const LoopSet others = writers_.load(std::memory_order_relaxed) & ~LoopBit(given_->delegate);
  if (others != 0 || commands_ != loop_->stats().commands) Recall();
}

void FlowDelegation::Recall() {
  if (given_ != nullptr) std::exchange(given_, nullptr)->End();
}

// ---- The delegate

void FlowDelegation::Accept(const std::shared_ptr<Delegation>& delegation) {
  const Delegation::Hold hold(delegation);
  if (delegation->ended()) return;
  auto accepted = std::make_unique<Accepted>();
  accepted->delegation = delegation;
  for (size_t i = 0; i < delegation->senders.size(); ++i) {
    Accepted::Input& input = accepted->inputs.emplace_back(delegation->senders[i]->fd());
    const auto on_ready = [this, home = delegation->home, i](int) {
      loop_->FreshenClock();
      if (!Run(home, i)) loop_->loops().Wake(LoopBit(home));
    };
    if (loop_->stopped() || input.duplicate.fd() < 0 ||
        !input.watch.Open(loop_->uv(), input.duplicate.fd(), on_ready)) {
      delegation->End();
      return loop_->loops().Wake(LoopBit(delegation->home));
    }
    input.watch.Arm(UV_READABLE);
  }
  accepted_[delegation->home] = std::move(accepted);
}

bool FlowDelegation::Run(uint32_t home, std::optional<size_t> readable) {
  if (accepted_[home] == nullptr) return false;
  const Delegation& delegation = *accepted_[home]->delegation;
  const Delegation::Hold hold(accepted_[home]->delegation);
  bool drained = true;
  for (size_t i = 0; i < delegation.senders.size() && !delegation.ended(); ++i)
    drained &= delegation.senders[i]->RunOn(flows_, i == readable);
  if (!delegation.ended()) return drained;
  accepted_[home].reset();
  return false;
}

void FlowDelegation::Send(LoopSet homes) {
  const LoopSet self = LoopBit(loop_->index());
  // With more loops than that, a bit stands for several.
  if (accepted_.size() > std::numeric_limits<LoopSet>::digits) loop_->WakeLater(std::exchange(homes, 0));
  for (; homes != 0; homes &= homes - 1) {
    const auto home = static_cast<uint32_t>(std::countr_zero(homes));
    std::atomic<LoopSet>& writers = flows_->node().flows_of(home).delegation().writers_;
    if ((writers.load(std::memory_order_relaxed) & self) == 0) writers.fetch_or(self, std::memory_order_relaxed);
    if (!Run(home, std::nullopt)) loop_->WakeLater(LoopBit(home));
  }
  loop_->FlushWakes();
}

void FlowDelegation::Poll() {
  for (uint32_t home = 0; home < accepted_.size(); ++home) {
    for (size_t i = 0; accepted_[home] != nullptr && i < accepted_[home]->inputs.size(); ++i) {
      if (!Run(home, i)) loop_->loops().Wake(LoopBit(home));
    }
  }
}

void FlowDelegation::Stop() {
  Recall();
  for (std::unique_ptr<Accepted>& accepted : accepted_) {
    if (accepted == nullptr) continue;
    accepted->delegation->End();
    loop_->loops().Wake(LoopBit(accepted->delegation->home));
    accepted.reset();
  }
}

// ---- The sender

bool FlowSender::may_delegate() const { return online_ && !rerun_ && quorum_.has_value() && !cursor_->detached(); }

bool FlowSender::on_delegate() const { return loop_->index() != host_->home; }

void FlowSender::Delegate(std::shared_ptr<Delegation> delegation) {
  const Delegation::Hold earlier(delegation_);
  CHECK(delegation_ == nullptr || delegation_->ended()) << "a flow has two delegates";
  cursor_->set_before_detach([delegation] { delegation->End(); });
  delegation_ = std::move(delegation);
  Watch();
}

void FlowSender::EndDelegation() {
  if (delegation_ != nullptr) std::exchange(delegation_, nullptr)->End();
}

bool FlowSender::RunOn(LoopReplication* delegate, bool readable) {
  CHECK(may_delegate()) << "a delegation has outlived the sending from memory";
  LoopReplication* const home = std::exchange(loop_, delegate);
  if (readable) {
    blocked_ = false;  // TLS may have had to read first
    Read();
  }
  if (!blocked_ && !Withheld()) Transmit();  // The home loop closes a withheld flow.
  loop_ = home;
  return drained();
}

void FlowSender::CloseAtHome(void (FlowSender::*close)(std::string_view), std::string_view why) {
  delegation_->End();
  loop_->node().Post(host_->home, [id = id_, close, why = std::string(why)](LoopReplication& home) {
    if (FlowSender* const sender = home.FindSender(id)) (sender->*close)(why);
  });
}

}  // namespace skein::node
