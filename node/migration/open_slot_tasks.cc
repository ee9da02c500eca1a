#include "node/migration/open_slot_tasks.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "glog/logging.h"
#include "node/migration/step.h"
#include "node/migration/transaction_check.h"
#include "node/util/clock.h"
#include "storage/base/kill_point.h"
#include "storage/base/resp_array.h"
#include "storage/log/record.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/encoder.h"
#include "storage/shard/restore_effects.h"
#include "storage/shard/snapshot_chunk.h"

namespace skein::node {
namespace {

using MovePhase = bus::SlotMove::Phase;
using FlowKind = SlotFlowRequest::Kind;
using FlowFrame = SlotFlow::Frame;
using FrameWords = std::vector<std::string_view>;

// The first timeout of each step in settling a slot. It doubles whenever it was too short.
constexpr int64_t kFirstSettleMs = 1000;
// For so long commands wait for a slot to be settled, as they do in a cutover.
constexpr int64_t kHoldUnsettledMs = 2000;
// How long CLUSTER SETSLOT waits for a step of the other primary, or for its own old keys to be saved.
constexpr int64_t kSetSlotStepMs = 15'000;
constexpr int64_t kAwaitPairingMs = 5000, kAwaitTransactionsMs = 5000;
constexpr size_t kKeysPerFrame = 128;

absl::Status MigrationChanged() { return absl::AbortedError("the migration of the slot has changed"); }
absl::Status MalformedKeys() { return absl::DataLossError("malformed list of keys"); }

uint32_t ShardOfSlot(const MigrationWorker& worker, uint16_t slot) { return slot % worker.shards(); }

bool ParseDatabase(std::string_view word, const storage::Shard& shard, uint32_t* db) {
  return absl::SimpleAtoi(std::string(word), db) && *db < shard.databases();
}

// Goes through the slot's keys in all databases, a few at a time. `collect` runs on the loop, and then `send` on this
// thread. A key may appear twice.
using CollectKeys = std::function<absl::Status(ShardHost&, uint32_t db, const std::vector<const storage::Entry*>&)>;
absl::Status ScanSlot(MigrationWorker& worker, uint16_t slot, const CollectKeys& collect,
                      const std::function<absl::Status()>& send) {
  uint32_t db = 0;
  uint64_t cursor = 0;
  bool done = false;
  const MigrationWorker::ShardStep some = [&](const MigrationParts&, ShardHost& host) {
    const storage::Shard& shard = *host.shard();
    while (cursor == 0 && db < shard.databases() && shard.KeyCountInSlot(db, slot) == 0) ++db;
    std::vector<const storage::Entry*> entries;
    done = db >= shard.databases();
    if (done) return collect(host, 0, entries);
    cursor = shard.Scan(db, cursor, kKeysPerFrame, slot, [&](const storage::Entry& e) { entries.push_back(&e); });
    return collect(host, cursor == 0 ? db++ : db, entries);
  };
  while (true) {
    SKEIN_STEP(worker.OnShard(ShardOfSlot(worker, slot), some));
    if (done) return absl::OkStatus();
    SKEIN_STEP(send());
    worker.Rest();
  }
}

// Calls `apply` with the words of each keys frame, until the end frame.
absl::Status ReceiveKeys(SlotFlow& flow, const std::function<absl::Status(const FrameWords&)>& apply) {
  while (true) {
    FlowFrame type{};
    std::string payload;
    SKEIN_STEP(flow.Receive(&type, &payload));
    if (type == FlowFrame::kEnd) return absl::OkStatus();
    if (type != FlowFrame::kKeys) return MalformedKeys();
    for (std::string_view rest = payload; !rest.empty();) {
      FrameWords words;
      if (!storage::TakeResp(&rest, &words)) return MalformedKeys();
      SKEIN_STEP(apply(words));
    }
  }
}

absl::Status DialAbout(MigrationWorker& worker, SlotFlow& flow, FlowKind kind, const bus::SlotMove& move) {
  return flow.Dial(
      {kind, move.transfer_id, worker.board().topology()->me().id(), move.peer_id, {{move.slot, move.slot}}});
}

// ---- Reconciliation. Writes to the slot are held, so a key that the source has is not changed anywhere.

absl::Status Reconcile(MigrationWorker& worker, const bus::SlotMove& move) {
  if (move.fence == 0) return absl::UnavailableError("the target has not accepted this primary yet");
  // A successor of this primary must have every key that the target is told to delete.
  SKEIN_STEP(SyncSlotOnCopies(worker, move.slot));
  SlotFlow flow(&worker);
  SKEIN_STEP(DialAbout(worker, flow, FlowKind::kReconcile, move));
  const MigrateAttempt attempt = MigrateAttempt::Next(move.fence);
  const std::string fence = std::to_string(attempt.fence), number = std::to_string(attempt.number);
  std::string frame;
  const CollectKeys list = [&](ShardHost& host, uint32_t db, const std::vector<const storage::Entry*>& entries) {
    if (host.state().holds.FindOpen(move.slot, move.session) == nullptr) return MigrationChanged();
    const std::string database = std::to_string(db);
    FrameWords words{fence, number, database};
    for (const storage::Entry* const entry : entries) words.push_back(entry->key());
    frame.clear();
    storage::AppendResp(words, &frame);
    return absl::OkStatus();
  };
  SKEIN_STEP(ScanSlot(worker, move.slot, list, [&] { return flow.Ask(FlowFrame::kKeys, frame); }));
  // This last frame lists no keys. Even an empty slot must outdate the earlier attempts.
  SKEIN_STEP(flow.Ask(FlowFrame::kKeys, frame));
  storage::KillPoint("migrate.sweeping");
  return flow.Ask(FlowFrame::kEnd);
}

absl::Status DeleteCopies(MigrationWorker& worker, SlotFlow& flow, uint16_t slot, AttemptFence& fence) {
  constexpr size_t kFirstKey = 3;
  SKEIN_STEP(ReceiveKeys(flow, [&](const FrameWords& words) {
    SKEIN_STEP(worker.Write(ShardOfSlot(worker, slot), [&](const MigrationParts&, ShardHost& host) {
      const std::optional<MigrateAttempt> attempt =
          words.size() < kFirstKey ? std::nullopt : MigrateAttempt::Parse(words[0], words[1]);
      if (!attempt.has_value()) return MalformedKeys();
      SKEIN_STEP(fence.Admit(*worker.node().topology(), slot, attempt));
      uint32_t db = 0;
      // A database that this node lacks has no copies.
      if (!ParseDatabase(words[2], *host.shard(), &db)) return absl::OkStatus();
      for (size_t i = kFirstKey; i < words.size(); ++i) {
        const storage::Key key(words[i]);
        if (key.slot == slot) host.shard()->Delete(db, key, "del", /*lazy=*/true);
      }
      return absl::OkStatus();
    }));
    return flow.Send(FlowFrame::kOk);
  }));
  SKEIN_STEP(SyncSlotOnCopies(worker, slot));
  return flow.Send(FlowFrame::kOk);
}

// ---- Recall. Neither shard serves the slot, and where both have a key, the source's is the valid one.

absl::Status SendKeysBack(MigrationWorker& worker, SlotFlow& flow, const SlotFlowRequest& request) {
  const uint16_t slot = request.slots.front().first;
  const auto is_closed = [&](ShardHost& host) {
    const bus::SlotMove* const import = FindMove(host.state().gate.routing->topology()->importing, slot);
    return import != nullptr && import->transfer_id == request.name && import->phase == MovePhase::kRecalled;
  };
  SKEIN_STEP(worker.Retry([&] {
    return worker.OnShard(ShardOfSlot(worker, slot), [&](const MigrationParts&, ShardHost& host) {
      return is_closed(host) ? absl::OkStatus() : absl::UnavailableError("the target has not closed the slot");
    });
  }));
  // A primary that has been replaced may have writes that its shard has discarded.
  SKEIN_STEP(SyncSlotOnCopies(worker, slot));
  std::unique_ptr<storage::PackedChunk> values;
  const CollectKeys pack = [&](ShardHost& host, uint32_t db, const std::vector<const storage::Entry*>& entries) {
    if (!is_closed(host)) return MigrationChanged();
    size_t bytes = 0;
    for (const storage::Entry* const entry : entries) bytes += storage::EntryOps::PackedSize(entry);
    values = std::make_unique<storage::PackedChunk>(bytes);
    for (const storage::Entry* const entry : entries) CHECK(values->Add(db, entry));
    return absl::OkStatus();
  };
  SKEIN_STEP(ScanSlot(worker, slot, pack, [&] {
    absl::Status sent;
    values->ForEach([&](const storage::RdbItem& item) {
      if (!sent.ok()) return;
      std::string frame;
      storage::AppendResp(FrameWords{std::to_string(item.db), item.key, std::to_string(item.expire_at),
                                     storage::EncodeDumpPayload(item)},
                          &frame);
      sent = flow.Send(FlowFrame::kKeys, frame);
    });
    return sent;
  }));
  return flow.Send(FlowFrame::kEnd);
}

absl::Status RestoreRecalledKey(storage::Shard& shard, uint16_t slot, const FrameWords& words) {
  uint32_t db = 0;
  storage::UnixMillis expire_at = 0;
  if (words.size() != 4 || !absl::SimpleAtoi(std::string(words[2]), &expire_at)) return MalformedKeys();
  if (!ParseDatabase(words[0], shard, &db)) {
    return absl::FailedPreconditionError("the target has keys in a database that this node lacks (cluster-databases)");
  }
  const storage::Key key(words[1]);
  if (key.slot != slot) return MalformedKeys();
  const bool expired = expire_at != storage::kNoExpiry && expire_at <= shard.now();
  if (expired || shard.Find(db, key, storage::Shard::Touch::kNo) != nullptr) return absl::OkStatus();
  storage::PayloadStorage decoded;
  const absl::StatusOr<storage::RdbItem> item = storage::DecodeDumpPayload(words[3], &decoded);
  SKEIN_STEP(item.status());
  if (item->entry == nullptr) {
    storage::RestoreString(shard.context(), db, key, item->string, expire_at, /*decoded=*/false, words[3]);
  } else {
    storage::RestoreValue(shard.context(), db, key, decoded.entry.release(), expire_at, "restore", words[3]);
  }
  return absl::OkStatus();
}

absl::Status Recall(MigrationWorker& worker, const bus::SlotMove& move) {
  SlotFlow flow(&worker);
  SKEIN_STEP(DialAbout(worker, flow, FlowKind::kRecall, move));
  SKEIN_STEP(ReceiveKeys(flow, [&](const FrameWords& words) {
    return worker.Write(ShardOfSlot(worker, move.slot), [&](const MigrationParts&, ShardHost& host) {
      if (host.state().holds.FindOpen(move.slot, move.session) == nullptr) return MigrationChanged();
      return RestoreRecalledKey(*host.shard(), move.slot, words);
    });
  }));
  SKEIN_STEP(SyncSlotOnCopies(worker, move.slot));
  storage::KillPoint("migrate.has-all");
  const bus::OperatorReply reply = worker.Submit(bus::SetSlotCommand{
      .slot = move.slot, .kind = bus::SetSlotKind::kStable, .id = "", .keys_in_slot = 0, .session = move.session});
  return reply.kind == bus::OperatorReply::Kind::kError ? absl::AbortedError(reply.text) : absl::OkStatus();
}

// ---- Handover. No key is created at the source of an open slot, so an empty one stays empty.

bus::OperatorReply ReplyFor(const absl::Status& failure) {
  return {bus::OperatorReply::Kind::kError, "TRYAGAIN " + std::string(failure.message()), 0};
}

// Fills in the command, and checks the transactions. An open slot that has neither keys nor locks admits no further
// part, so the decisions are examined last.
absl::Status SurveyHandOver(MigrationWorker& worker, bus::SetSlotCommand* command) {
  const uint16_t slot = command->slot;
  const storage::SlotSet slots = storage::SlotSet().set(slot);
  bool last = false;
  SKEIN_STEP(worker.OnShard(ShardOfSlot(worker, slot), [&](const MigrationParts& parts, ShardHost& host) {
    const bus::Topology& topology = *parts.home->topology();
    const bus::SlotMove* const move = FindMove(topology.migrating, slot);
    command->keys_in_slot = host.shard()->KeyCountInSlot(slot);
    command->session = move != nullptr ? move->session : 0;
    if (command->keys_in_slot != 0 || command->session == 0) return absl::OkStatus();
    last = topology.migrating.size() >= topology.me().slot_count;
    return CheckTransactionsAllowHandOver(host.shard()->transactions(), slots, /*with_keys=*/false, /*last=*/false);
  }));
  for (uint32_t shard = 0; last && shard < worker.shards(); ++shard) {
    SKEIN_STEP(worker.OnShard(shard, [&](const MigrationParts&, ShardHost& host) {
      return CheckTransactionsAllowHandOver(host.shard()->transactions(), slots, /*with_keys=*/false, last);
    }));
  }
  return absl::OkStatus();
}

bus::OperatorReply GiveSlot(MigrationWorker& worker, bus::SetSlotCommand command) {
  // The target's IMPORTING may be known here only a moment after it has replied. The bus refuses a slot that stays so.
  const auto paired = [&] {
    const bus::TopologyPtr topology = worker.board().topology();
    const bus::SlotMove* const move = FindMove(topology->migrating, command.slot);
    return move == nullptr || move->phase != MovePhase::kUnpaired;
  };
  worker.Until(paired, "", kAwaitPairingMs).IgnoreError();
  worker.PinTerm();
  absl::Status status = worker.Retry([&] { return SurveyHandOver(worker, &command); }, kAwaitTransactionsMs);
  if (status.ok() && command.keys_in_slot == 0 && command.session != 0) {
    status = SyncSlotOnCopies(worker, command.slot);
    storage::KillPoint("migrate.frozen");
  }
  return status.ok() ? worker.Submit(command) : ReplyFor(status);
}

absl::Status HandOver(MigrationWorker& worker, SlotFlow& flow, const SlotFlowRequest& request) {
  const uint16_t slot = request.slots.front().first;
  const bus::OperatorReply reply = GiveSlot(worker, {slot, bus::SetSlotKind::kNode, request.from_id, 0});
  if (reply.kind == bus::OperatorReply::Kind::kError) return absl::AbortedError(reply.text);
  storage::KillPoint("migrate.lost");
  return flow.Send(FlowFrame::kOk);
}

}  // namespace

absl::Status SyncSlotOnCopies(MigrationWorker& worker, uint16_t slot) {
  return worker.AwaitLogs(MigrationWorker::Safety::kDurable, MigrationWorker::Replicas::kInSync, std::nullopt,
                          ShardOfSlot(worker, slot));
}

absl::Status ClearSlotForImport(MigrationWorker& worker, uint16_t slot) {
  if (worker.Vacate({{slot, slot}}).ok()) return absl::OkStatus();
  SKEIN_STEP(worker.Retry([&] { return worker.Vacate({{slot, slot}}); }, kSetSlotStepMs));
  return SyncSlotOnCopies(worker, slot);
}

bus::OperatorReply AssignOpenSlot(MigrationWorker& worker, bus::SetSlotCommand command) {
  worker.ExchangeTimeout(kSetSlotStepMs);
  const bus::TopologyPtr topology = worker.node().topology();
  if (command.id != topology->me().id()) return GiveSlot(worker, std::move(command));
  const bus::SlotMove* const import = FindMove(topology->importing, command.slot);
  const bus::TopologyNode* const source = import != nullptr ? FindMember(*topology, import->peer_id) : nullptr;
  if (source != nullptr && topology->owner[command.slot] != bus::kNobody) {
    SlotFlow flow(&worker);
    absl::Status given = DialAbout(worker, flow, FlowKind::kHandOver, *import);
    if (given.ok()) given = flow.Expect(FlowFrame::kOk);
    if (!given.ok() && !worker.node().topology()->Owns(command.slot)) {
      return {bus::OperatorReply::Kind::kError,
              "ERR The source has not confirmed the handover of the slot: " + std::string(given.message()), 0};
    }
  }
  return worker.Submit(command);
}

void SettleOpenSlot(MigrationWorker& worker, uint16_t slot, uint64_t session) {
  const int64_t began_ms = ReadMonoMs(), longest_ms = worker.patience().timeout_ms;
  int64_t timeout_ms = kFirstSettleMs;
  std::string last_error;
  bool reconciled = false, over = false;
  bus::SlotMove move{};
  const MigrationWorker::ShardStep review = [&](const MigrationParts& parts, ShardHost& host) {
    WriteHolds& holds = host.state().holds;
    if (reconciled) holds.SetDoubt(slot, session, false);
    WriteHolds::OpenSlot* const open = holds.FindOpen(slot, session);
    over = open == nullptr || !open->unsettled();
    if (open != nullptr) {
      open->settling = !over;
      open->overdue = !over && ReadMonoMs() - began_ms >= kHoldUnsettledMs;
      move = *FindMove(host.state().gate.routing->topology()->migrating, slot);
    }
    parts.loop->NotifyProgressLater(~LoopSet{0});
    return absl::OkStatus();
  };
  const auto attempt = [&] {
    // A node that is starting obeys its saved topology before it has joined the cluster.
    if (worker.board().topology() == nullptr) return absl::UnavailableError("");
    worker.PinTerm();
    SKEIN_STEP(worker.OnShard(ShardOfSlot(worker, slot), review));
    if (over) return absl::OkStatus();
    worker.ExchangeTimeout(timeout_ms);
    const bool recalls = move.phase == MovePhase::kRecalled;
    const absl::Status status = recalls ? Recall(worker, move) : Reconcile(worker, move);
    reconciled = status.ok() && !recalls;
    if (absl::IsDeadlineExceeded(status)) timeout_ms = std::min(2 * timeout_ms, longest_ms);
    if (!status.ok() && std::exchange(last_error, std::string(status.message())) != last_error) {
      LOG(WARNING) << "commands on slot " << slot << " wait for the target of its migration: " << last_error;
    }
    return absl::UnavailableError("");
  };
  worker.Retry(attempt, MigrationWorker::kForEver).IgnoreError();
}

void ServeOpenSlot(MigrationWorker& worker, SlotFlow& flow, const SlotFlowRequest& request, AttemptFence& fence) {
  worker.PinTerm();
  worker.ExchangeTimeout(kSetSlotStepMs);
  const bus::TopologyPtr topology = worker.node().topology();
  const absl::Status status = !topology->quorum.leading             ? absl::AbortedError("it is not an elected primary")
                              : request.kind == FlowKind::kHandOver ? HandOver(worker, flow, request)
                              : request.kind == FlowKind::kRecall
                                  ? SendKeysBack(worker, flow, request)
                                  : DeleteCopies(worker, flow, request.slots.front().first, fence);
  if (!status.ok()) flow.Abort(std::string(status.message()));
}

}  // namespace skein::node
