// The connection to a Redis or Valkey primary: handshake, full synchronization, command stream and acknowledgements.
#ifndef SKEIN_NODE_FROM_REDIS_PSYNC_LINK_H_
#define SKEIN_NODE_FROM_REDIS_PSYNC_LINK_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/from_redis/command_applier.h"
#include "node/from_redis/command_reader.h"
#include "node/from_redis/primary_facts.h"
#include "node/from_redis/primary_socket.h"
#include "node/replication/host.h"
#include "node/replication/receive/full_sync.h"
#include "node/replication/receive/redis_link.h"
#include "node/resp/rdb_transfer.h"
#include "storage/base/mutex.h"

namespace skein::node {

struct FlowStatus;

class PsyncLink final : public RedisLink {
 public:
  PsyncLink(ReplicationHost* node, CommandCheck check) : node_(node), check_(check) {}

  void Attach(std::unique_ptr<FlowChannel> channel, const Upstream& primary, Callbacks callbacks) override;
  void Detach() override;
  void Forget() override;
  void Leave() override;
  void Tick() override;
  void OnProgress() override;
  std::optional<FlowClient> Client() const override;
  std::optional<RedisLinkInfo> Info() const override;

 private:
  // What the link waits for.
  enum class Step : uint8_t { kDetached, kReplconfReplies, kFacts, kPsyncReply, kRdbHead, kRdb, kLoaded, kCommands };

  LoopReplication& loop() const { return node_->flows_of(0); }
  ShardHost& host() const { return node_->shards().at(0); }
  FlowStatus& status() const;

  // Processes the input, reads more and processes that. False: there is nothing more to do for now.
  bool Pump();
  // Processes as much of the input as possible. False: the link has ended, or is paused.
  bool Process();
  void OnLine(std::string_view line);
  // Returns false if the replies have not arrived, or the link has ended.
  bool ReadFacts();
  void OnPsyncReply(std::string_view line);
  // The origin that the data has once it comes from this connection.
  DataOrigin Origin() const;
  // Asks the discard policy whether the primary's data may replace this node's. If not, the link fails.
  bool Vet();

  void BeginFullSync(std::string_view head);
  void FeedRdb();
  void OnLoaded(const absl::Status& result);

  void BeginCommands();
  void ApplyCommands();
  void PublishMark();
  void Acknowledge();

  void Fail(const absl::Status& why);
  void Stop(const std::string& why);
  void PublishInfo();

  ReplicationHost* const node_;
  const CommandCheck check_;

  // These outlive a connection.
  RedisPosition position_, previous_;
  uint32_t db_ = 0;  // selected at position_
  storage::SkipLog skipped_;
  std::string upstream_;   // PrimaryFacts::upstream when the stream last began
  int64_t stream_ms_ = 0;  // when position_ last advanced, or the stream began

  Step step_ = Step::kDetached;
  std::string primary_name_;
  Callbacks callbacks_;
  std::unique_ptr<PrimarySocket> socket_;
  bool paused_ = false;  // nothing is read until the lock is free, or the log or the reload has room
  size_t replies_left_ = 0;
  bool valkey_ = false;
  PrimaryFacts facts_;
  storage::Lsn marked_lsn_ = 0;  // the end of the log when the RedisMark was last published
  RedisPosition announced_;      // by FULLRESYNC
  std::optional<RdbTransfer> transfer_;
  std::unique_ptr<FullSync::Transfer> reload_;
  CommandReader reader_;
  std::optional<CommandApplier> applier_;
  int64_t commands_since_ms_ = 0, acked_offset_ = 0;

  mutable storage::Mutex mutex_;
  std::optional<RedisLinkInfo> info_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_PSYNC_LINK_H_
