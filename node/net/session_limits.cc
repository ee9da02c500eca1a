#include "node/net/session_limits.h"

#include <algorithm>
#include <cstdint>

#include "glog/logging.h"
#include "storage/base/address_space.h"

namespace skein::node {

bool SessionLimits::Check(ClientSession& s, size_t more) { return CheckOutput(s, more) && CheckMemory(s, more); }

bool SessionLimits::CheckOutput(ClientSession& s, size_t more) {
  if (s.is_link()) return true;  // its channels have the limits
  const OutputLimit& limit = OutputLimitOf(s);
  const size_t used = (limit.hard | limit.soft) == 0 ? 0 : s.output_bytes() + s.pushes.size() + more;
  bool over = limit.hard != 0 && used > limit.hard;
  if (limit.soft != 0 && used > limit.soft) {
    const int64_t now = loop_->now_mono_ms();
    if (s.over_soft_limit_since == 0) s.over_soft_limit_since = now;
    over = over || now - s.over_soft_limit_since > int64_t{limit.soft_seconds} * 1000;
  } else {
    s.over_soft_limit_since = 0;
  }
  if (over) Drop(s, Overflow::kOutputLimit);
  return !s.dropped;
}

bool SessionLimits::CheckReply(ClientSession& s, size_t bytes) {
  if (const size_t hard = OutputLimitOf(s).hard; hard != 0 && bytes > hard) Drop(s, Overflow::kOutputLimit);
  return !s.dropped;
}

bool SessionLimits::CheckMemory(ClientSession& s, size_t more) {
  if (s.dropped || s.closing) return false;
  if (!memory_->Update(&s.memory, s.st.no_evict ? 0 : s.buffered_bytes() + more)) Drop(s, Overflow::kClientMemory);
  return !s.dropped;
}

bool SessionLimits::CheckInput(ClientSession& s) {
  constexpr size_t kUnauthenticatedLimit = 1u << 20;
  // A channel cannot stop reading while it waits, as a socket does. Its entry node limits that backlog.
  if (s.st.forwarded && s.park != Park::kNo) return true;
  const size_t used = s.query_buffer_used();
  if (used <= (s.was_authenticated ? loop_->config().client_query_buffer_limit : kUnauthenticatedLimit)) return true;
  LOG(WARNING) << "closing client " << s.st.addr << ": its query buffer has reached " << used << " bytes ("
               << (s.was_authenticated ? "client-query-buffer-limit)" : "the limit before authentication)");
  ++loop_->stats().query_buffer_limit_closes;
  s.Drop();
  return false;
}

void SessionLimits::Drop(ClientSession& s, Overflow why) {
  if (s.dropped || s.closing) return;
  if (why == Overflow::kOutputLimit) {
    LOG(WARNING) << "closing client " << s.st.addr << " (last command: " << s.state().last_command
                 << "): its replies exceed client-output-buffer-limit " << (s.st.listens() ? "pubsub" : "normal");
    ++loop_->stats().output_limit_closes;
  } else {
    LOG(WARNING) << "evicting client " << s.st.addr << " (last command: " << s.state().last_command
                 << "): client buffers are limited to " << memory_->limit()
                 << " bytes. Use smaller requests, add memory or raise maxmemory-clients"
                 << (storage::IsAddressSpaceLow() ? ". The process is also near the limit of its address space" : "");
    ++loop_->stats().evicted_clients;
  }
  s.Drop();
}

void SessionLimits::Forget(ClientSession& s) {
  // The session is destroyed at the end of the turn, and many more may be dropped before then.
  if (s.dropped) s.ReleaseBuffers();
  memory_->Update(&s.memory, 0);
}

bool SessionLimits::Postpones(const ClientSession& s, size_t input) const {
  const size_t output = s.unsent_bytes();
  // The backlog of a subscriber may never drain unless its UNSUBSCRIBE runs.
  if (output <= OutputMark(s) || s.st.listens()) return false;
  // Waiting saves memory only while the commands are smaller than the replies.
  return !s.was_authenticated || input < std::min<size_t>(output, loop_->config().client_query_buffer_limit / 2);
}

size_t SessionLimits::OutputMark(const ClientSession& s) const {
  constexpr size_t kMaxOutputMark = 64u << 20;
  // The rest of a forwarded reply can wait on its owner, where a large string takes no copy.
  if (OutputIsScarce() || !s.was_authenticated || s.reply_open) return kMinOutputMark;
  return std::clamp(memory_->limit() / 8, kMinOutputMark, kMaxOutputMark);
}

bool SessionLimits::OutputIsScarce() const {
  constexpr size_t kPerLoop = 256u << 20;
  return loop_->stats().output_bytes >= kPerLoop || memory_->scarce();
}

}  // namespace skein::node
