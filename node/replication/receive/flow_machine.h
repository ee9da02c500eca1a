// The replica's end of a flow, as a state machine without I/O, threads or clocks: events in, effects out.
//
//   kPause --> kDial --CONTINUE, FULL--> kStream
//                    --PARTED----------> kCut --> kDial
//                    --SHAPE-----------> kOtherShape
//                    --no LOGSYNC------> kRedis --> kStopped
//
// A failure leads from any phase to kPause. Before FULL or SHAPE may replace data of doubtful relation, the flow dials
// once more to ask for the primary's history.
#ifndef SKEIN_NODE_REPLICATION_RECEIVE_FLOW_MACHINE_H_
#define SKEIN_NODE_REPLICATION_RECEIVE_FLOW_MACHINE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "node/replication/receive/flow_messages.h"
#include "node/replication/receive/flow_stream.h"

namespace skein::node::flow {

enum class Phase : uint8_t { kPause, kDial, kStream, kCut, kOtherShape, kRedis, kStopped };

class FlowMachine {
 public:
  // With a `source`, it fetches missing records from a node that is not its primary.
  FlowMachine(uint32_t shard, std::optional<role::Source> source) : link_{shard, std::move(source)} {}
  FlowMachine(const FlowMachine&) = delete;
  FlowMachine& operator=(const FlowMachine&) = delete;

  void Handle(const Event& event, Step& step);
  // Call it when the connection is ready for the request. CONTINUE is accepted only if the log stays as it is now.
  Request MakeRequest(const View& view);

  Phase phase() const { return phase_; }
  FlowState state() const { return shown_; }
  const Link& link() const { return link_; }
  // Grows whenever the flow disconnects.
  uint64_t attempt() const { return attempt_; }
  bool takes_frames() const { return stream_ && !stream_->waits(); }
  bool in_snapshot() const { return stream_ && stream_->in_snapshot(); }
  // Whether the log is a prefix of the primary's that reaches end().
  bool Follows(const View& view) const { return stream_ && stream_->Follows(view); }
  Lsn end() const { return stream_ ? stream_->end() : 0; }

 private:
  void On(const StreamEvent& event, Step& step);
  void On(const Then& event, Step& step);
  void On(const Begin& event, Step& step);
  void On(const End& event, Step& step);
  void On(const Tick& event, Step& step);
  void On(const StateChanged& event, Step& step);
  void On(const Failed& event, Step& step);
  void On(const RedisFound& event, Step& step);
  void On(const RedisStopped& event, Step& step);
  void On(const Answered& event, Step& step);
  void On(const Opened& event, Step& step);
  void On(const Rewound& event, Step& step);
  void On(const TailSaved& event, Step& step);
  void On(const CutRefused& event, Step& step);
  void On(const CutEnded& event, Step& step);
  void On(const SnapshotBegun& event, Step& step);
  void On(const ShapePlanned& event, Step& step);
  void On(const ShapeFailed& event, Step& step);

  void TryDial(Step& step);
  void Redial(Step& step);
  void Disconnect(Step& step);
  void Fail(Failure failure, Step& step);
  void Show(FlowState state, Step& step);
  bool HasPrimarysData(const View& view) const;
  bool Silent(const Step& step) const;
  void CheckSilence(Step& step);
  void EndTick(Step& step);

  // Whether an answer that discards data may be acted on. If not, this call has either failed the flow or begun to
  // request the primary's history.
  bool MayReplace(const Answered& answer, Step& step);
  void OnInquiryAnswered(const Answered& answer, Step& step);
  // Asks the discard policy. If that refuses, the flow fails and the result is false.
  bool Vet(Replacement relation, const Answered& answer, Step& step);
  void OnDiverged(Lsn common, Step& step);
  void OnOtherShape(Shape shape, Step& step);
  void AdoptSnapshot(Step& step);
  void CheckInvariants() const;

  Link link_;
  Phase phase_ = Phase::kPause;
  FlowState shown_ = FlowState::kConnect;
  uint64_t attempt_ = 0;
  int64_t pause_ms_ = 0, dial_ms_ = 0;  // the length and the end of the last pause
  int64_t tick_ms_ = 0;                 // when the last tick began
  std::optional<Lsn> offered_end_;      // the end of the log, as sent in this attempt's request
  bool needs_snapshot_ = false;
  std::string vetted_run_id_;   // the primary process that may replace the data
  bool just_inquired_ = false;  // This attempt directly follows an inquiry that has vetted the primary.
  // The primary's storage shard count while the flow only asks for the primary's history; otherwise 0.
  uint32_t inquiry_shards_ = 0;
  TruncationFacts cut_;  // of the last truncation
  std::optional<FlowStream> stream_;
};

}  // namespace skein::node::flow

#endif  // SKEIN_NODE_REPLICATION_RECEIVE_FLOW_MACHINE_H_
