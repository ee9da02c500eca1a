#include "node/replication/receive/message_intake.h"

#include <utility>

#include "node/replication/loop_replication.h"
#include "node/replication/wire/flow_frame.h"
#include "node/util/numbers.h"
#include "storage/base/address_space.h"
#include "storage/log/record.h"

namespace skein::node {

bool MessageIntake::Take(std::string_view bytes) {
  // A node that has just joined may still be taken for a standalone replica.
  if (context_.loop->config().cluster_enabled) return true;
  const size_t size = partial_.size() + bytes.size();
  if (size > kMaxRelayedBytes + kMaxFramePayload) return false;
  // Every flow begins with a short frame of this type, which must not fail when memory is scarce.
  const bool grows = !partial_.empty() && size > partial_.capacity();
  if (grows && !storage::CheckAllocation(2 * size).ok()) return false;
  partial_ += bytes;
  std::string_view rest = partial_;
  for (std::vector<std::string_view> command; storage::TakeResp(&rest, &command);) {
    if (!Run(command)) return false;
  }
  if (rest.size() != partial_.size()) std::string(rest).swap(partial_);
  return true;
}

bool MessageIntake::Run(const std::vector<std::string_view>& command) {
  if (int64_t number = 0; command.size() == 2 && command[0] == kNextMessage && ParseInt64(command[1], &number)) {
    SkipTo(static_cast<uint64_t>(number));
    return true;
  }
  const bool sharded = command[0] == "SPUBLISH";
  if (command.size() != 3 || (!sharded && command[0] != "PUBLISH")) return false;
  ++next_;
  context_.loop->locks()->outbox().Publish(sharded ? ListedMessage::Kind::kShardChannel : ListedMessage::Kind::kChannel,
                                           command[1], command[2], /*for_peers=*/false, /*for_replicas=*/true);
  return true;
}

void MessageIntake::SkipTo(uint64_t number) {
  const std::string before = std::exchange(run_id_, context_.link->run_id);
  const uint64_t expected = before == run_id_ ? next_ : 0;
  next_ = number;
  if (before.empty() || number == expected) return;
  MessageOutbox& outbox = context_.loop->locks()->outbox();
  outbox.Commit();
  EventLoop::Current()->WakeLater(outbox.broker().NoteLossUpstream(context_.loop->now_mono_ms()));
}

}  // namespace skein::node
