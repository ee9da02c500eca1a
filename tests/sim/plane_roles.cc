// The simulator's counterpart of node::RoleDriver: it carries out the effects of each node's RoleMachine on the model.
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "bus/state/begins.h"
#include "tests/sim/plane_receiver.h"
#include "tests/sim/quorum_plane.h"

namespace skein::sim {

class QuorumPlane::Copy final : public role::CopyView {
 public:
  explicit Copy(const Node* node) : node_(*node) {}

  std::vector<role::LocalLog> Logs() const override {
    std::vector<role::LocalLog> logs(kStorageShards);
    std::ranges::transform(node_.logs, logs.begin(), [](const Log& log) {
      return role::LocalLog{.version = VersionOf(log), .confirmed = log.confirmed, .progress = log.end()};
    });
    for (int shard = 0; shard < kStorageShards; ++shard) {
      const Receiver* const receiver = node_.receivers[shard].get();
      logs[shard].connected = receiver != nullptr && receiver->machine().state() >= node::FlowState::kSync;
    }
    return logs;
  }
  // Snapshots are staged, and installed in an instant.
  absl::Status CheckComplete() const override {
    return Complete(node_) ? absl::OkStatus() : absl::FailedPreconditionError("it has part of a transaction");
  }
  bool holds_last_copy() const override { return false; }
  int64_t snapshot_ms() const override { return 0; }

  static bus::copies::LogVersion VersionOf(const Log& log) {
    bus::copies::LogVersion version;
    for (size_t end = log.end(); end != 0; end = log.records[end - 1].reign_start) {
      const Record& last = log.records[end - 1];
      const size_t records = end - last.reign_start;
      version.reigns.push_back({last.reign, records > 1 ? last.reign_epoch : 0, records});
      version.first_epoch = last.reign_epoch;
    }
    return version;
  }

