#include "node/from_redis/psync_link.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "glog/logging.h"
#include "node/api/refusals.h"
#include "node/config/implied_aof.h"
#include "node/from_redis/handshake.h"
#include "node/replication/loop_replication.h"
#include "node/resp/client.h"
#include "storage/base/address_space.h"
#include "storage/base/wall_clock.h"

namespace skein::node {
namespace {

// The longest time between two signs of life, as in Redis.
constexpr int64_t kKeepaliveMs = 1000;
// Enough reads for all that the kernel buffers for one connection.
constexpr int kReadsBeforePromotion = 256;

// Whether a full synchronization that failed in this way would fail again.
bool IsCausedByRdb(const absl::Status& status) {
  return absl::IsUnimplemented(status) || absl::IsFailedPrecondition(status) || absl::IsDataLoss(status);
}

// A replica keeps expired keys until its primary deletes them, so only a scan can tell.
bool HasMoreLiveKeysThan(const storage::Shard& shard, uint64_t limit) {
  constexpr size_t kScanStep = 1024;
  uint64_t keys = 0, live = 0;
  for (const uint32_t db : shard.database_ids()) keys += shard.KeyCount(db);
  if (keys <= limit) return false;
  const storage::UnixMillis now = storage::WallClock();
  const auto count = [&](const storage::Entry& entry) { live += !entry.has_expiry() || entry.expire_at() > now; };
  for (const uint32_t db : shard.database_ids()) {
    uint64_t cursor = 0;
    do {
      cursor = shard.Scan(db, cursor, kScanStep, storage::kNoSlot, count);
    } while (cursor != 0 && live <= limit);
  }
  return live > limit;
}

}  // namespace

FlowStatus& PsyncLink::status() const { return *loop().copy().flow_status(0); }

// ---- Life cycle

void PsyncLink::Attach(std::unique_ptr<FlowChannel> channel, const Upstream& primary, Callbacks callbacks) {
  primary_name_ = primary.name();
  callbacks_ = std::move(callbacks);
  socket_ = std::make_unique<PrimarySocket>(&loop(), std::move(channel));
  step_ = Step::kReplconfReplies;
  PublishInfo();
  if (!socket_->Watch([this] { Pump(); })) return Fail(absl::InternalError("cannot poll the connection"));
  const LogsyncRequest self = NewRequest(*node_, 0);
  const std::string& load = loop().config().repl_diskless_load;
  const bool compressed = load.empty() || load == "disabled";  // as in Redis
  const std::vector<std::vector<std::string>> commands = ReplconfCommands(self.ip, self.port, compressed);
  replies_left_ = commands.size();
  for (const std::vector<std::string>& command : commands) socket_->Send(EncodeCommand(command));
}

void PsyncLink::Detach() {
  // The data has been dropped, or may be replaced without this link.
  if (step_ == Step::kLoaded || (step_ == Step::kRdb && !status().whole.load())) position_ = previous_ = {};
  step_ = Step::kDetached;
  paused_ = false;
  socket_.reset();
  reload_.reset();
  transfer_.reset();
  applier_.reset();
}

void PsyncLink::Forget() {
  skipped_ = {};
  position_ = previous_ = {};
  const storage::MutexLock lock(&mutex_);
  info_.reset();
}

void PsyncLink::Leave() {
  if (step_ == Step::kCommands) OnProgress();
  for (int i = 0; i < kReadsBeforePromotion && step_ == Step::kCommands; ++i) {
    if (!Pump()) break;
  }
  Detach();
  Forget();
}

void PsyncLink::Fail(const absl::Status& why) {
  Detach();
  PublishInfo();
  const auto failed = std::move(callbacks_.failed);
  failed(absl::IsUnavailable(why) ? FlowDial::Reason::kNotReady : FlowDial::Reason::kOther, std::string(TextOf(why)));
}

void PsyncLink::Stop(const std::string& why) {
  Detach();
  PublishInfo();
  position_ = previous_ = {};  // INFO keeps showing where it stopped
  const auto stopped = std::move(callbacks_.stopped);
  stopped(why);
}

void PsyncLink::PublishInfo() {
  const size_t unapplied = step_ == Step::kCommands ? socket_->input().size() : 0;
  const storage::MutexLock lock(&mutex_);
  if (!info_) info_.emplace();
  info_->position = position_;
  info_->previous = previous_;
  info_->read_offset = position_.offset + static_cast<int64_t>(unapplied);
  info_->sync_bytes = transfer_ ? transfer_->size() : 0;
}

std::optional<RedisLinkInfo> PsyncLink::Info() const {
  const storage::MutexLock lock(&mutex_);
  return info_;
}

std::optional<FlowClient> PsyncLink::Client() const {
  return socket_ == nullptr ? std::nullopt : std::optional(socket_->Client());
}

// ---- Events

void PsyncLink::Tick() {
  const int64_t now = loop().now_mono_ms();
  const auto silent = [&] {
    if (step_ == Step::kDetached || paused_) return false;
    return now - std::max(socket_->received_ms(), commands_since_ms_) > int64_t{loop().config().repl_timeout} * 1000;
  };
  // This process may have been suspended, so input may be waiting.
  if (silent()) Pump();
  if (silent()) return Fail(absl::DeadlineExceededError("nothing was received for repl-timeout"));
  if (step_ == Step::kCommands) socket_->Compact();  // the next read may be a long time away
  if (step_ < Step::kRdb || socket_->sending()) return;
  const bool due = now - socket_->sent_ms() >= kKeepaliveMs;
  if (step_ != Step::kCommands) {
    if (due) socket_->Send("\n");
    return;
  }
  // A diskless primary starts the stream at the first acknowledgement after it has noticed the end of the transfer.
  if (due || acked_offset_ != position_.offset || now - commands_since_ms_ < kKeepaliveMs) Acknowledge();
}

void PsyncLink::OnProgress() {
  if (reload_ != nullptr) {
    if (const std::optional<absl::Status> outcome = reload_->outcome()) return OnLoaded(*outcome);
    if (step_ == Step::kLoaded || reload_->full()) return;
  }
  if (!paused_) return;
  paused_ = false;
  Pump();
}

bool PsyncLink::Pump() {
  if (!Process()) return false;
  const absl::StatusOr<size_t> read = socket_->Read();
  if (!read.ok()) {
    Fail(read.status());
    return false;
  }
  if (*read == 0) return false;
  if (step_ == Step::kCommands) status().heard_ms.store(socket_->received_ms());
  if (!Process()) return false;
  if (socket_->has_pending()) node_->Post(0, [this](LoopReplication&) { Pump(); });
  return true;
}

bool PsyncLink::Process() {
  while (step_ != Step::kDetached && step_ < Step::kRdb) {
    if (step_ == Step::kFacts && !ReadFacts()) break;
    std::string_view rest = socket_->input();
    const absl::StatusOr<std::optional<std::string_view>> line = TakePsyncLine(&rest);
    socket_->Consume(socket_->input().size() - rest.size());
    if (!line.ok()) Fail(line.status());
    if (!line.ok() || !line->has_value()) break;
    OnLine(**line);
  }
  if (step_ == Step::kRdb && !paused_) FeedRdb();
  if (step_ == Step::kCommands && !paused_) ApplyCommands();
  if (step_ == Step::kDetached) return false;
  socket_->set_reading(!paused_);
  return !paused_;
}

// ---- Handshake

void PsyncLink::OnLine(std::string_view line) {
  if (step_ == Step::kPsyncReply) return OnPsyncReply(line);
  if (step_ == Step::kRdbHead) return BeginFullSync(line);
  // The primary refuses PSYNC while it has replies to send.
  if (--replies_left_ != 0) return;
  valkey_ = line == "+OK";
  step_ = Step::kFacts;
  announced_ = {};
  socket_->Send(FactsRequest());
}

bool PsyncLink::ReadFacts() {
  std::string_view rest = socket_->input();
  absl::StatusOr<std::optional<PrimaryFacts>> facts = TakeFacts(&rest);
  if (!facts.ok()) Fail(facts.status());
  if (!facts.ok() || !facts->has_value()) return false;
  socket_->Consume(socket_->input().size() - rest.size());
  facts_ = **std::move(facts);
  if (facts_.loading || facts_.link_down) {
    Fail(absl::UnavailableError(facts_.loading ? "it is loading its data" : "it has no link to its own primary"));
    return false;
  }
  // If possible, the decision precedes PSYNC, which makes the primary start a snapshot.
  if ((!facts_.run_id.empty() || loop().copy().holds_last_copy()) && !Vet()) return false;
  step_ = Step::kPsyncReply;
  socket_->Send(EncodeCommand(PsyncCommand(position_)));
  return true;
}

DataOrigin PsyncLink::Origin() const {
  const storage::Log* const log = host().log();
  // A restarted primary has a new replication ID, too.
  return {.shard_id = {},
          .primary_id = primary_name_,
          .run_id = kRedisRunIdPrefix + (facts_.run_id.empty() ? announced_.replid : facts_.run_id),
          .history = log == nullptr ? std::vector<storage::Reign>() : log->history(),
          .current_ms = loop().now_mono_ms()};
}

bool PsyncLink::Vet() {
  OriginBoard& origins = loop().copy().origins();
  const DataOrigin own = origins.Of(0);
  const storage::Log* const log = host().log();
  if (facts_.run_id.empty()) facts_.position = announced_;
  const bool paused_long = loop().now_mono_ms() - stream_ms_ >= int64_t{loop().config().repl_backlog_ttl} * 1000;
  CopyFacts copy{
      .position = {own.redis.replid, own.redis.offset},
      .exact = !own.redis.replid.empty() &&
               (log == nullptr ? !own.from_file : PositionOfData({log->end(), log->history()}).end <= own.redis.lsn),
      .lasting_keys = origins.lasting_keys(),
      .refusing = own.kept(),
      .promoted = own.promoted(),
      .failed_over = own.failed_over,
      .from_cache = StaysCache(own.source, {facts_.transient}, IsTransient(loop().config())),
      .same_process = own.run_id == Origin().run_id,
      .explains_new_history = !position_.replid.empty() &&
                              (facts_.upstream != upstream_ || (paused_long && loop().config().repl_backlog_ttl != 0)),
      .has_more_live_keys_than = [this](uint64_t limit) {
        const ShardGuard guard(loop().locks(), &host(), ShardGuard::Mode::kWait);
        return !guard || HasMoreLiveKeysThan(*host().shard(), limit);
      }};
  // A primary loses data only with its process, but a replica also when it synchronizes.
  const bool unchanged = copy.same_process && !facts_.is_replica && own.source.redis_id == facts_.run_id;
  Replacement relation = Replacement::kUnrelated;
  if (!announced_.replid.empty() && announced_.replid == position_.replid) {
    relation = Replacement::kSameData;
  } else if (own.known() && !own.waived && !unchanged && !host().loading()) {
    if (MayHaveLostWrites(facts_, copy)) {
      relation = Replacement::kLastCopy;
    } else if (copy.from_cache && !announced_.replid.empty()) {
      copy.from_cache = StaysCache(own.source, {facts_.transient}, /*own_transient=*/false);
      if (MayHaveLostWrites(facts_, copy)) origins.NoteGuess();
    }
  }
  const DiscardVerdict verdict = JudgeFullSync({relation, origins.has_keys(), /*shard_has_slots=*/true});
  origins.SetRefusing(0, !verdict.allowed());
  if (!verdict.allowed()) {
    Fail(absl::FailedPreconditionError(std::string(verdict.refusal)));
    return false;
  }
  if (!announced_.replid.empty() && verdict.keep_files) loop().copy().file_keeper().Request();
  return true;
}

void PsyncLink::OnPsyncReply(std::string_view line) {
  const absl::StatusOr<PsyncReply> reply = ParsePsyncReply(line, position_);
  if (!reply.ok()) return Fail(reply.status());
  const std::string at = fmt::format("replication ID {}, offset {}", reply->position.replid, reply->position.offset);
  announced_ = reply->position;
  if (reply->full) {
    if (!Vet()) return;
    LOG(INFO) << "full synchronization with a Redis or Valkey primary: " << at;
    step_ = Step::kRdbHead;
    status().synced_bytes.store(0);
    status().heard_ms.store(-1);  // the node is not ready
    return callbacks_.state(FlowState::kSync);
  }
  LOG(INFO) << "partial resynchronization with a Redis or Valkey primary: " << at;
  if (reply->position.replid != position_.replid) previous_ = std::exchange(position_, reply->position);
  BeginCommands();
}

// ---- Full synchronization

void PsyncLink::BeginFullSync(std::string_view head) {
  absl::StatusOr<RdbTransfer> transfer = BeginRdbTransfer(head);
  if (!transfer.ok()) return Fail(transfer.status());
  transfer_ = *std::move(transfer);
  FullSync& sync = loop().copy().full_sync();
  absl::StatusOr<std::unique_ptr<FullSync::Transfer>> reload =
      sync.Begin(loop(), {.staging = sync.StagingOf(0, /*source=*/std::nullopt, announced_.replid), .plain = true});
  if (!reload.ok()) return Fail(reload.status());
  reload_ = *std::move(reload);
  step_ = Step::kRdb;
  socket_->set_batching(true);
  PublishInfo();
}

void PsyncLink::FeedRdb() {
  std::string_view rest = socket_->input();
  const std::string_view bytes = transfer_->Take(&rest);
  socket_->Consume(socket_->input().size() - rest.size());
  reload_->Feed(bytes);
  paused_ = reload_->full() || transfer_->done();
  if (!transfer_->done()) return;
  step_ = Step::kLoaded;
  socket_->set_batching(false);
  reload_->Finish();
}

void PsyncLink::OnLoaded(const absl::Status& result) {
  loop().FreshenClock();
  if (!result.ok()) {
    const std::string why = "the full synchronization has failed: " + std::string(TextOf(result));
    return IsCausedByRdb(result) ? Stop(why) : Fail(absl::AbortedError(why));
  }
  db_ = reload_->stream_db();
  skipped_ = reload_->TakeSkipped();
  reload_.reset();
  transfer_.reset();
  position_ = announced_;
  previous_ = {};
  BeginCommands();
  Pump();
}

// ---- Commands

void PsyncLink::BeginCommands() {
  step_ = Step::kCommands;
  paused_ = false;
  reader_ = CommandReader();
  stream_ms_ = commands_since_ms_ = loop().now_mono_ms();
  upstream_ = facts_.upstream;
  status().heard_ms.store(commands_since_ms_);
  OriginBoard& origins = loop().copy().origins();
  const bool by_process = !facts_.run_id.empty() && !facts_.is_replica;
  const ChainSource source{facts_.transient, by_process ? facts_.run_id : position_.replid};
  // Replicas learn the source in their handshake.
  if (const std::string former = origins.Of(0).source.redis_id; !former.empty() && former != source.redis_id)
    loop().CloseSenders(0, "this node's primary has changed");
  origins.NoteOffer(source);
  origins.Set(0, Origin());
  PublishMark();
  PublishInfo();
  Acknowledge();
  callbacks_.state(FlowState::kConnected);
}

void PsyncLink::ApplyCommands() {
  if (socket_->input().empty()) return;
  const ShardGuard guard(loop().locks(), &host());
  if (guard && !applier_)
    applier_.emplace(&host(), &loop().replicated_writes(), node_->data_control().Options(loop().config()), check_, db_,
                     valkey_, &skipped_);
  size_t prefetched = 0;  // bytes at the start of the input
  while (true) {
    // The primary's output buffer takes what this node has no room for.
    paused_ = !guard || !host().HasRoomForRecords();
    if (paused_) break;
    const absl::StatusOr<size_t> size = reader_.Next(socket_->input());
    if (size.ok() && *size == 0) break;
    if (const absl::Status room = storage::CheckAllocation(storage::kCopiesOfWrite * size.value_or(0)); !room.ok()) {
      return Fail(room);
    }
    // A lone command has no other whose cache misses could overlap with its own.
    if (prefetched == 0 && size.ok() && *size < socket_->input().size())
      prefetched = applier_->Prefetch(socket_->input());
    if (const absl::Status applied = size.ok() ? applier_->Apply(reader_) : size.status(); !applied.ok()) {
      return Stop(fmt::format("at offset {}: {}", position_.offset, TextOf(applied)));
    }
    socket_->Consume(*size);
    prefetched -= std::min(prefetched, *size);
    position_.offset += static_cast<int64_t>(*size);
    stream_ms_ = socket_->received_ms();
    db_ = applier_->db();
  }
  // Pings advance the offset too, but a primary that lacks only those has lost nothing.
  if (host().log() == nullptr || host().log()->end() != marked_lsn_) PublishMark();
  PublishInfo();
  if (applier_ && applier_->TakeAckRequest()) Acknowledge();
}

void PsyncLink::PublishMark() {
  marked_lsn_ = host().log() == nullptr ? 0 : host().log()->end();
  loop().copy().origins().NoteRedisMark({position_.replid, position_.offset, marked_lsn_});
}

void PsyncLink::Acknowledge() {
  if (socket_->sending()) return;  // a later tick makes up for it
  acked_offset_ = position_.offset;
  socket_->Send(EncodeCommand({"REPLCONF", "ACK", std::to_string(acked_offset_)}));
}

}  // namespace skein::node
