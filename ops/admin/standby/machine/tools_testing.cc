#include "ops/admin/standby/machine/tools_testing.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/standby/machine/role_changes.h"

namespace skein::admin::simulated {

bool Cursor::IsIn(const Cluster& cluster, uint16_t slot) const {
  const std::vector<Record>& log = cluster.shards[slot].log;
  const size_t records = logs[slot].records;
  return records <= log.size() && (records == 0 || log[records - 1].id == logs[slot].last_id);
}

std::string Cursor::Text() const {
  std::string text = std::to_string(number);
  for (const Log& log : logs) text += fmt::format(" {} {} {:d}", log.records, log.last_id, log.synced);
  return text;
}

Cursor Cursor::Parse(const std::string& text) {
  Cursor cursor;
  std::istringstream words(text);
  words >> cursor.number;
  for (Log& log : cursor.logs) words >> log.records >> log.last_id >> log.synced;
  return cursor;
}

absl::Status Link::Start(LinkTime deadline) {
  const absl::StatusOr<storage::StandbyPositions> positions = world_.ReadPositions(standby_, generation_);
  if (!positions.ok()) return positions.status();
  const CheckpointChoice choice = ChooseCheckpoint(*positions, Holders(), [](std::string_view text) {
    return std::optional(Cursor::Parse(std::string(text)).number);
  });
  cursor_ = Cursor::Parse(choice.text);
  cursor_.number = choice.highest;
  const bool has_keys = !standby_.shards[0].data.empty() || !standby_.shards[1].data.empty();
  machine_.emplace(link::LinkMachine::Options{"the source", "the standby", Holders(), has_keys && choice.text.empty(),
                                              false, deadline},
                   *positions, choice.slots, world_.now());
  storage::SlotSet unsynced;
  for (uint16_t slot = 0; slot < kShards; ++slot) unsynced.set(slot, !cursor_.logs[slot].synced);
  return Handle(link::Opened{unsynced});
}

absl::Status Link::Step() {
  absl::Status status;
  if (machine_->takes_changes() && replacing_.none()) status = Read(static_cast<uint16_t>(world_.Below(kShards)));
  if (status.ok() && replacing_.none()) {
    const bool synced = std::ranges::all_of(cursor_.logs, &Cursor::Log::synced);
    const LinkTime until = std::ranges::min(read_until_);
    status = Handle(link::Read{world_.now(), until != LinkTime(), synced ? std::optional(until) : std::nullopt});
  }
  if (status.ok()) status = world_.SendSteps(standby_, generation_, machine_->queues());
  const bool drained = machine_->queues().bytes() == 0;
  if (status.ok()) status = Handle(link::Sent{world_.now(), drained});
  if (status.ok() && drained && replacing_.any()) status = Handle(link::Replaced{std::exchange(replacing_, {})});
  return status;
}

absl::Status Link::Read(uint16_t slot) {
  const storage::SlotSet slots = storage::SlotSet().set(slot);
  const std::vector<Record>& records = source_.shards[slot].log;
  Cursor::Log& log = cursor_.logs[slot];
  absl::Status status;
  if (!log.synced) {
    status = Handle(link::SnapshotBegun{slots});
    status.Update(Handle(link::SnapshotRead{slots, world_.RandomPosition()}));
    log = Cursor::EndOf(source_.shards[slot]);
  } else if (!cursor_.IsIn(source_, slot)) {
    return Handle(link::Lost{slots, /*key_by_key=*/false});
  }
  for (size_t left = 1 + world_.Below(16); left != 0 && log.records < records.size(); --left) {
    const Record& record = records[log.records++];
    log.last_id = record.id;
    if (!record.effects.empty()) status.Update(Handle(link::Changed{slot, 2 * record.id + 1, record.effects}));
  }
  if (log.records == records.size()) read_until_[slot] = world_.now();
  return status;
}

absl::Status Link::Handle(const link::Event& event) {
  for (const link::Effect& effect : machine_->Handle(event)) {
    if (absl::Status status = Perform(effect); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Link::Perform(const link::Effect& effect) {
  if (const auto* const again = std::get_if<link::CopyAgain>(&effect)) {
    for (uint16_t slot = 0; slot < kShards; ++slot) cursor_.logs[slot].synced &= !again->slots[slot];
  } else if (const auto* const replace = std::get_if<link::ReplaceSlots>(&effect)) {
    ++copies_;
    replacing_ = replace->slots;
    const uint16_t slot = replacing_[0] ? 0 : 1;
    const std::string effects = FlushEffect() + source_.shards[slot].data;
    return Handle(link::Copied{{.slot = slot, .to = world_.RandomPosition(), .effects = effects}});
  } else if (const auto* const store = std::get_if<link::StoreCheckpoint>(&effect)) {
    // Nothing is held here, so the cursor has not moved since NoteCursor.
    ++cursor_.number;
    const std::string text = cursor_.Text();
    const absl::StatusOr<bool> added =
        world_.AddCheckpoint(standby_, generation_, machine_->queues(), store->slots, text, store->kept);
    return added.ok() ? Handle(link::CheckpointStored{*added ? std::optional(text) : std::nullopt}) : added.status();
  } else if (std::holds_alternative<link::AwaitReplicas>(effect)) {
    return Handle(link::ReplicasAnswered{world_.AwaitReplicas(standby_)});
  } else if (const auto* const fail = std::get_if<link::Fail>(&effect)) {
    return fail->status;
  }
  return absl::OkStatus();
}

Command::Command(World* world, Kind kind, size_t first, const std::vector<role::HandOverStep>& steps)
    : world_(*world), kind_(kind), first_(first) {
  if (kind == Kind::kSwitchover) {
    auto switchover = std::make_unique<role::Switchover>(/*dry_run=*/false, std::chrono::seconds(10), steps);
    switchover_ = switchover.get();
    machine_ = std::move(switchover);
  }
  if (kind == Kind::kPromote) machine_ = std::make_unique<role::Promotion>(false, /*accepts_incomplete=*/false);
  if (kind == Kind::kRejoin) machine_ = std::make_unique<role::Rejoining>(false, /*force=*/false);
  BeginAttempt();
}

void Command::BeginAttempt() {
  if (kind_ == Kind::kStandby) machine_ = std::make_unique<role::Attachment>(/*dry_run=*/false);
  if (kind_ == Kind::kCancel || kind_ == Kind::kCancelWithoutTarget)
    machine_ = std::make_unique<role::Cancellation>(/*dry_run=*/false);
  effect_ = machine_->Handle(role::Begin(), world_.now());
}

void Command::EndAttempt(const absl::Status& status) {
  constexpr int kMaxAttempts = 8;
  link_.reset();
  noted_ends_ = {};
  failure_ = status;
  if (absl::IsUnavailable(status) && (kind_ == Kind::kStandby || ++attempts_ < kMaxAttempts)) return BeginAttempt();
  if (status.ok() || switchover_ == nullptr || !switchover_->may_be_fenced()) {
    result_ = status;
    return;
  }
  kind_ = Kind::kCancel;
  switchover_ = nullptr;
  attempts_ = 0;
  BeginAttempt();
}

void Command::Step() {
  handed_on_ = false;
  if (const auto* const finish = std::get_if<role::Finish>(&effect_)) return EndAttempt(absl::Status(finish->status));
  const std::optional<role::Event> event = Perform();
  if (!event) return;
  handed_on_ = switchover_ != nullptr && switchover_->may_be_fenced();
  effect_ = machine_->Handle(*event, world_.now());
}

std::optional<role::Event> Command::Perform() {
  if (std::holds_alternative<role::Survey>(effect_)) return Survey();
  if (const auto* const task = std::get_if<role::Task>(&effect_)) return Do(*task);
  const auto* const change = std::get_if<role::SetRole>(&effect_);
  if (change == nullptr) return role::Done();
  return role::Done{world_.SetRole(Of(change->party), change->role, change->note)};
}

std::optional<role::Event> Command::Survey() {
  const role::Party party = first_survey_ ? role::Party::kTarget : role::Party::kSource;
  absl::StatusOr<role::SiteView> view = world_.Survey(Of(party));
  if (kind_ == Kind::kCancelWithoutTarget && first_survey_) view = absl::UnavailableError("the target is cut off");
  if (view.ok() && (first_survey_ || kind_ != Kind::kPromote)) views_[static_cast<size_t>(party)] = *view;
  if (!first_survey_) {
    first_survey_ = view.status();
    return std::nullopt;
  }
  absl::Status status = *std::exchange(first_survey_, std::nullopt);
  status.Update(view.status());
  return role::Surveyed{status, views_[0], views_[1]};
}

absl::Status Command::StartLink(role::Party standby, LinkTime deadline) {
  // The tool uses the generation that it has surveyed, unless it has just made the cluster a standby.
  const ClusterRole& surveyed = views_[static_cast<size_t>(standby)]->role;
  const int64_t generation = surveyed.serial == 0 ? 1 : surveyed.generation;
  link_ = std::make_unique<Link>(&world_, &Of(role::Other(standby)), &Of(standby), generation);
  absl::Status status = link_->Start(deadline);
  if (!status.ok()) link_.reset();
  return status;
}

std::optional<role::Done> Command::Pursue(link::Goal goal) {
  const absl::Status status =
      link_->machine().pursuing() ? link_->Step() : link_->Handle(link::Pursue{world_.now(), goal});
  if (status.ok() && link_->machine().pursuing()) return std::nullopt;
  return role::Done{status};
}

absl::Status Command::QueueMarks() {
  const auto positions = world_.ReadPositions(Of(role::Party::kSource), switchover_->generation());
  if (!positions.ok()) return positions.status();
  if (marks_ == nullptr) marks_ = std::make_unique<StepQueues>();
  marks_->Reset(*positions);
  const uint64_t position = world_.RandomPosition();
  for (uint16_t slot = 0; slot < kShards; ++slot) marks_->Add(slot, position, "", /*partial=*/false, {});
  return absl::OkStatus();
}

bool Command::ReadTargetLogs() {
  const Cluster& target = Of(role::Party::kTarget);
  bool changed = false;
  for (uint16_t slot = 0; slot < kShards; ++slot) {
    const std::vector<Record>& log = target.shards[slot].log;
    changed |= !target_logs_.IsIn(target, slot);
    for (size_t i = target_logs_.logs[slot].records; i < log.size(); ++i) changed |= !log[i].effects.empty();
    target_logs_.logs[slot] = Cursor::EndOf(target.shards[slot]);
  }
  return changed;
}

std::optional<role::Done> Command::Do(const role::Task& task) {
  using role::Done;
  using enum role::Job;
  Cluster &party = Of(task.party), &other = Of(role::Other(task.party));
  const int64_t generation = views_[static_cast<size_t>(task.party)]->role.generation;
  switch (task.job) {
    case kConfirmRole: {
      const auto obeys = [&](const Shard& shard) {
        return std::min(shard.primary_role, shard.replica_role) + 1 == party.roles.size();
      };
      const bool is_own = switchover_ == nullptr ||
                          (party.role().generation == switchover_->generation() && party.role().name == kYieldingRole);
      if (is_own && std::ranges::all_of(party.shards, obeys)) return Done();
      // The tool's survey takes a while, during which the role spreads.
      if (world_.Chance(90)) return std::nullopt;
      return Done{absl::UnavailableError("a node has not confirmed the role")};
    }
    case kFollow: {
      const absl::Status status = link_ == nullptr ? StartLink(task.party, LinkTime::max()) : link_->Step();
      // The real link learns of a new role from the answers to its reports.
      const bool has_ended = party.RoleOfPrimary(0).writable() && world_.Chance(10);
      if (has_ended) return Done{absl::UnavailableError("the role has changed")};
      return status.ok() ? std::nullopt : std::optional(Done{status});
    }
    case kCheckReady: {
      const absl::StatusOr<storage::StandbyPositions> positions = world_.ReadPositions(party, generation);
      if (positions.ok() && IncompleteSlots(*positions, Holders()).none()) return Done();
      return Done{absl::UnavailableError("the standby is incomplete")};
    }
    case kStartLink:
      return Done{StartLink(task.party, machine_->deadline())};
    case kCatchUp:
      return Pursue(link::Goal::kCatchUp);
    case kConfirmData:
      return Pursue(link::Goal::kConfirm);
    case kMatchDefinitions:
      if (party.role().writable() || party.role().generation != generation)
        return Done{absl::UnavailableError("the role has changed")};
      return Done{.met = std::exchange(party.definitions, other.definitions) == other.definitions};
    case kAwaitParts:
      return Done{.met = party.shards[0].prepared + party.shards[1].prepared == 0};
    case kQueueMarks:
      return Done{QueueMarks()};
    case kSendMarks:
      return Done{world_.SendSteps(party, switchover_->generation(), *marks_), marks_->bytes() == 0};
    case kOpenLogs:
    case kReadLogs:
      ReadTargetLogs();
      return Done();
    case kNoteLogEnds:
      ReadTargetLogs();
      noted_ends_ = {1, target_logs_.logs};
      return Done();
    case kCheckLogEnds:
      return Done{.met = !ReadTargetLogs()};
    case kStoreLogEnds:
      if (marks_ == nullptr) marks_ = std::make_unique<StepQueues>();
      return Done::Telling(
          world_.AddCheckpoint(party, switchover_->generation(), *marks_, Holders(), noted_ends_.Text(), ""));
    case kReadPoint:
      return Done{.answer = "point"};
    default:
      return Done();
  }
}

}  // namespace skein::admin::simulated
