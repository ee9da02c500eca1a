#include "tests/sim/bus_handshakes.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace skein::sim {

SimHandshakes::SimHandshakes(World* world, int nodes, int64_t cost_us) : world_(*world), cost_us_(cost_us) {
  for (int n = 0; n < nodes; ++n) workers_.push_back(NewWorker());
}

SimHandshakes::Worker SimHandshakes::NewWorker() {
  return {bus::HandshakeTurns(static_cast<uint32_t>(world_.random().Next()))};
}

void SimHandshakes::Connect(int from, const std::string& ip, bus::DialPriority priority,
                            std::function<void(bool)> done) {
  if (cost_us_ == 0)
    return world_.At(world_.now() + 2 * world_.faults.delay_max, [done = std::move(done)] { done(true); });
  attempts_[++last_id_] = {from, -1, ip, std::move(done)};
  workers_[from].turns.AddOutbound(last_id_, priority, world_.now());
  ScheduleGrant(from);
}

void SimHandshakes::Crash(int n) {
  workers_[n] = NewWorker();
  std::vector<Id> ended;
  for (const auto& [id, attempt] : attempts_) {
    if (attempt.from == n || attempt.to == n) ended.push_back(id);
  }
  std::ranges::sort(ended);  // the order of the table differs between runs
  for (const Id id : ended) End(id, false);
}

void SimHandshakes::ScheduleGrant(int n) {
  const std::optional<int64_t> at = workers_[n].turns.NextGrantMs(world_.now());
  if (!at.has_value() || *at >= workers_[n].grant_ms) return;
  workers_[n].grant_ms = *at;
  world_.At(*at, [this, n] {
    if (world_.now() < workers_[n].grant_ms) return;
    workers_[n].grant_ms = INT64_MAX;
    if (!world_.Runs(n)) return;
    for (const Id id : workers_[n].turns.Grant(world_.now())) attempts_.at(id).to < 0 ? Dial(id) : Accept(id);
    ScheduleGrant(n);
  });
}

void SimHandshakes::Dial(Id id) {
  Attempt& attempt = attempts_.at(id);
  attempt.to = world_.ListenerAt(attempt.ip);
  if (attempt.to < 0) {
    // A node that starts meanwhile must not get a link without a handshake.
    return After(2 * world_.faults.delay_max, id, [this, id] { End(id, world_.ListenerAt(attempts_.at(id).ip) < 0); });
  }
  After(3 * world_.faults.delay_max, id, [this, id, to = attempt.to] {
    workers_[to].turns.AddInbound(id, world_.now());
    ScheduleGrant(to);
  });
  After(world_.node_timeout_ms(), id, [this, id] {
    abandoned_ += world_.Runs(attempts_.at(id).from) && world_.Runs(attempts_.at(id).to);
    End(id, false);
  });
}

void SimHandshakes::Accept(Id id) {
  const auto finish = [this, id] {
    ++completed_;
    End(id, true);
  };
  const auto verify = [this, id, finish] { Compute(attempts_.at(id).from, id, finish); };
  Compute(attempts_.at(id).to, id, [this, id, verify] { After(world_.faults.delay_max, id, verify); });
}

void SimHandshakes::Compute(int n, Id id, std::function<void()> next) {
  Worker& worker = workers_[n];
  worker.turns.OnStepBegun(id, world_.now());
  worker.busy_until_us = std::max(worker.busy_until_us, world_.now() * 1000) + cost_us_;
  After(worker.busy_until_us / 1000 - world_.now(), id, [this, n, id, next = std::move(next)] {
    workers_[n].turns.OnStepDone(id, world_.now());
    ScheduleGrant(n);
    next();
  });
}

void SimHandshakes::After(int64_t ms, Id id, std::function<void()> next) {
  world_.At(world_.now() + ms, [this, id, next = std::move(next)] {
    if (attempts_.contains(id)) next();
  });
}

void SimHandshakes::End(Id id, bool answered) {
  Attempt attempt = std::move(attempts_.extract(id).mapped());
  for (const int n : {attempt.from, attempt.to}) {
    if (n < 0) continue;
    workers_[n].turns.Remove(id);
    ScheduleGrant(n);
  }
  world_.At(world_.now(), [done = std::move(attempt.done), answered] { done(answered); });
}

}  // namespace skein::sim
