#include "tests/sim/migration_jobs.h"

#include <algorithm>
#include <utility>

namespace skein::sim {

using bus::TransferStage;
using bus::TransferStep;
using std::to_string;

MigrationJobs::MigrationJobs(World* world, int groups, JobPlant plant)
    : world_(*world), keys_(world->size(), groups), plant_(plant), planes_(world->size()) {
  served_ms_.fill(world_.now());
  for (int n = 0; n < world_.size(); ++n) {
    Look(n);
    for (int p = 0; p < kParts; ++p) keys_.of(n)[p] = Owned(keys_.Group(n))[p] ? 1 : 0;
  }
  world_.on_replicated = [this](int n, int primary) { keys_.Replicate(n, primary); };
  world_.closed_slots = [this](int n) {
    Look(n);
    return bus::ToSet(SlotsOf(Closed(n)));
  };
}

void MigrationJobs::Start(int source, int target, Parts parts, std::function<void(Step)> on_step) {
  jobs_.push_back({bus::NodeId::Make(&world_.random()).Hex(),
                   {source, world_.life(source)},
                   {target, world_.life(target)},
                   parts,
                   std::move(on_step)});
  jobs_.back().deadline_ms = world_.now() + 4 * world_.node_timeout_ms();
  world_.Log("job " + jobs_.back().id + ": " + parts.to_string() + " from " + to_string(source) + " to " +
             to_string(target));
}

void MigrationJobs::Run(int64_t ms) {
  for (; ms > 0 && world_.failure().empty(); --ms) {
    world_.Run(1);
    for (int n = 0; n < world_.size(); ++n) {
      Look(n);
      Sweep(n);
    }
    Write();
    for (Job& job : jobs_) Tend(&job);
    jobs_.remove_if([](const Job& job) { return job.source.ended && job.target.ended; });
  }
}

void MigrationJobs::Look(int n) {
  Plane& plane = planes_[n];
  if (plane.topology == world_.applied(n)) return;
  plane.topology = world_.applied(n);
  plane.owned = plane.given = {};
  if (plane.topology == nullptr) return;
  plane.owned = PartsOf(plane.topology->me().slots);
  for (const bus::SlotTransfer& t : plane.topology->transfers) {
    if (t.stage == TransferStage::kGiven && plant_ != JobPlant::kServesGiven) plane.given |= PartsOf(t.slots);
  }
}

Parts MigrationJobs::Closed(int n) const {
  Parts closed = planes_[n].given;
  for (const Job& job : jobs_) {
    const bool frozen = !job.source.ended && job.step > kFreeze && plant_ != JobPlant::kNoFreeze;
    if (frozen && job.source.node == n) closed |= job.parts;
  }
  return closed;
}

Parts MigrationJobs::Served(int n) const { return Owned(n).any() && world_.Accepts(n) ? Owned(n) & ~Closed(n) : 0; }

void MigrationJobs::Write() {
  for (int n = 0; n < world_.size(); ++n) {
    const Parts served = Served(n);
    for (int p = 0; served.any() && p < kParts; ++p) {
      if (!served[p]) continue;
      const int64_t pause = world_.now() - std::exchange(served_ms_[p], world_.now());
      if (pause == 0) return world_.Broken("node " + to_string(n) + " is a second writer of part " + to_string(p));
      if (!keys_.Newest(n, p)) {
        return world_.Broken("node " + to_string(n) + " serves part " + to_string(p) + " without its newest keys");
      }
      longest_pause_ms_ = std::max(longest_pause_ms_, pause);
      keys_.Write(n, p);
    }
  }
}

void MigrationJobs::Tend(Job* job) {
  Side* const side = job->step == kMayGive || job->step == kFreeze || job->step == kGive ? &job->source : &job->target;
  Side* const other = side == &job->source ? &job->target : &job->source;
  for (Side* s : {side, other}) {
    s->ended |= world_.life(s->node) != s->life;
    if (s->ended || !world_.Runs(s->node)) continue;
    // Once it has said kGive, the source stays frozen until it has the answer.
    if (s == side && job->step == kGive && job->reply != nullptr) continue;
    // The two sides notice a timeout, or a closed connection, at different times.
    const bool broken = world_.now() > job->deadline_ms || ((side->ended || other->ended) && job->step != kAwaitOwner);
    if (!world_.applied(s->node)->me().primary || (broken && world_.random().Below(50) == 0)) End(job, s);
  }
  if (side->ended || world_.now() < job->due_ms || !world_.Runs(side->node) || !Work(job, side)) return;
  if (job->step >= kGive) End(job, side);
  job->step = static_cast<Step>(job->step + 1);
  job->reply = nullptr;
  job->due_ms = world_.Arrival(side->node, other->node);
  job->deadline_ms = world_.now() + 4 * world_.node_timeout_ms();
  done_ += job->step == kDone;
  if (job->on_step) job->on_step(job->step);
}

void MigrationJobs::End(Job* job, Side* side) {
  side->ended = true;
  world_.Log("job " + job->id + " ends at " + to_string(side->node) + " in step " + to_string(job->step));
  if (side == &job->target && plant_ != JobPlant::kNoDoubt) {
    world_.Command(side->node, bus::TransferCommand{TransferStep::kDoubt, job->id});
  }
}

// Whether the engine has accepted the step. An error ends this side's job, unless it may be retried.
bool MigrationJobs::Say(Job* job, Side* side, TransferStep step) {
  constexpr int64_t kRetryMs = 50;
  if (job->reply == nullptr) {
    const int peer = side == &job->source ? job->target.node : job->source.node;
    job->reply = world_.Command(side->node, bus::TransferCommand{step, job->id, world_.id(peer), SlotsOf(job->parts)});
    job->reply_version = world_.topology(side->node)->version;
  }
  if (!job->reply->done || world_.applied(side->node)->version < job->reply_version) return false;
  if (job->reply->reply.text == "OK") return true;
  if (step == TransferStep::kGive || !job->reply->reply.text.starts_with("TRYAGAIN")) End(job, side);
  job->reply = nullptr;
  job->due_ms = world_.now() + kRetryMs;
  return false;
}

// Whether the step is done.
bool MigrationJobs::Work(Job* job, Side* side) {
  const int n = side->node;
  switch (job->step) {
    case kExpect:
    case kExpectAgain:
      return Say(job, side, TransferStep::kExpect) && world_.applied(n)->transfers_committed;
    case kMayGive:
    case kFreeze:
      if (job->step == kFreeze && job->reply == nullptr && HandsOver(n)) return false;
      job->sent = keys_.Export(n);
      return Say(job, side, TransferStep::kMayGive);
    case kLoad:
    case kAcknowledge:
      for (int p = 0; p < kParts; ++p) {
        if (job->parts[p]) keys_.of(n)[p] = job->sent[p];
      }
      return job->step == kLoad || Acknowledge(*job);
    case kGive:
      return Say(job, side, TransferStep::kGive);
    default:
      return (job->parts & ~Owned(n)).none();
  }
}

// A source freezes for one job at a time.
bool MigrationJobs::HandsOver(int n) const {
  return std::ranges::any_of(jobs_, [n](const Job& job) {
    const bool begun = job.step > kFreeze || (job.step == kFreeze && job.reply != nullptr);
    return job.source.node == n && !job.source.ended && begun;
  });
}

bool MigrationJobs::Acknowledge(const Job& job) {
  const int target = job.target.node;
  for (int n = 0; n < world_.size(); ++n) {
    if (world_.Follows(n, target) && world_.Runs(n)) world_.Follow(n);
  }
  return Replicated(target, job.parts, /*also_suspected=*/true);
}

// Whether the replicas of `n` have what it has.
bool MigrationJobs::Replicated(int n, Parts parts, bool also_suspected) const {
  for (const bus::TopologyNode& member : world_.applied(n)->nodes) {
    if (member.primary_index != 0 || (!also_suspected && (member.pfail || member.fail))) continue;
    const Keys::Copy& theirs = keys_.of(world_.Find(member.id()));
    for (int p = 0; p < kParts; ++p) {
      if (parts[p] && theirs[p] != keys_.of(n)[p]) return false;
    }
  }
  return true;
}

void MigrationJobs::Sweep(int n) {
  const bus::Topology* const t = planes_[n].topology.get();
  if (t == nullptr || t->transfers.empty() || !t->me().primary) return;
  if (world_.now() < planes_[n].sweep_ms || !world_.Runs(n)) return;
  planes_[n].sweep_ms = world_.now() + static_cast<int64_t>(world_.random().Below(60));
  for (const bus::SlotTransfer& transfer : t->transfers) {
    const bool planted = plant_ == JobPlant::kSweepsInDoubt && transfer.stage == TransferStage::kInDoubt;
    if (transfer.stage != TransferStage::kLeftOver && !planted) continue;
    const Parts parts = PartsOf(transfer.slots) & ~Owned(n);
    bool waits = false;
    for (int p = 0; p < kParts; ++p) {
      if (!parts[p]) continue;
      const bus::NodeIndex owner = t->owner[FirstSlot(p)];
      if (owner == bus::kNobody || t->nodes[owner].shard_id() == t->me().shard_id()) {
        waits = true;
      } else {
        Delete(n, p);
      }
    }
    if (waits || !Replicated(n, parts, /*also_suspected=*/false)) continue;
    keys_.Swept(n, parts);
    world_.Command(n, bus::TransferCommand{TransferStep::kSwept, transfer.id});
  }
}

void MigrationJobs::Delete(int n, int part) {
  keys_.of(n)[part] = 0;
  for (int other = 0; other < world_.size(); ++other) {
    if (keys_.Newest(other, part)) return;
  }
  world_.Broken("node " + to_string(n) + " deletes the only copy of part " + to_string(part));
}

std::string MigrationJobs::Unfinished() const {
  if (!idle()) return "a job still runs";
  Parts served;
  for (int n = 0; n < world_.size(); ++n) {
    if (!world_.up(n)) continue;
    const bus::TopologyPtr& t = world_.applied(n);
    const std::string who = "node " + to_string(n);
    if (t == nullptr) return who + " has no topology";
    if (!t->transfers.empty())
      return who + " has a transfer in stage " + to_string(static_cast<int>(t->transfers[0].stage));
    served |= Served(n);
    for (int p = 0; p < kParts; ++p) {
      const bus::NodeIndex owner = t->owner[FirstSlot(p)];
      if (owner == bus::kNobody) return who + " knows no owner of part " + to_string(p);
      const bool foreign = t->nodes[owner].shard_id() != t->me().shard_id();
      if (foreign && keys_.of(n)[p] != 0 && !keys_.MissedSweep(n, p))
        return who + " has left-over keys of part " + to_string(p);
    }
  }
  return served.all() ? "" : "only these parts are served: " + served.to_string();
}

}  // namespace skein::sim
