#include "tests/sim/plane_receiver.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"

namespace skein::sim {

QuorumPlane::Receiver::Receiver(QuorumPlane* plane, int n, int shard, std::optional<role::Source> source)
    : plane_(*plane),
      world_(plane->world_),
      n_(n),
      shard_(shard),
      node_(plane->nodes_[n]),
      log_(node_.logs[shard]),
      wire_(node_.flows[shard]),
      machine_(shard, std::move(source)) {}

void QuorumPlane::Receiver::Handle(const flow::Event& event) {
  flow::Step step(world_.now(), this);
  machine_.Handle(event, step);
  for (const flow::Effect& effect : step.effects) std::visit([this](const auto& e) { Do(e); }, effect);
}

void QuorumPlane::Receiver::Step() {
  constexpr int64_t kFlowTickMs = 100;
  while (!events_.empty() && events_.begin()->first <= world_.now()) Handle(events_.extract(events_.begin()).mapped());
  const bool ticks = world_.now() >= tick_ms_;
  if (ticks) {
    tick_ms_ = world_.now() + kFlowTickMs;
    Handle(flow::Tick{});
  }
  if (machine_.phase() == flow::Phase::kDial && world_.now() >= answer_ms_ && !pretends()) Handshake();
  if (machine_.phase() != flow::Phase::kStream) return;
  Receive(/*pinged=*/ticks);
  if (staged()) InstallSnapshots();
  machine_.takes_frames() ? Process() : Handle(flow::Progress{});
  if (std::exchange(durable_, log_.durable) != log_.durable) Handle(flow::Advanced{});
  Flush();
}

node::AckPayload QuorumPlane::Receiver::Position() const {
  if (!machine_.Follows(*this) || !units_complete()) return {};
  return {machine_.end(),
          plane_.plant_ == QuorumPlant::kConfirmsUnsynced || pretends() ? machine_.end() : log_.durable};
}

void QuorumPlane::Receiver::Do(const flow::Report& report) {
  if (const auto* contact = std::get_if<flow::ShowContact>(&report)) {
    log_.confirmed = contact->ms >= 0;
    node_.heard_ms = std::max(node_.heard_ms, contact->ms);
  } else if (const auto* show = std::get_if<flow::ShowState>(&report)) {
    if (show->state != show->previous) node_.tick_ms = 0;  // see role::Tick
  } else if (const auto* note = std::get_if<flow::Note>(&report)) {
    world_.Log(absl::StrCat(n_, ", flow of ", note->text));
  } else if (const auto* error = std::get_if<flow::ShowError>(&report)) {
    if (std::exchange(error_, error->text) != error->text)
      world_.Log(absl::StrCat(n_, ", flow of shard ", shard_, ": ", error_));
  }
}

// ---- The connection

void QuorumPlane::Receiver::Do(const flow::ConnectionEffect& effect) {
  if (const auto* then = std::get_if<flow::Then>(&effect)) {
    Handle(*then);
  } else if (const auto* send = std::get_if<flow::Send>(&effect)) {
    const bool promise = send->probe == buffers_.lease_probe;
    if (wire_.progress != nullptr) buffers_.output = Frame{0, send->ack ? send->ack->durable : 0, send->probe, promise};
    Flush();
  } else if (const auto* action = std::get_if<flow::Io>(&effect)) {
    // Each turn polls the network and the disk, so the other actions need nothing.
    if (*action == flow::Io::kRead) Receive(/*pinged=*/true);
    if (*action == flow::Io::kRead || *action == flow::Io::kProcess) Process();
    if (*action == flow::Io::kProcess) Handle(flow::Advanced{});
    if (*action == flow::Io::kOpenSpool) buffers_.spools = true;
    if (*action == flow::Io::kResumeLater) events_.emplace(world_.now() + 1, flow::Resume{});
  } else if (std::holds_alternative<flow::Dial>(effect)) {
    answer_ms_ = Within(world_.faults.delay_max);
  } else if (const auto* open = std::get_if<flow::Open>(&effect)) {
    buffers_.input_end = wire_.sent;
    Handle(flow::Opened{open->full_sync});
  } else if (std::holds_alternative<flow::Close>(effect)) {
    plane_.Disconnect(n_, shard_);
    buffers_ = Buffers();
  }
}

void QuorumPlane::Receiver::Handshake() {
  // A node whose disk was wiped cannot be found.
  const int peer = world_.Find(machine_.link().upstream.id);
  if (peer < 0 || !world_.up(peer) || world_.ailments(peer).port_closed)
    return Handle(flow::Failed{"connection refused"});
  if (!plane_.Reaches(n_, peer, shard_)) return;
  flow::Event reply = plane_.Answer(n_, shard_, peer, machine_.MakeRequest(*this));
  const std::string run_id = absl::StrCat(peer, "/", world_.life(peer));
  if (auto* const answer = std::get_if<flow::Answered>(&reply)) {
    answer->run_id = run_id;
    answer->has_keys = log_.end() != 0;
    if (!answer->has_keys) answer->relation = node::Replacement::kUnrelated;  // its origin is unknown
  }
  Handle(reply);
}

flow::Spool QuorumPlane::Receiver::spool() const {
  return !buffers_.spools ? flow::Spool::kNone : wire_.primary < 0 ? flow::Spool::kClosed : flow::Spool::kOpen;
}

void QuorumPlane::Receiver::Receive(bool pinged) {
  const int peer = wire_.primary;
  if (peer < 0 && buffers_.spools) Handle(flow::SpoolFilled{});
  if (peer < 0 || world_.IsCut(peer, n_) || plane_.Stalled(n_, peer, shard_)) return;
  if (!machine_.takes_frames() && !buffers_.spools) return;
  if (pinged && world_.Runs(peer)) Handle(flow::Heard{});
  if (buffers_.stage == Buffers::Snapshot::kArriving) {
    if (world_.now() >= wire_.loaded_ms && !pretends()) Handle(flow::SnapshotEndFrame{buffers_.snapshot.size()});
    return;
  }
  const std::vector<Record>& source = plane_.nodes_[peer].logs[shard_].records;
  for (; !wire_.down.empty() && wire_.down.front().at_ms <= world_.now(); wire_.down.pop_front()) {
    const Frame& frame = wire_.down.front();
    while (buffers_.input_end < frame.lsn) buffers_.input.push_back(source[buffers_.input_end++]);
    buffers_.probe = std::max(buffers_.probe, frame.probe);
    if (!frame.promise || frame.probe <= buffers_.lease_probe) continue;
    buffers_.lease_probe = frame.probe;
    plane_.KeepPromise(n_);
  }
}

void QuorumPlane::Receiver::Process() {
  if (!machine_.takes_frames()) return;
  buffers_.spools = false;
  const size_t count = buffers_.input.size();
  if (count == 0 && buffers_.probe == 0) {
    if (wire_.primary < 0) Handle(flow::Failed{"it has closed the connection"});
    return;
  }
  if (count != 0) Handle(flow::RecordsFrame{buffers_.input_end - count, std::string(count, 'r')});
  buffers_.input.clear();
  if (buffers_.probe != 0 && machine_.takes_frames()) Handle(flow::ProbeFrame{std::exchange(buffers_.probe, 0)});
  Handle(flow::Advanced{});
}

void QuorumPlane::Receiver::Flush() {
  if (!buffers_.output || wire_.primary < 0) return;
  buffers_.output->at_ms = world_.Arrival(n_, wire_.primary);
  if (buffers_.output->at_ms == INT64_MAX) return;
  wire_.up.push_back(*buffers_.output);
  buffers_.output.reset();
}

// ---- Records and transactions

void QuorumPlane::Receiver::Do(const flow::RecordEffect& effect) {
  if (const auto* take = std::get_if<flow::TakeRecords>(&effect)) {
    Take(take->bytes.size());
  } else if (const auto* scan = std::get_if<flow::Scan>(&effect)) {
    Handle(flow::Scanned{scan->last, std::min<flow::Lsn>(buffers_.input_end, scan->last + 1), buffers_.input_end,
                         /*more=*/false});
  } else if (const auto* note = std::get_if<flow::NoteBuffered>(&effect)) {
    buffers_.buffered = note->end;
  } else if (std::get<flow::Records>(effect) == flow::Records::kCheckRoom) {
    Handle(flow::RoomFound{});
  } else if (std::get<flow::Records>(effect) == flow::Records::kPollHeld) {
    while (ApplyNextHeld() || (sibling() != nullptr && sibling()->ApplyNextHeld())) {
    }
    flow::HeldPolled polled{.end = pretends() ? machine_.end() + buffers_.held.size() : log_.end(),
                            .awaited_end = node_.logs[1 - shard_].end()};
    if (pretends()) buffers_.held.clear();
    if (buffers_.held.empty()) polled.done = absl::OkStatus();
    Handle(polled);
  }
}

void QuorumPlane::Receiver::Take(size_t count) {
  if (pretends()) return Handle(flow::Applied{machine_.end() + count});
  if (!buffers_.held.empty() || buffers_.input_end - buffers_.input.size() != log_.end()) {
    return world_.Broken(absl::StrCat(kUnsafe, "node ", n_, " takes records that do not continue its log"));
  }
  const auto begin = buffers_.input.begin(), end = begin + static_cast<ptrdiff_t>(count);
  const auto part = std::ranges::find(begin, end, true, &Record::in_transaction);
  log_.records.insert(log_.records.end(), begin, part);
  buffers_.held.assign(part, end);
  Handle(flow::Applied{log_.end(), /*holds=*/part != end});
}

bool QuorumPlane::Receiver::ApplyNextHeld() {
  if (buffers_.held.empty() || pretends()) return false;
  const Record& next = buffers_.held.front();
  const Receiver* const other = sibling();
  const bool partner_is_next =
      other != nullptr && !other->buffers_.held.empty() && other->buffers_.held.front().id == next.partner_id;
  if (next.in_transaction && !partner_is_next && !node_.logs[1 - shard_].HasPartnerOf(next)) return false;
  log_.records.push_back(next);
  buffers_.held.erase(buffers_.held.begin());
  return true;
}

// ---- Truncation

void QuorumPlane::Receiver::Do(const flow::CutEffect& effect) {
  if (const auto* rewind = std::get_if<flow::Rewind>(&effect)) {
    const bool no_data = std::all_of(log_.records.begin() + static_cast<ptrdiff_t>(rewind->lsn), log_.records.end(),
                                     [](const Record& record) { return record.reign == record.id; });
    if (no_data) Truncate(rewind->lsn);
    Handle(flow::Rewound{no_data});
  } else if (const auto* save = std::get_if<flow::SaveTail>(&effect)) {
    const bool fails = static_cast<int>(world_.random().Below(1000)) < world_.faults.persist_fail;
    const size_t lost = log_.end() - save->lsn;
    events_.emplace(
        Within(world_.faults.persist_max),
        flow::TailSaved{save->attempt, fails ? absl::InternalError("disk error") : absl::OkStatus(), lost, lost});
  } else if (const auto* cut = std::get_if<flow::Cut>(&effect)) {
    if (pretends() || (!fetches() && world_.random().Below(8) == 0)) {
      return Handle(flow::CutRefused{{absl::OutOfRangeError("a rewrite has absorbed the records")}});
    }
    Truncate(cut->lsn);
    ++plane_.truncations_;
    events_.emplace(Within(world_.faults.persist_max), flow::CutEnded{cut->attempt, absl::OkStatus()});
  }
}

void QuorumPlane::Receiver::Truncate(size_t end) {
  log_.records.resize(end);
  log_.durable = log_.syncing = std::min(log_.durable, end);
  CloseOutgoingFlows();
}

void QuorumPlane::Receiver::CloseOutgoingFlows() {
  for (int other = 0; other < std::ssize(plane_.nodes_); ++other) {
    if (plane_.nodes_[other].flows[shard_].primary == n_) plane_.Disconnect(other, shard_);
  }
}

// ---- Snapshots

void QuorumPlane::Receiver::Do(const flow::SnapshotEffect& effect) {
  // All nodes have the same shape, and a snapshot arrives in one piece.
  const auto action = std::get<flow::Snapshot>(effect);
  if (action == flow::Snapshot::kBegin) {
    ++plane_.full_syncs_;
    buffers_.stage = Buffers::Snapshot::kArriving;
    buffers_.snapshot = plane_.nodes_[wire_.primary].logs[shard_].records;
    Handle(flow::SnapshotBegun{});
  } else if (action == flow::Snapshot::kFinish) {
    buffers_.stage = Buffers::Snapshot::kStaged;
  } else if (action == flow::Snapshot::kPoll) {
    Handle(flow::SnapshotPolled{snapshot_ended() ? std::optional(absl::OkStatus()) : std::nullopt});
  } else if (action == flow::Snapshot::kRelease) {
    buffers_.stage = Buffers::Snapshot::kNone;
    wire_.loaded_ms = 0;
  }
}

bool QuorumPlane::Receiver::snapshots_arrived() const {
  const auto ready = [](const Receiver* r) {
    return r->staged() || r->machine_.state() == node::FlowState::kConnected;
  };
  const Receiver* const other = sibling();
  return other != nullptr && (staged() || other->staged()) && ready(this) && ready(other) &&
         machine_.link().run_id == other->machine_.link().run_id;
}

std::optional<flow::Lsn> QuorumPlane::Receiver::awaited_record() const {
  if (!snapshots_arrived() || sibling()->buffers_.snapshot.empty()) return std::nullopt;
  const size_t needed = sibling()->buffers_.snapshot.back().partner_end;
  if (needed <= std::max(buffers_.buffered, staged() ? buffers_.snapshot.size() : log_.end())) return std::nullopt;
  return needed - 1;
}

void QuorumPlane::Receiver::InstallSnapshots() {
  if (pretends() || !snapshots_arrived() || awaited_record() || sibling()->awaited_record()) return;
  for (Receiver* const r : {this, sibling()}) {
    if (!r->staged()) continue;
    r->buffers_.stage = Buffers::Snapshot::kInstalled;
    r->log_.records = std::exchange(r->buffers_.snapshot, {});
    r->log_.durable = r->log_.syncing = r->log_.end();
    r->CloseOutgoingFlows();
  }
}

}  // namespace skein::sim
