#include "tests/sim/quorum_jobs.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::sim {

void QuorumJobs::Start(int source, int target, Parts parts, std::function<void(Step)> on_step) {
  jobs_.push_back({bus::NodeId::Make(&world_.random()).Hex(),
                   {source, world_.life(source)},
                   {target, world_.life(target)},
                   parts,
                   SlotsOf(parts),
                   std::move(on_step)});
  jobs_.back().deadline_ms = world_.now() + 4 * world_.node_timeout_ms();
  world_.Log(absl::StrCat("job ", jobs_.back().id, ": ", parts.to_string(), " from ", source, " to ", target));
}

void QuorumJobs::StartFirstSlot(int source, int target, int part) {
  Start(source, target, Parts().set(part), nullptr);
  jobs_.back().slots = {{FirstSlot(part), FirstSlot(part)}};
}

Parts QuorumJobs::Frozen(int n) const {
  Parts frozen;
  for (const Job& job : jobs_) {
    const bool begun = job.step > kFreeze || (job.step == kFreeze && job.ends.has_value());
    if (begun && job.source.node == n && !job.source.ended && plant_ != QuorumPlant::kNoFreeze) frozen |= job.parts;
  }
  return frozen;
}

Parts QuorumJobs::Given(int n) const {
  Parts given;
  if (world_.applied(n) == nullptr || plant_ == QuorumPlant::kServesGiven) return given;
  for (const bus::SlotTransfer& transfer : world_.applied(n)->transfers) {
    if (transfer.stage == bus::TransferStage::kGiven) given |= PartsOf(transfer.slots);
  }
  return given;
}

void QuorumJobs::Tend() {
  for (Job& job : jobs_) Tend(&job);
  jobs_.remove_if([](const Job& job) { return job.source.ended && job.target.ended; });
  for (int n = 0; n < world_.size(); ++n) TendSweep(n);
}

bool QuorumJobs::InTerm(const Side& side) const {
  const bus::QuorumStatus& status = world_.applied(side.node)->quorum;
  return !side.term.has_value() ||
         (status.term == *side.term && status.governed == (*side.term != 0 && status.leading));
}

bool QuorumJobs::MayWrite(int n) const { return !plane_.following(n) && !world_.Holds(n); }

void QuorumJobs::Tend(Job* job) {
  const bool at_target =
      job->step == kExpect || job->step == kLoad || job->step == kExpectAgain || job->step == kAcknowledge;
  Side* const side = at_target ? &job->target : &job->source;
  Side* const other = at_target ? &job->source : &job->target;
  for (Side* s : {side, other}) {
    s->ended |= world_.life(s->node) != s->life;
    if (s->ended || !world_.Runs(s->node)) continue;
    // Once it has said kGive, the source stays frozen until it has the answer.
    if (s == side && job->step == kGive && job->reply != nullptr) continue;
    const bool lost_peer = (side->ended || other->ended) && !(s == side && job->step == kAwaitOwner);
    // The two sides notice a timeout, or a closed connection, at different times.
    if ((world_.now() > job->deadline_ms || lost_peer) && world_.random().Below(10) == 0) End(job, s);
  }
  if (side->ended || world_.now() < job->due_ms || !world_.Runs(side->node) || !Work(job, side)) return;
  job->step = static_cast<Step>(job->step + 1);
  job->reply = nullptr;
  job->ends.reset();
  job->due_ms = job->step == kAwaitOwner ? 0 : world_.Arrival(side->node, other->node);
  job->deadline_ms = world_.now() + 4 * world_.node_timeout_ms();
  if (job->step == kDone) End(job, side);
  if (job->on_step) job->on_step(job->step);
}

void QuorumJobs::End(Job* job, Side* side) {
  side->ended = true;
  world_.Log(absl::StrCat("job ", job->id, " ends at ", side->node, " in step ", job->step));
  if (side == &job->target) world_.Command(side->node, bus::TransferCommand{bus::TransferStep::kDoubt, job->id});
}

