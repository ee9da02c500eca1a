#include "node/sync/sync_client.h"

#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/start.h"
#include "node/replication/loop_replication.h"
#include "node/sync/change_text.h"

namespace skein::node {
namespace {

// How often a waiting thread looks whether its client is still there.
constexpr std::chrono::milliseconds kLook(50);
constexpr size_t kFilePieceBytes = size_t{256} << 10;

}  // namespace

SyncClient::SyncClient(ReplicationHost* node, NewFlow connection, ReplconfOptions wishes, bool psync,
                       std::mutex* saving)
    : node_(node),
      connection_(std::move(connection)),
      described_{.id = connection_.client_id,
                 .addr = connection_.addr,
                 .laddr = connection_.channel->Address(/*peer=*/false),
                 .fd = connection_.channel->fd(),
                 .created_ms = connection_.created_ms,
                 .account = connection_.account},
      wishes_(wishes),
      psync_(psync),
      saving_(saving),
      sent_ms_(ReadMonoMs()),
      thread_([this] { Run(); }) {}

void SyncClient::End(std::string_view why) {
  feed_->End(why);
  queue_->Interrupt();
}

FlowClient SyncClient::Describe() const {
  FlowClient client = described_;
  client.last_io_ms = sent_ms_.load();
  client.output = feed_->bytes();
  return client;
}

void SyncClient::Run() {
  pthread_setname_np(pthread_self(), "sync");
  const absl::Status status = Serve();
  feed_->End(status.ok() ? "it has its RDB" : TextOf(status));
  const absl::Status why = feed_->Take({}).status();
  LOG(INFO) << "SYNC of " << described_.addr << " has ended: " << why.message();
  // The place is free when the client sees the end of its connection.
  connection_.admission = Admission();
  finished_.store(true);
  connection_.channel.reset();
}

absl::Status SyncClient::Serve() {
  absl::StatusOr<std::unique_ptr<storage::File>> file = Save();
  if (!file.ok()) {
    Buffer error;
    ReplyWriter(&error, 2).Error("ERR the RDB for SYNC could not be written: " + std::string(file.status().message()));
    Send(error.view()).IgnoreError();  // the connection ends either way
    return file.status();
  }
  if (absl::Status status = SendFile(**file); !status.ok() || wishes_.rdb_only) return status;
  file->reset();
  return SendChanges();
}

// The RDB goes through a file because a snapshot that waited for a slow client would hold up writers.
absl::StatusOr<std::unique_ptr<storage::File>> SyncClient::Save() {
  const std::lock_guard one_at_a_time(*saving_);
  // So would one that has begun on some shards, and waits behind another save on the rest.
  while (node_->data().saver()->status().running != storage::SaveStatus::Kind::kNone) {
    if (!queue_->WaitUntil(storage::SavePace::Clock::now() + kLook)) return absl::CancelledError("cancelled");
    if (absl::Status status = SkipInput(); !status.ok()) return status;
  }
  const ConfigPtr config = node_->config();
  const storage::SaveOptions options = SaveOptionsOf(*config);
  const std::string path = storage::JoinPath(config->dir, "sync-" + node_->run_id() + ".tmp");
  storage::FileSystem& fs = *storage::RealFileSystem();
  auto to_write = fs.Open(path, storage::FileSystem::Mode::kReplace);
  if (!to_write.ok()) return to_write;
  auto to_read = fs.Open(path, storage::FileSystem::Mode::kRead);
  absl::Status status = fs.RemoveFile(path);
  if (status.ok() && to_read.ok()) status = SaveInto(*std::move(to_write), options);
  if (!status.ok()) return status;
  return to_read;
}

absl::Status SyncClient::SaveInto(std::unique_ptr<storage::File> file, const storage::SaveOptions& options) {
  storage::SaverEnv env;
  env.shards = node_->shard_count();
  env.run_on_shard = [node = node_](uint32_t shard, std::function<void(storage::Shard&)> fn) {
    node->Post(node->LoopOf(shard),
               [shard, fn = std::move(fn)](LoopReplication& loop) { fn(*loop.node().shards().at(shard).shard()); });
  };
  // This is asked at the instant of a shard's snapshot, so the changes begin where the RDB ends. The file is told no
  // place: it will not lie beside these logs.
  env.place_of = [this](const storage::Shard& shard) {
    if (shard.log() != nullptr) offset_ += shard.log()->end();
    if (!wishes_.rdb_only) {
      LoopReplication& home = node_->flows_of(node_->LoopOf(shard.index()));
      storage::Shard* const locked = node_->shards().at(shard.index()).shard();
      home.AddReader(shard.index(), std::make_unique<ChangeTap>(locked, feed_, home.config().repl_backlog_size));
    }
    return std::optional<storage::LogPlace>();
  };
  storage::SaveRun::Plan plan;
  plan.kind = storage::SaveStatus::Kind::kRdb;
  plan.options = options;
  plan.into = std::move(file);
  plan.without_keys = wishes_.without_keys;
  plan.rate = [node = node_] { return node->config()->snapshot_max_rate; };
  plan.queue = queue_;
  plan.progress = std::make_shared<storage::SaveProgress>();
  for (uint32_t shard = 0; shard < env.shards; ++shard) {
    plan.shards.push_back(shard);
    plan.progress->budgets.push_back(std::make_shared<storage::SnapshotBudget>(
        options.buffer_limit, [loops = &node_->loops()] { loops->NotifyProgress(); }));
  }
  return storage::SaveRun(env, std::move(plan)).Execute();
}

absl::Status SyncClient::SendFile(storage::File& file) {
  const absl::StatusOr<uint64_t> size = file.Size();
  if (!size.ok()) return size.status();
  std::string piece = psync_ ? "+FULLRESYNC " + node_->replication_id() + " " + std::to_string(offset_) + "\r\n" : "";
  absl::Status status = Send(piece + "$" + std::to_string(*size) + "\r\n");
  for (uint64_t at = 0; status.ok() && at < *size; at += piece.size()) {
    piece.resize(std::min<uint64_t>(kFilePieceBytes, *size - at));
    const absl::StatusOr<size_t> read = file.ReadAt(at, piece.data(), piece.size());
    if (!read.ok()) return read.status();
    if (*read != piece.size()) return absl::DataLossError("the RDB is shorter than it was written");
    status = Send(piece);
  }
  return status;
}

absl::Status SyncClient::SendChanges() {
  ChangeText text;
  absl::Status status;
  while (status.ok()) {
    const absl::StatusOr<std::string> records = feed_->Take(kLook);
    if (!records.ok()) return records.status();
    std::string out;
    status = text.Append(*records, &out);
    if (out.empty() && (ReadMonoMs() - sent_ms_) / 1000 >= node_->config()->repl_ping_replica_period) {
      storage::AppendResp({"PING"}, &out);
    }
    if (status.ok() && !out.empty()) status = Send(out);
    if (status.ok()) status = SkipInput();
  }
  return status;
}

absl::Status SyncClient::Send(std::string_view bytes) {
  sent_ms_.store(ReadMonoMs());
  return connection_.channel->WriteAll(bytes, int64_t{node_->config()->repl_timeout} * 1000, feed_->ended());
}

absl::Status SyncClient::SkipInput() const {
  char buffer[16384];
  const ssize_t n = connection_.channel->Read(buffer, sizeof buffer);
  return n > 0 || n == -EAGAIN ? absl::OkStatus() : absl::UnavailableError("it has closed the connection");
}

}  // namespace skein::node
