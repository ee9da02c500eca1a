#include "bus/runtime/shared_stats.h"

#include <utility>

#include "proto/bus.pb.h"

namespace skein::bus {

SharedStats::SharedStats() {
  for (uint8_t kind = 1; kind != 0; ++kind) {
    if (!IsKnownKind(kind)) continue;
    kinds_.push_back(kind);
    stats_.messages.push_back({MessageKindName(kind), 0, 0});
  }
  // The first two count the messages inside batches.
  for (const char* name : {"publish", "publishshard", "unknown"}) stats_.messages.push_back({name, 0, 0});
}

void SharedStats::Update(const Links& links, const RelayCounters& publishing, const EngineStats& engine,
                         uint64_t persist_failures) {
  const LinkCounters& counters = links.counters();
  const storage::MutexLock lock(&mutex_);
  for (size_t i = 0; i < kinds_.size(); ++i) {
    stats_.messages[i].sent = counters.sent[kinds_[i]];
    stats_.messages[i].received = counters.received[kinds_[i]];
  }
  for (const size_t sharded : {0, 1}) {
    stats_.messages[kinds_.size() + sharded].sent = publishing.sent[sharded];
    stats_.messages[kinds_.size() + sharded].received = publishing.received[sharded];
  }
  stats_.messages.back().received = counters.unknown_received;
  stats_.bytes_sent = counters.bytes_sent;
  stats_.bytes_received = counters.bytes_received;
  stats_.reads_inline = counters.reads_inline;
  stats_.writes_inline = counters.writes_inline;
  stats_.accepts_inline = counters.accepts_inline;
  stats_.reads_offloaded = counters.reads_offloaded;
  stats_.writes_offloaded = counters.writes_offloaded;
  stats_.accepts_offloaded = counters.accepts_offloaded;
  stats_.io_threads = links.workers();
  stats_.handshakes_waiting = links.turns().waiting();
  stats_.handshakes_abandoned = counters.handshakes_abandoned;
  stats_.links_closing = links.closing();
  stats_.links_refused_by_limit = counters.of(CloseReason::kInboundCeiling) +
                                  counters.of(CloseReason::kUnprovenCeiling) + counters.of(CloseReason::kAddressLimit) +
                                  counters.of(CloseReason::kNoDescriptor);
  stats_.links_closed_over_buffer_limit = counters.of(CloseReason::kOverBufferLimit);
  stats_.closes.clear();
  for (size_t i = 1; i < counters.closed.size(); ++i) {
    auto reason = static_cast<CloseReason>(i);
    if (reason != CloseReason::kEngine && counters.closed[i] > 0) {
      stats_.closes.emplace_back(CloseReasonName(reason), counters.closed[i]);
    }
  }
  for (const auto& [reason, count] : counters.closed_by_engine) stats_.closes.emplace_back(reason, count);
  stats_.inbound = links.inbound();
  stats_.outbound = links.outbound();
  stats_.unproven = links.unproven();
  stats_.persist_failures = persist_failures;
  stats_.publishes_dropped = publishing.dropped;
  stats_.publishes_refused = publishing.refused;
  stats_.epoch_jumps_refused = engine.epoch_jumps_refused;
  stats_.messages_refused = engine.messages_refused;
  stats_.elections_started = engine.elections_started;
  stats_.elections_won = engine.elections_won;
  stats_.votes_given = engine.votes_given;
}

void SharedStats::SampleLinks(const Links& links, int64_t now_ms) {
  if (now_ms < next_sample_ms_) return;
  next_sample_ms_ = now_ms + 1000;
  const auto [up, bytes] = links.UpAndBuffered();
  const storage::MutexLock lock(&mutex_);
  stats_.links_up = up;
  stats_.link_buffer_bytes = bytes;
}

BusStats SharedStats::Get() const {
  const storage::MutexLock lock(&mutex_);
  return stats_;
}

std::string HandshakeStatus(const Links& links) {
  const std::string rejected = links.alarms().Rejected(MonotonicMs());
  if (links.turns().waiting() == 0 && rejected.empty()) return "";
  proto::NodeStatus status;
  proto::NodeStatus::Handshakes* const handshakes = status.mutable_handshakes();
  handshakes->set_rejected(rejected);
  handshakes->set_waiting(links.turns().waiting());
  handshakes->set_abandoned(links.counters().handshakes_abandoned);
  handshakes->set_backlog_ms(links.turns().BacklogMs(MonotonicMs()));
  handshakes->set_io_threads(links.workers());
  return status.SerializeAsString();
}

std::vector<LinkInfo> LinkInfos(const Links& links) {
  std::vector<LinkInfo> infos;
  for (LinkView& view : links.View()) {
    if (!view.up) continue;
    infos.push_back({view.outbound, view.link_class == LinkClass::kPublish, std::move(view.peer_id),
                     view.create_unix_ms, view.waits_for_write ? "rw" : "r", view.send_bytes + view.receive_bytes,
                     view.send_bytes, view.jobs, view.closing});
  }
  return infos;
}

}  // namespace skein::bus
