// The simulator's counterpart of node::FlowReceiver: it carries out the effects of a FlowMachine on the model, in which
// each record takes one byte.
#ifndef SKEIN_TESTS_SIM_PLANE_RECEIVER_H_
#define SKEIN_TESTS_SIM_PLANE_RECEIVER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/replication/receive/flow_machine.h"
#include "tests/sim/quorum_plane.h"

namespace skein::sim {

class QuorumPlane::Receiver final : private flow::View {
 public:
  Receiver(QuorumPlane* plane, int n, int shard, std::optional<role::Source> source);

  void Handle(const flow::Event& event);
  // One turn of the node's loop.
  void Step();
  const flow::FlowMachine& machine() const { return machine_; }
  bool fetches() const { return machine_.link().fetches(); }

 private:
  // What the replica has of one connection.
  struct Buffers {
    std::vector<Record> input;  // ends at `input_end`
    size_t input_end = 0;
    uint64_t probe = 0;        // follows the input
    uint64_t lease_probe = 0;  // the last probe that has asked for a promise
    std::vector<Record> held;
    std::optional<Frame> output;
    bool spools = false;
    enum class Snapshot : uint8_t { kNone, kArriving, kStaged, kInstalled } stage = Snapshot::kNone;
    std::vector<Record> snapshot;
    size_t buffered = 0;  // see node::FullSync::NoteBuffered
  };

  flow::Settings settings() const override { return {.timeout_ms = 60000, .appendonly = true, .sharded = true}; }
  uint32_t shard_count() const override { return kStorageShards; }
  std::optional<flow::Lsn> log_end() const override { return pretends() ? machine_.end() : log_.end(); }
  flow::Lsn data_end() const override { return log_.end(); }
  bool loading() const override { return false; }
  bool switching_aof() const override { return false; }
  bool replacing_data() const override { return false; }
  bool units_complete() const override { return Complete(node_); }
  node::AckPayload Position() const override;
  bool sending() const override { return buffers_.output.has_value(); }
  flow::Spool spool() const override;
  size_t partial_bytes() const override { return 0; }
  bool snapshot_full() const override { return false; }
  bool snapshot_ended() const override { return buffers_.stage == Buffers::Snapshot::kInstalled; }
  bool snapshots_arrived() const override;
  std::optional<flow::Lsn> awaited_record() const override;
  int64_t sync_began_ms() const override { return 0; }

  void Do(const flow::ConnectionEffect& effect);
  void Do(const flow::RecordEffect& effect);
  void Do(const flow::CutEffect& effect);
  void Do(const flow::SnapshotEffect& effect);
  void Do(const flow::Report& report);

  // By the plant kAnswersOldPrimary, it confirms records without storing them.
  bool pretends() const { return !node_.has_primary && !fetches(); }
  bool staged() const { return buffers_.stage == Buffers::Snapshot::kStaged; }
  // The receiver of the other storage shard, or null.
  Receiver* sibling() const { return node_.receivers[1 - shard_].get(); }
  int64_t Within(int64_t ms) { return world_.now() + static_cast<int64_t>(world_.random().Below(ms)); }
  void Handshake();
  // Moves what has crossed the network into the buffers.
  void Receive(bool pinged);
  void Process();
  void Flush();
  void Take(size_t count);
  // These two model storage::UnitAssembler and node::FullSync. The first returns whether it has applied a record.
  bool ApplyNextHeld();
  void InstallSnapshots();
  void Truncate(size_t end);
  void CloseOutgoingFlows();

  QuorumPlane& plane_;
  World& world_;
  const int n_, shard_;
  Node& node_;
  Log& log_;
  Flow& wire_;
  flow::FlowMachine machine_;
  Buffers buffers_;
  std::multimap<int64_t, flow::Event> events_;  // by the time at which they reach the machine
  int64_t tick_ms_ = 0, answer_ms_ = 0;
  size_t durable_ = 0;  // as the machine was last told
  std::string error_;   // the last one in the trace
};

}  // namespace skein::sim

#endif  // SKEIN_TESTS_SIM_PLANE_RECEIVER_H_