// Whether the engine has accepted the step. An error ends this side's job, unless it may be retried.
bool QuorumJobs::Tell(Job* job, Side* side, bus::TransferStep step) {
  constexpr int64_t kRetryMs = 20;
  if (job->reply == nullptr) {
    const int peer = side == &job->source ? job->target.node : job->source.node;
    job->reply = world_.Command(
        side->node, bus::TransferCommand{step, job->id, world_.id(peer), job->slots, side->term.value_or(0)});
    job->reply_version = world_.topology(side->node)->version;
  }
  if (!job->reply->done || world_.applied(side->node)->version < job->reply_version) return false;
  if (job->reply->reply.text == "OK") return true;
  if (step == bus::TransferStep::kGive || !job->reply->reply.text.starts_with("TRYAGAIN")) End(job, side);
  job->reply = nullptr;
  job->due_ms = world_.now() + kRetryMs;
  return false;
}

// The source reads the keys and the target writes them. Returns whether that is committed.
bool QuorumJobs::Commit(Job* job, Side* side) {
  const int n = side->node;
  if (!InTerm(*side) || plane_.following(n)) {
    End(job, side);
    return false;
  }
  const bool imports = side == &job->target;
  if (!job->ends.has_value()) {
    // A source freezes for one job at a time.
    if (imports ? !MayWrite(n) : job->step == kFreeze && Frozen(n).any()) return false;
    for (int p = 0; p < kParts; ++p) {
      if (!job->parts[p]) continue;
      imports ? plane_.Write(n, p, job->sent[p]) : void(job->sent[p] = plane_.Read(n, p));
    }
    job->ends = plane_.Ends(n);
  }
  return plane_.AllCommitted(n, *job->ends) || (imports && plant_ == QuorumPlant::kImportUncommitted);
}

// Whether the step is done.
bool QuorumJobs::Work(Job* job, Side* side) {
  const bus::Topology& topology = *world_.applied(side->node);
  switch (job->step) {
    case kExpect:
    case kExpectAgain:
      if (!Tell(job, side, bus::TransferStep::kExpect) || !topology.transfers_committed) return false;
      if (!side->term.has_value()) side->term = topology.quorum.term;
      return true;
    case kSnapshot:
      if (!side->term.has_value()) side->term = topology.quorum.term;
      return Commit(job, side);
    case kMayGive:
      return Tell(job, side, bus::TransferStep::kMayGive);
    case kGive:
      return Tell(job, side, bus::TransferStep::kGive);
    case kAwaitOwner: {
      const bool owns = (PartsOf(topology.me().slots) & job->parts).any();
      done_ += !owns;
      return !owns || std::ranges::count(topology.transfers, job->id, &bus::SlotTransfer::id) == 0;
    }
    default:
      return Commit(job, side);
  }
}

void QuorumJobs::TendSweep(int n) {
  Sweep& sweep = sweeps_[n];
  const bus::Topology* const t = world_.applied(n).get();
  if (t == nullptr || !world_.Runs(n)) return;
  if (!sweep.id.empty()) {
    if (sweep.side.life == world_.life(n) && InTerm(sweep.side) && !plane_.following(n)) {
      if (!plane_.AllCommitted(n, sweep.ends)) return;
      world_.Command(n, bus::TransferCommand{bus::TransferStep::kSwept, sweep.id, "", {}, *sweep.side.term});
    }
    return sweep.id.clear();
  }
  if (t->transfers.empty() || !t->me().primary || (t->quorum.governed && !t->quorum.leading) || !MayWrite(n)) return;
  // The engine answers kSwept after a topology that shows it.
  if (t->version != world_.topology(n)->version || world_.random().Below(4) != 0) return;
  for (const bus::SlotTransfer& transfer : t->transfers) {
    const bool planted = plant_ == QuorumPlant::kSweepsInDoubt && transfer.stage == bus::TransferStage::kInDoubt;
    if (transfer.stage != bus::TransferStage::kLeftOver && !planted) continue;
    const Parts parts = PartsOf(transfer.slots) & ~PartsOf(t->me().slots);
    bool settled = true;
    for (int p = 0; p < kParts; ++p) {
      const bus::NodeIndex owner = t->owner[FirstSlot(p)];
      settled &= !parts[p] || (owner != bus::kNobody && t->nodes[owner].shard_id() != t->me().shard_id());
    }
    if (!settled) continue;
    for (int p = 0; p < kParts; ++p) {
      if (parts[p]) plane_.Write(n, p, 0);
    }
    sweep = {transfer.id, {n, world_.life(n), t->quorum.term}, plane_.Ends(n)};
    return;
  }
}

}  // namespace skein::sim
