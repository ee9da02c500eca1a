#include "ops/admin/standby/step_sender.h"

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "ops/admin/base/status_macros.h"
#include "ops/admin/standby/resume_point.h"
#include "storage/rdb/lz4_block.h"
#include "storage/shard/standby_steps.h"

namespace skein::admin {
namespace {

absl::Status UnexpectedPosition(const Connection& connection) {
  return absl::UnavailableError(connection.address().Text() +
                                " has other positions than expected, as after a failover or with a second link");
}

absl::StatusOr<Reply> ReceiveSuccess(Connection& connection) {
  ASSIGN_OR_RETURN(Reply reply, connection.Receive());
  // The reporter ends the link if the role has really changed. This node may only be late.
  if (reply.IsError("NOTSTANDBY")) return absl::UnavailableError(Message(connection.Check(reply)));
  RETURN_IF_ERROR(connection.Check(reply));
  return reply;
}

}  // namespace

absl::StatusOr<storage::StandbyPositions> ReadPositions(Site& standby) {
  std::vector<Address> primaries;
  for (const Node* const node : standby.cluster().map().Primaries()) {
    if (node->slots.any()) primaries.push_back(node->address);
  }
  storage::StandbyPositions positions;
  Slots missing = SlotLayout(standby.sharded()).Holders();
  const std::string generation = std::to_string(standby.role().generation);
  for (const absl::StatusOr<Reply>& reply : standby.CallAll(primaries, {"STANDBY", "POSITIONS", generation})) {
    RETURN_IF_ERROR(OutlastingFaults(reply.status()));
    missing &= ~storage::ParseSlotSet(reply->At(0).text).value_or(Slots());
    for (size_t i = 1; i < reply->elements.size(); ++i) positions.Apply(reply->At(i).text);
  }
  if (missing.none()) return positions;
  return absl::UnavailableError(Count(missing.count(), "slot") + " of " + standby.name() + " had no primary");
}

StepSender::StepSender(const Site& standby, int64_t generation, StepQueues* queues, Output* output)
    : standby_(standby.Copy()),
      generation_(std::to_string(generation)),
      queues_(*queues),
      output_(*output),
      watch_(std::move(standby.Copy().cluster()), Patience(kEndlessRetries, output), &listed_) {}

absl::Status StepSender::Start() {
  for (const Node* const node : standby_.cluster().map().Primaries()) {
    if (node->slots.none()) continue;
    primaries_[node->address].slots = node->slots;
    RETURN_IF_ERROR(Connect(node->address, primaries_[node->address]));
  }
  return watch_.Start();
}

absl::Status StepSender::FollowListing() {
  ASSIGN_OR_RETURN(const std::shared_ptr<const ShardListing> listing, watch_.Current());
  if (std::exchange(listing_, listing) == listing) return absl::OkStatus();
  for (auto& [address, primary] : primaries_) primary.slots.reset();
  for (const auto& [id, shard] : listing->shards) primaries_[shard.primary].slots = shard.slots;
  std::erase_if(primaries_, [](const auto& entry) { return entry.second.slots.none(); });
  in_flight_.reset();
  for (const auto& [address, primary] : primaries_) in_flight_ |= primary.in_flight;
  return absl::OkStatus();
}

absl::Status StepSender::Pump(bool wait) {
  if (wait) std::this_thread::sleep_for(std::chrono::milliseconds(in_flight_.any() ? 1 : 5));
  RETURN_IF_ERROR(FollowListing());
  for (auto& [address, primary] : primaries_) {
    RETURN_IF_ERROR(Receive(primary));
    if (!primary.unanswered.empty() || Clock::now() < primary.next_attempt) continue;
    if (const absl::Status sent = Send(address, primary); !sent.ok()) RETURN_IF_ERROR(Abandon(primary, sent));
  }
  return absl::OkStatus();
}

absl::Status StepSender::Connect(const Address& address, Primary& primary) {
  if (primary.connection != nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(primary.connection, Connection::Open(address, standby_.cluster().access()));
  return absl::OkStatus();
}

absl::Status StepSender::Send(const Address& address, Primary& primary) {
  constexpr size_t kRoundBytes = size_t{8} << 20;
  // Even a block that grows in compression must fit the lowest proto-max-bulk-len.
  constexpr size_t kBlockBytes = storage::kMaxLz4BlockBytes - storage::kMaxLz4BlockBytes / 64;
  const Slots ready = primary.slots & queues_.waiting() & ~in_flight_;
  if (ready.none()) return absl::OkStatus();
  // After a failure, one batch tests the node.
  const size_t limit = primary.connection == nullptr ? StepQueues::kBatchBytes : kRoundBytes;
  RETURN_IF_ERROR(Connect(address, primary));
  primary.in_flight = ready;
  in_flight_ |= ready;
  for (StepBatch& batch : queues_.Batches(ready, limit)) {
    const std::string bytes = std::move(batch.bytes);
    std::vector<std::string> words = {"STANDBY", "APPLY", generation_};
    for (size_t at = 0; at < bytes.size(); at += kBlockBytes) {
      words.push_back(storage::CompressLz4Block(std::string_view(bytes).substr(at, kBlockBytes)));
    }
    primary.connection->Queue({words.begin(), words.end()});
    RETURN_IF_ERROR(primary.connection->Flush());
    primary.unanswered.push_back({"", std::move(batch.steps)});
  }
  primary.heard = Clock::now();
  return absl::OkStatus();
}

absl::Status StepSender::Receive(Primary& primary) {
  constexpr std::chrono::seconds kMaxSilence(30);
  constexpr std::chrono::milliseconds kPauseWithoutProgress(20);
  if (primary.unanswered.empty()) return absl::OkStatus();
  for (Connection& connection = *primary.connection; !primary.unanswered.empty(); primary.unanswered.pop_front()) {
    if (!connection.Readable(std::chrono::milliseconds(0)).value_or(true)) {
      if (Clock::now() - primary.heard < kMaxSilence) return absl::OkStatus();
      return Abandon(primary, absl::UnavailableError(connection.address().Text() + " does not answer"));
    }
    const absl::StatusOr<Reply> reply = ReceiveSuccess(connection);
    if (!reply.ok()) return Abandon(primary, reply.status());
    primary.heard = Clock::now();
    primary.problem.clear();
    const size_t before = queues_.bytes();
    std::string_view outcomes = reply->text;
    for (const auto& [slot, to] : primary.unanswered.front().steps) {
      std::optional<uint64_t> position;
      if (!storage::TakeStepOutcome(&outcomes, to, &position))
        return absl::InternalError(connection.address().Text() + " has sent a malformed reply to STANDBY APPLY");
      if (position && !queues_.Confirm(slot, *position)) return UnexpectedPosition(connection);
    }
    if (queues_.bytes() == before) primary.next_attempt = primary.heard + kPauseWithoutProgress;
  }
  in_flight_ &= ~std::exchange(primary.in_flight, {});
  return absl::OkStatus();
}

absl::Status StepSender::Abandon(Primary& primary, const absl::Status& why) {
  if (!absl::IsUnavailable(OutlastingFaults(why))) return why;
  const bool is_fault = ErrorOf(why) == ServerError::kFault;
  if (is_fault) primary.problem = Message(why);
  primary.connection.reset();
  primary.unanswered.clear();
  in_flight_ &= ~std::exchange(primary.in_flight, {});
  const Clock::time_point now = Clock::now();
  primary.next_attempt = now + std::chrono::milliseconds(is_fault ? 1000 : 100);
  if (now >= next_warning_) {
    output_.Warn(Message(why) + "; retrying");
    next_warning_ = now + std::chrono::seconds(5);
  }
  return absl::OkStatus();
}

std::string StepSender::Problem() const {
  for (const auto& [address, primary] : primaries_) {
    if (!primary.problem.empty()) return primary.problem;
  }
  return "";
}

absl::StatusOr<bool> StepSender::AddCheckpoint(const Slots& slots, std::string_view text, std::string_view kept,
                                               const Slots& passed) {
  std::vector<Primary*> asked;
  for (auto& [address, primary] : primaries_) {
    const Slots own = slots & primary.slots;
    if (own.none()) continue;
    if (const absl::Status connected = Connect(address, primary); !connected.ok()) {
      RETURN_IF_ERROR(Abandon(primary, connected));
      continue;
    }
    const std::string reached = storage::SlotSetText(own), later = storage::SlotSetText(own & passed),
                      digest = std::to_string(queues_.Digest(own));
    Words command = {"STANDBY", "CHECKPOINT", generation_, reached, digest, kept, text};
    if (!later.empty()) command.push_back(later);
    primary.connection->Queue(command);
    primary.connection->Flush().IgnoreError();  // Receive returns the error again.
    asked.push_back(&primary);
  }
  Slots missing = slots;
  for (Primary* const primary : asked) {
    const absl::StatusOr<Reply> reply = ReceiveSuccess(*primary->connection);
    if (!reply.ok()) {
      RETURN_IF_ERROR(Abandon(*primary, reply.status()));
      continue;
    }
    if (reply->integer == 0) return UnexpectedPosition(*primary->connection);
    primary->problem.clear();
    missing &= ~primary->slots;
  }
  return missing.none();
}

absl::StatusOr<bool> StepSender::AwaitReplicas(const ClusterMap& map, std::chrono::milliseconds timeout) {
  std::vector<std::pair<Connection*, int64_t>> awaited;
  for (const auto& [address, primary] : primaries_) {
    const auto node = std::ranges::find(map.nodes, address, &Node::address);
    if (node == map.nodes.end() || !node->is_primary() || primary.connection == nullptr) return false;
    const int64_t replicas = std::ranges::count(map.ReplicasOf(node->id), false, &Node::failed);
    if (replicas != 0) awaited.emplace_back(primary.connection.get(), replicas);
  }
  for (const auto& [connection, replicas] : awaited) {
    connection->Queue({"WAIT", std::to_string(replicas), std::to_string(timeout.count())});
    RETURN_IF_ERROR(connection->Flush());
  }
  bool confirmed = true;
  for (const auto& [connection, replicas] : awaited) {
    const absl::StatusOr<Reply> reply = ReceiveSuccess(*connection);
    if (IsPermanentRefusal(reply.status())) return reply.status();
    if (!reply.ok()) return absl::UnavailableError(Message(reply.status()));
    confirmed &= reply->integer >= replicas;
  }
  return confirmed;
}

}  // namespace skein::admin
