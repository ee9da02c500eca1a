#include "tests/sim/key_mover.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace skein::sim {
namespace {

using MovePhase = bus::SlotMove::Phase;

}  // namespace

const bus::SlotMove* FindMove(const std::vector<bus::SlotMove>& moves, int part) {
  const auto found = std::ranges::find(moves, FirstSlot(part), &bus::SlotMove::slot);
  return found == moves.end() ? nullptr : &*found;
}

bool KeyMover::Leads(int n) const {
  return world_.applied(n) != nullptr && world_.Runs(n) && !world_.Holds(n) && !plane_.following(n) &&
         plane_.governs(n) && !plane_.deposed(n);
}

const bus::SlotMove* KeyMover::MoveAt(int n, int part) const {
  return Leads(n) ? FindMove(world_.applied(n)->migrating, part) : nullptr;
}

bool KeyMover::IsCurrent(const Source& source, const bus::SlotMove& move) const {
  return source.session == move.session && source.tenure == TenureOf(source.tenure.node);
}

bool KeyMover::Holds(int n, int part, bool write) const {
  const bus::SlotMove* const move = MoveAt(n, part);
  if (move == nullptr) return false;
  const auto source = sources_.find({n, part});
  if (move->phase == MovePhase::kRecalled || source == sources_.end() || !IsCurrent(source->second, *move)) return true;
  const std::optional<Task>& task = source->second.task;
  return write && (source->second.doubtful || (task.has_value() && task->kind == Kind::kMigrate));
}

void KeyMover::Tend() {
  requests_.remove_if([this](const std::shared_ptr<Request>& request) { return Serve(request.get()); });
  for (int n = 0; n < world_.size(); ++n) {
    for (int part = 0; part < kParts; ++part) {
      if (const bus::SlotMove* const move = MoveAt(n, part)) TendSource(n, part, *move);
    }
  }
}

// ---- The source

bool KeyMover::Start(int n, int part, Kind kind) {
  const bus::SlotMove* const move = MoveAt(n, part);
  const auto source = sources_.find({n, part});
  if (move == nullptr || source == sources_.end() || !IsCurrent(source->second, *move)) return false;
  if (source->second.task.has_value() || move->phase == MovePhase::kUnpaired) return false;
  if (kind == Kind::kMigrate && (Holds(n, part, /*write=*/true) || plane_.Read(n, part) == 0)) return false;
  source->second.task = Task{kind, plane_.Ends(n), world_.now() + world_.node_timeout_ms()};
  return true;
}

void KeyMover::TendSource(int n, int part, const bus::SlotMove& move) {
  const Source fresh{TenureOf(n), move.session, move.inherited};
  Source& source = sources_.try_emplace({n, part}, fresh).first->second;
  if (!IsCurrent(source, move)) source = fresh;
  if (source.task.has_value()) {
    if (Work(n, part, move, &source)) source.task.reset();
  } else if (move.phase == MovePhase::kRecalled) {
    Start(n, part, Kind::kRecall);
  } else if (source.doubtful && move.fence != 0) {
    Start(n, part, Kind::kReconcile);
  }
}

void KeyMover::Send(int n, int part, const bus::SlotMove& move, Task* task) {
  const int target = world_.Find(move.peer_id);
  if (target < 0) return;
  int64_t arrives_ms = world_.Arrival(n, target);
  // Some requests outlast a failover of either shard.
  if (arrives_ms == INT64_MAX || (world_.faults.delay_tail != 0 && world_.random().Below(3) == 0)) {
    arrives_ms = world_.now() + static_cast<int64_t>(world_.random().Below(6 * world_.node_timeout_ms()));
  }
  const uint64_t number = ++sent_[{n, world_.life(n)}];
  task->request = std::make_shared<Request>(
      Request{task->kind, part, target, world_.life(target), move, number, plane_.Read(n, part), arrives_ms});
  requests_.push_back(task->request);
}

bool KeyMover::Work(int n, int part, const bus::SlotMove& move, Source* source) {
  Task& task = *source->task;
  if (task.reply != nullptr) return task.reply->done;
  const bool unsynced = task.kind == Kind::kMigrate && !task.concluded;
  if (!unsynced && !plane_.AllCommitted(n, task.ends)) return false;
  if (task.kind == Kind::kHandOver || (task.kind == Kind::kRecall && task.concluded)) {
    // The slot may have been emptied since the sync began.
    if (task.kind == Kind::kHandOver && plane_.Committed(n, ShardOf(part)) < plane_.Needed(n, part)) return true;
    const bool gives = task.kind == Kind::kHandOver;
    task.reply =
        world_.Command(n, bus::SetSlotCommand{.slot = move.slot,
                                              .kind = gives ? bus::SetSlotKind::kNode : bus::SetSlotKind::kStable,
                                              .id = gives ? move.peer_id : "",
                                              .keys_in_slot = gives && plane_.Read(n, part) != 0 ? 1u : 0u,
                                              .timeout_ms = world_.node_timeout_ms(),
                                              .session = move.session});
    return false;
  }
  if (task.concluded) return true;
  if (task.request == nullptr) Send(n, part, move, &task);
  const bool answered = task.request != nullptr && task.request->answered && !world_.IsCut(task.request->target, n);
  if (!answered && world_.now() < task.deadline_ms) return false;
  if (!answered || (task.kind != Kind::kRecall && move.phase == MovePhase::kRecalled)) {
    source->doubtful |= task.kind == Kind::kMigrate;
    return true;
  }
  if (task.kind == Kind::kReconcile) source->doubtful = false;
  if (task.kind == Kind::kMigrate) plane_.Write(n, part, 0);
  if (task.kind == Kind::kRecall && plane_.Read(n, part) == 0) plane_.Write(n, part, task.request->value);
  task.ends = plane_.Ends(n);
  task.concluded = true;
  return false;
}

// ---- The target

bool KeyMover::Admit(const Request& request, const bus::SlotMove& import) {
  if (request.move.fence == 0 || request.move.fence != import.fence) return false;
  Attempt& latest = latest_[{request.target, request.part}];
  if (latest.life == request.target_life && latest.fence == import.fence && latest.number > request.number)
    return false;
  latest = {request.target_life, import.fence, request.number};
  return true;
}

bool KeyMover::Serve(Request* request) {
  const int n = request->target, part = request->part;
  if (world_.life(n) != request->target_life) return true;
  if (world_.now() < request->arrives_ms || !world_.Runs(n) || world_.Holds(n)) return false;
  if (!Leads(n) || request->executed.value_or(TenureOf(n)) != TenureOf(n)) return true;
  if (request->executed.has_value()) {
    request->answered = plane_.AllCommitted(n, request->ends);
    return request->answered;
  }
  const bus::SlotMove* const import = FindMove(world_.applied(n)->importing, part);
  if (import == nullptr || import->transfer_id != request->move.transfer_id) return true;
  if (request->kind == Kind::kRecall) {
    if (import->phase != MovePhase::kRecalled) return false;
    request->value = plane_.Read(n, part);
  } else if (!Admit(*request, *import)) {
    return true;
  } else if (request->value != 0) {
    plane_.Write(n, part, request->kind == Kind::kMigrate ? request->value : 0);
  }
  world_.Log(absl::StrCat("node ", n, " serves request ", static_cast<int>(request->kind), " for part ", part,
                          " with value ", request->value));
  request->executed = TenureOf(n);
  request->ends = plane_.Ends(n);
  return false;
}

}  // namespace skein::sim
