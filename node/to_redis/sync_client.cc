#include "node/to_redis/sync_client.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <future>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/change_feed/currency.h"
#include "node/replication/send/commit_wait.h"
#include "node/resp/psync_header.h"
#include "node/util/numbers.h"
#include "node/util/words.h"
#include "storage/base/thread.h"
#include "storage/log/record.h"

namespace skein::node {
namespace {

// How often a waiting thread looks whether its client is still there.
constexpr std::chrono::milliseconds kLook(50);
// A refused replica waits this long, or ten times as long as its attempt took.
constexpr int64_t kMinRefusalMs = 2000;
// Redis has so many unless it is configured otherwise.
constexpr uint32_t kUsualDatabases = 16;
constexpr size_t kMaxAcknowledgementBytes = 1024;

// Each replica gets its own order of the storage shards' records, so two must never resume from each other.
std::string NewReplicationId(std::string_view run_id, uint64_t replacements) {
  std::random_device random;
  return fmt::format("{}{:08x}{:08x}{:08x}", run_id.substr(0, kSourceDigits - 8), static_cast<uint32_t>(replacements),
                     random(), random());
}

}  // namespace

SyncClient::SyncClient(ReplicationHost* node, NewFlow connection, SyncRequest request, storage::Mutex* saving,
                       ReplicaNotes* notes)
    : ExportClient(node, std::move(connection)),
      request_(std::move(request)),
      saving_(saving),
      notes_(notes),
      queue_(std::make_shared<SyncQueue>(node->config()->output_replica)),
      rdb_(node, request_.dialect, request_.options.without_keys, request_.options.rdb_only ? nullptr : queue_),
      heard_ms_(ReadMonoMs()) {}

void SyncClient::End(std::string_view why) {
  queue_->End(absl::AbortedError(std::string(why)));
  rdb_.Interrupt();
}

std::optional<ReplicationInfo::SyncReplica> SyncClient::DescribeReplica() const {
  if (!request_.dialect.replica) return std::nullopt;
  constexpr std::array kStates = {"wait_bgsave", "send_bulk", "send_bulk", "online"};
  const uint64_t acknowledged = acknowledged_.load();
  return ReplicationInfo::SyncReplica{.ip = request_.ip,
                                      .port = request_.options.port.value_or(0),
                                      .state = kStates.at(static_cast<size_t>(stage_.load())),
                                      .offset = rdb_.offset() + acknowledged,
                                      .pending_bytes = queue_->pushed() - acknowledged,
                                      .lag_ms = ReadMonoMs() - heard_ms_.load()};
}

void SyncClient::ServeAndLogEnd() {
  const int64_t began_ms = ReadMonoMs();
  const absl::Status status = Serve();
  CountTraffic();
  queue_->End(status.ok() ? absl::AbortedError("the RDB transfer is complete") : status);
  const absl::Status why = queue_->Take().status();
  if (request_.dialect.replica && absl::IsFailedPrecondition(why)) {
    const int64_t now = ReadMonoMs();
    const int64_t cost_ms = stage_ == Stage::kWritingRdb ? now - began_ms : 0;
    notes_->Refuse(request_.name(), why, now + std::max(kMinRefusalMs, 10 * cost_ms));
    LOG(ERROR) << "replication to " << request_.name() << " has stopped: " << why.message();
  } else {
    const bool not_loaded = stage_ == Stage::kSendingRdb || stage_ == Stage::kLoadingRdb;
    if (request_.dialect.replica && not_loaded && !absl::IsAborted(why)) {
      notes_->NoteNotLoaded(request_.name(), request_.dialect);
    }
    LOG(INFO) << "SYNC of " << described_.addr << " has ended: " << why.message();
  }
}

absl::Status SyncClient::Serve() {
  Followers& followers = node_->flows_of(0).locks()->outbox().broker().followers();
  const Followers::Registration gets_messages = request_.dialect.replica ? followers.Register(queue_.get()) : nullptr;
  if (absl::Status status = WriteRdb(); !status.ok()) {
    const std::string what = rdb_.refusal().ok() ? "the RDB for SYNC could not be written: " : "";
    Buffer error;
    const std::string code = rdb_.hold_lapsed() ? "TRYAGAIN " : request_.dialect.RetryCode();
    const std::string reply = code + what + std::string(status.message());
    ReplyWriter(&error, 2).Error(outdated_.ok() || request_.dialect.replica ? reply : TextOf(outdated_));
    Send(error.view()).IgnoreError();  // the connection ends either way
    return status;
  }
  if (absl::Status status = SendRdb(); !status.ok() || request_.options.rdb_only) return status;
  return SendChanges();
}

// A replica gives up after its repl-timeout unless it gets a newline now and then.
absl::Status SyncClient::WriteRdb() {
  if (!request_.dialect.replica) return WriteCommittedRdb();
  std::promise<absl::Status> result;
  std::future<absl::Status> written = result.get_future();
  storage::Thread writer;
  const auto write = [&] { result.set_value(WriteCommittedRdb()); };
  if (absl::Status status = writer.Start("sync-rdb", write); !status.ok()) return status;
  while (written.wait_for(std::chrono::milliseconds(500)) == std::future_status::timeout) {
    absl::Status status = ReadInput();
    if (status.ok()) status = Send("\n");
    if (status.ok()) continue;
    queue_->End(status);
    rdb_.Interrupt();
  }
  const absl::Status status = written.get();
  return rdb_.refusal().ok() ? status : rdb_.refusal();
}

absl::Status SyncClient::WriteCommittedRdb() {
  // This first check only saves the work of a snapshot that would be refused.
  const auto is_current = [this](LoopReplication& loop, ShardHost& host) {
    absl::Status status = loop.home().gate().is_primary() ? CheckMayLead(loop) : absl::OkStatus();
    status.Update(CheckHasAllSlots(host, node_->shard_count()));
    return status;
  };
  outdated_ = OnShards(MessageKind::kControl, is_current, absl::OkStatus);
  if (!outdated_.ok()) return outdated_;
  if (absl::Status status = rdb_.Write(saving_, request_.options.hold); !status.ok()) return status;
  outdated_ = rdb_.incompleteness();
  if (!outdated_.ok()) return outdated_;
  const auto keep_waiting = [this, began_ms = ReadMonoMs()] {
    if (queue_->ended()) return queue_->Take().status();
    if ((ReadMonoMs() - began_ms) / 1000 < node_->config()->repl_timeout) return absl::OkStatus();
    return absl::DeadlineExceededError(
        "its data was not committed within repl-timeout; BGSAVE saves uncommitted data too");
  };
  const absl::Status committed = AwaitCommit(keep_waiting);
  return committed.ok() ? AwaitLeadership(keep_waiting) : committed;
}

absl::Status SyncClient::AwaitLeadership(absl::FunctionRef<absl::Status()> keep_waiting) {
  LeadershipProof proof(/*patience_ms=*/0);
  bool done = false;
  const auto advance = [&](LoopReplication& loop, ShardHost& host) {
    if (host.index != 0) return absl::OkStatus();
    const bool is_primary = loop.home().gate().is_primary();
    if (is_primary) outdated_ = proof.Advance(loop);
    done = !is_primary || proof.complete();
    return outdated_;
  };
  while (true) {
    absl::Status status = OnShards(MessageKind::kImmediate, advance, keep_waiting);
    if (status.ok() && !done) status = keep_waiting();
    if (!status.ok() || done) return status;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
}

uint64_t SyncClient::CountReplacements() const {
  uint64_t sum = 0;
  for (uint32_t loop = 0; loop < node_->loops().count(); ++loop) sum += node_->flows_of(loop).exports().replacements();
  return sum;
}

absl::Status SyncClient::AwaitCommit(absl::FunctionRef<absl::Status()> keep_waiting) {
  // Until the end of a log is known, only a commit point that covers every record will do.
  std::vector<storage::Lsn> ends(node_->shard_count(), ExportGate::kAll);
  CommitWait commit(ends.size());
  const int64_t began_ms = ReadMonoMs();
  const auto observe = [&](LoopReplication& loop, ShardHost& host) {
    storage::Lsn& end = ends[host.index];
    // A tool should look for the successor of a primary that is cut off, instead of waiting for its commit.
    constexpr int64_t kLongestDoubtMs = 2000;
    if (host.index == 0 && request_.options.rdb_only && ReadMonoMs() - began_ms > kLongestDoubtMs &&
        loop.home().gate().is_primary()) {
      if (absl::Status leads = CheckMayLead(loop); !leads.ok()) return outdated_ = leads;
    }
    if (commit.committed(host.index) >= end) return absl::OkStatus();
    if (end == ExportGate::kAll && loop.exports().Limit(host) != ExportGate::kAll) {
      // A change reaches the queue just before its record gets an LSN, under the same lock.
      const ShardGuard guard(loop.locks(), &host);
      if (guard && host.log() != nullptr) end = host.log()->end();
    }
    commit.Report(host.index, loop.exports().Limit(host, end == ExportGate::kAll ? 0 : end));
    return absl::OkStatus();
  };
  // The loops are first asked after a pause, so a busy stream costs each at most one message per millisecond.
  return commit.Await(ends, [&] {
    absl::Status status = OnShards(MessageKind::kImmediate, observe, keep_waiting);
    if (CountReplacements() != replacements_) return absl::AbortedError("this node has replaced its data");
    return status.ok() && !commit.Reached(ends) ? keep_waiting() : status;
  });
}

absl::Status SyncClient::SendRdb() {
  stage_ = Stage::kSendingRdb;
  replication_id_ =
      request_.dialect.replica ? NewReplicationId(node_->replication_id(), replacements_) : node_->replication_id();
  if (request_.dialect.missing_modules.any())
    notes_->NoteMissingModules(replication_id_, request_.dialect.missing_modules);
  std::string head = request_.psync ? fmt::format("+FULLRESYNC {} {}\r\n", replication_id_, rdb_.offset()) : "";
  absl::StatusOr<std::string> piece = head + fmt::format("${}\r\n", rdb_.size());
  for (; piece.ok() && !piece->empty(); piece = rdb_.Read()) {
    if (absl::Status status = Send(*piece); !status.ok()) return status;
  }
  heard_ms_ = ReadMonoMs();
  // Only PSYNC is acknowledged.
  stage_ = request_.psync ? Stage::kLoadingRdb : Stage::kOnline;
  return piece.status();
}

absl::Status SyncClient::SendChanges() {
  // A replica that lacks a database would go on writing to the previous one. It refuses an RDB that has it.
  const uint32_t databases = request_.dialect.replica ? std::max(kUsualDatabases, rdb_.highest_db() + 1) : UINT32_MAX;
  absl::Status status;
  while (status.ok()) {
    size_t pieces = queue_->Seal(kLook);
    if (pieces == 0) CountTraffic();
    status = pieces == 0 ? KeepAlive() : AwaitCommit([this] { return KeepAlive(); });
    if (status.ok() && pieces != 0) status = CheckModules();
    for (; status.ok() && pieces != 0; --pieces) {
      const absl::StatusOr<std::string> commands = queue_->Take();
      if (!commands.ok()) return commands.status();
      if (queue_->highest_db() >= databases) {
        return absl::AbortedError(fmt::format("database {} needs a full synchronization", queue_->highest_db()));
      }
      streamed_ += commands->size();
      status = Send(*commands);
      if (status.ok()) status = KeepAlive();
    }
  }
  return status;
}

absl::Status SyncClient::CheckModules() {
  if (!request_.dialect.replica || !request_.psync) return absl::OkStatus();
  for (const auto& [module, key] : queue_->TakeNewModules()) {
    absl::Status status = SendUnqueued(probe_.emplace(module, streamed_).commands());
    while (status.ok() && !probe_->done()) {
      pollfd input{.fd = connection_.channel->fd(), .events = POLLIN, .revents = 0};
      if (!connection_.channel->has_pending()) poll(&input, 1, static_cast<int>(kLook.count()));
      status = KeepAlive();
    }
    if (!status.ok()) return status;
    if (!std::exchange(probe_, std::nullopt)->missing()) continue;
    notes_->NoteMissingModules(replication_id_, ModuleSet().set(static_cast<size_t>(module)));
    return LacksModule(module, key);
  }
  return absl::OkStatus();
}

absl::Status SyncClient::SendUnqueued(std::string_view commands) {
  queue_->CountBypass(commands.size());
  streamed_ += commands.size();
  return Send(commands);
}

absl::Status SyncClient::KeepAlive() {
  if (queue_->ended()) return queue_->Take().status();
  const ConfigPtr config = node_->config();
  queue_->set_limit(config->output_replica);
  if ((ReadMonoMs() - sent_ms_) / 1000 >= config->repl_ping_replica_period) {
    constexpr std::string_view kPingCommand = "*1\r\n$4\r\nPING\r\n";
    if (absl::Status status = SendUnqueued(kPingCommand); !status.ok()) return status;
  }
  return ReadInput();
}

void SyncClient::CountTraffic() {
  counted_ms_ = ReadMonoMs();
  const uint64_t input = std::exchange(uncounted_input_, 0), output = connection_.channel->TakeWritten();
  if (input + output == 0) return;
  const auto count = [loop = &node_->loops().at(0), input, output] {
    loop->stats().CountReplicationInput(input);
    loop->stats().CountReplicationOutput(output);
  };
  node_->loops().Post(0, count, MessageKind::kImmediate);
}

absl::Status SyncClient::Send(std::string_view bytes) {
  if (ReadMonoMs() - counted_ms_ >= kLook.count()) CountTraffic();
  sent_ms_.store(ReadMonoMs());
  return connection_.channel->WriteAll(bytes, int64_t{node_->config()->repl_timeout} * 1000, queue_->ended());
}

absl::Status SyncClient::ReadInput() {
  std::array<char, 16384> buffer{};
  const ssize_t n = connection_.channel->Read(buffer.data(), buffer.size());
  if (n <= 0 && n != -EAGAIN) return absl::UnavailableError("it has closed the connection");
  if (n > 0) uncounted_input_ += static_cast<uint64_t>(n);
  if (!request_.dialect.replica || !request_.psync || stage_ < Stage::kLoadingRdb) return absl::OkStatus();
  if (n < 0) {
    const bool silent = (ReadMonoMs() - heard_ms_) / 1000 > node_->config()->repl_timeout;
    return silent ? absl::DeadlineExceededError("it has not acknowledged within repl-timeout") : absl::OkStatus();
  }
  heard_ms_ = ReadMonoMs();
  input_.append(buffer.data(), static_cast<size_t>(n));
  TakeAcknowledgements();
  if (input_.size() <= kMaxAcknowledgementBytes) return absl::OkStatus();
  return absl::InvalidArgumentError("it has sent something other than REPLCONF ACK");
}

// "REPLCONF ACK offset", and newlines while the replica loads.
void SyncClient::TakeAcknowledgements() {
  std::string_view rest = input_;
  for (std::vector<std::string_view> words;;) {
    rest.remove_prefix(std::min(rest.find_first_not_of("\r\n"), rest.size()));
    if (!storage::TakeResp(&rest, &words)) break;
    int64_t offset = 0;
    if (words.size() < 3 || !IsWord(words[1], "ack") || !ParseInt64(words[2], &offset)) continue;
    const uint64_t bytes = static_cast<uint64_t>(offset) - rdb_.offset();
    if (bytes > queue_->pushed()) continue;
    if (probe_) probe_->OnAck(bytes);
    acknowledged_ = bytes;
    stage_ = Stage::kOnline;
  }
  input_.erase(0, input_.size() - rest.size());
}

}  // namespace skein::node