 private:
  const Node& node_;
};

void QuorumPlane::Start(int n, const proto::NodeState* state) {
  const bool serves = state == nullptr || plant_ == QuorumPlant::kServesUnelected;
  const bus::Begins begins = serves ? bus::Begins::kPrimary : bus::BeginsAs(*state);
  nodes_[n].loaded = std::make_shared<const bus::LoadedCopy>(DescribeLoaded(nodes_[n]));
  nodes_[n].machine =
      std::make_unique<role::RoleMachine>(begins != bus::Begins::kPrimary, begins == bus::Begins::kPrimaryWithReplicas);
  if (lease_plant_ != LeasePlant::kForgetsPromise) KeepPromise(n);
}

void QuorumPlane::Promote(int n, const bus::PromoteEffect& effect) {
  role::Promote event{effect.epoch, role::Promote::Cause::kElection, /*recover=*/!effect.in_sync};
  if (on_elected) on_elected(n, &event);
  Handle(n, event);
}

void QuorumPlane::Handle(int n, const role::Event& event) {
  const Copy copy(&nodes_[n]);
  role::Step step{world_.clock(n),
                  {world_.node_timeout_ms()},
                  &copy,
                  nodes_[n].early_deadline.value_or(nodes_[n].promise->until_ms())};
  nodes_[n].machine->Handle(event, step);
  for (const role::Effect& effect : step.effects) Do(n, effect);
}

void QuorumPlane::Do(int n, const role::Effect& effect) {
  Node& node = nodes_[n];
  if (const auto* detach = std::get_if<role::Detach>(&effect)) {
    if (lease_plant_ == LeasePlant::kEarlyDeadline) node.early_deadline = node.promise->until_ms();
    if (closing_ms_ == 0) return CloseFlows(n, *detach);
    node.closing.emplace(world_.now() + closing_ms_, *detach);
  } else if (const auto* connect = std::get_if<role::Connect>(&effect)) {
    Follow(n, connect->primary);
  } else if (const auto* ask = std::get_if<role::Ask>(&effect)) {
    node.inquiries.clear();
    for (size_t peer = 0; peer < ask->peers.size(); ++peer) {
      for (uint32_t shard = 0; shard < kStorageShards; ++shard)
        node.inquiries.emplace_back(ask->peers[peer].id, role::Answered{ask->turn, peer, shard});
    }
  } else if (const auto* fetch = std::get_if<role::Fetch>(&effect)) {
    SetSources(n, fetch->sources);
  } else if (const auto* begin = std::get_if<role::BeginReigns>(&effect)) {
    if (!Complete(node)) world_.Broken(absl::StrCat(kUnsafe, "node ", n, " is promoted with part of a transaction"));
    plant_ == QuorumPlant::kAnswersOldPrimary&& node.has_primary ? void(node.has_primary = false) : Follow(n, {});
    node.inquiries.clear();
    node.last_write = {};
    node.last_read = 0;
    for (Log& log : node.logs) {
      BeginReign(&log, log.end() == 0      ? begin->first_epoch
                       : begin->epoch != 0 ? begin->epoch
                                           : log.records.back().reign_epoch + 1);
      log.durable = log.syncing = log.inherited = log.end();
    }
    const bool fails = static_cast<int>(world_.random().Below(1000)) < world_.faults.persist_fail;
    node.events.emplace(world_.now() + static_cast<int64_t>(world_.random().Below(world_.faults.promote_max)),
                        role::ReignsBegun{begin->turn, fails ? absl::InternalError("disk error") : absl::OkStatus()});
  } else if (const auto* ended = std::get_if<role::PromotionEnded>(&effect)) {
    if (ended->status.ok() && ended->promotion.cause == role::Promote::Cause::kElection)
      node.opened.push_back(ended->promotion.epoch);
  } else if (const auto* wake = std::get_if<role::Wake>(&effect)) {
    node.events.emplace(world_.now() + wake->at_ms - world_.clock(n), role::Tick{});
  } else {
    world_.Log(absl::StrCat(n, ", data plane: ", std::get<role::Note>(effect).text));
  }
}

void QuorumPlane::CloseFlows(int n, const role::Detach& detach) {
  Node& node = nodes_[n];
  Follow(n, {});
  node.inquiries.clear();
  if (detach.new_primary) node.heard_ms = -1;
  for (Log& log : node.logs) log.confirmed &= !detach.new_primary;
  node.events.emplace(world_.now(), role::Detached{detach.turn});
}

void QuorumPlane::StepRole(int n) {
  constexpr int64_t kRoleTickMs = 100;
  Node& node = nodes_[n];
  if (node.closing && node.closing->first <= world_.now()) CloseFlows(n, std::exchange(node.closing, {})->second);
  while (!node.events.empty() && node.events.begin()->first <= world_.now())
    Handle(n, node.events.extract(node.events.begin()).mapped());
  for (const uint64_t epoch : std::exchange(node.opened, {})) world_.Opened(n, epoch);
  std::erase_if(node.inquiries, [&](const auto& inquiry) { return Inquire(n, inquiry.first, inquiry.second); });
  if (world_.now() < node.tick_ms) return;
  node.tick_ms = world_.now() + kRoleTickMs;
  Handle(n, role::Tick{});
}

bool QuorumPlane::Reaches(int n, int peer, int shard) const {
  return peer >= 0 && world_.Runs(peer) && !world_.IsCut(n, peer) && !world_.IsCut(peer, n) && !Stalled(n, peer, shard);
}

bool QuorumPlane::Inquire(int n, const std::string& peer_id, role::Answered answer) {
  const int peer = world_.Find(peer_id);
  if (peer >= 0 && world_.up(peer)) {
    if (!Reaches(n, peer, static_cast<int>(answer.shard))) return false;
    const std::optional<std::string> follows = nodes_[peer].machine->role().FollowedId(nodes_[peer].governed);
    if (follows && Complete(nodes_[peer])) {
      answer.log = Copy::VersionOf(nodes_[peer].logs[answer.shard]);
      answer.end = nodes_[peer].logs[answer.shard].end();
      answer.follows = *follows;
    }
  }
  const bool answered = answer.log.has_value();
  const int64_t at = answered ? world_.Arrival(peer, n) : world_.now();
  if (at == INT64_MAX) return false;
  nodes_[n].events.emplace(at, std::move(answer));
  return answered;
}

}  // namespace skein::sim
