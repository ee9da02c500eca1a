#include "ops/admin/archive/track.h"

#include <utility>
#include <vector>

#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/patience.h"

namespace skein::admin {
namespace {

constexpr std::chrono::seconds kSegmentInterval(4), kFeedSilence(30), kStopTimeout(1);

// Asks a primary which databases are whole, because its log shows that only for databases with keys.
class WholeDatabaseWatch {
 public:
  WholeDatabaseWatch(const Address& primary, const Access& access, ChainWriter* writer)
      : node_(access, primary, ClusterMap()), writer_(writer), observed_(writer->chain().until) {}

  // Asks once per second, or at once if it is `urgent`. A change is dated to the previous answer, so it is never
  // recorded too late. For the same reason, a failure can be left to the next call.
  void Poll(bool urgent) {
    if (!sharded_ || (!urgent && Clock::now() < next_)) return;
    const absl::StatusOr<Reply> info = node_.Call(node_.entry(), {"INFO", "server", "cluster"});
    next_ = Clock::now() + std::chrono::seconds(1);
    if (!info.ok()) return;
    writer_->NoteWhole(observed_, WholeDatabasesIn(info->text));
    observed_ = InfoNumber(info->text, "server_time_usec") / 1000;
    sharded_ = InfoNumber(info->text, "cluster_enabled") != 0;
  }

 private:
  Cluster node_;
  ChainWriter* const writer_;
  UnixMillis observed_;  // by the primary's clock
  Clock::time_point next_;
  bool sharded_ = true;
};

}  // namespace

Track::Track(Address primary, Access access, std::unique_ptr<Store> archive, Chain chain)
    : primary_(std::move(primary)), access_(std::move(access)), archive_(std::move(archive)), chain_name_(chain.name) {
  const absl::Status started = thread_.Start("follow", [this, chain = std::move(chain)]() mutable {
    const absl::Status status = Run(std::move(chain));
    const storage::MutexLock lock(&mutex_);
    outcome_ = status;
  });
  if (started.ok()) return;
  const storage::MutexLock lock(&mutex_);
  outcome_ = started;
}

Track::~Track() {
  Stop();
  thread_.Join();
}

std::optional<Chain> Track::TakeProgress() {
  const storage::MutexLock lock(&mutex_);
  return std::exchange(progress_, std::nullopt);
}

std::optional<absl::Status> Track::outcome() const {
  const storage::MutexLock lock(&mutex_);
  return outcome_;
}

absl::Status Track::Run(Chain chain) {
  std::vector<std::string> positions;
  positions.reserve(chain.logs.size());
  for (const Chain::Log& log : chain.logs) positions.push_back(log.position);
  ASSIGN_OR_RETURN(ChangeFeed feed, ChangeFeed::Open(primary_, access_, positions, /*snapshot=*/true));
  connected_ = true;
  ChainWriter writer(archive_.get(), std::move(chain), feed);
  absl::Status feed_error;
  RETURN_IF_ERROR(Follow(feed, writer, &feed_error));
  if (writer.has_progress()) RETURN_IF_ERROR(Commit(writer));
  writer.Abandon();
  return feed_error;
}

absl::Status Track::Follow(ChangeFeed& feed, ChainWriter& writer, absl::Status* feed_error) {
  Clock::time_point heard = Clock::now(), next_commit = heard, stop_by = Clock::time_point::max();
  uint64_t last_request = 0;
  WholeDatabaseWatch databases(primary_, access_, &writer);
  while (Clock::now() < stop_by) {
    if (stopping_ && last_request == 0) {
      last_request = feed.RequestCheckpoint().value_or(1);
      stop_by = Clock::now() + kStopTimeout;
    }
    const absl::StatusOr<std::optional<FeedMessage>> next = feed.Next(std::chrono::milliseconds(100));
    *feed_error = next.status();
    if (!next.ok()) break;
    if (const std::optional<FeedMessage>& message = *next) {
      RETURN_IF_ERROR(writer.Add(*message));
      heard = Clock::now();
      if (message->kind == FeedMessage::Kind::kCheckpoint) {
        const bool last = last_request != 0 && message->number >= last_request;
        databases.Poll(/*urgent=*/last || heard >= next_commit);
        if (last) break;
      }
    } else if (writer.chain().from != 0 && Clock::now() - heard > kFeedSilence) {  // a snapshot may wait for a save
      *feed_error = absl::UnavailableError(primary_.Text() + ": the change feed has stalled");
      break;
    }
    if (writer.has_progress() && writer.at_checkpoint() && Clock::now() >= next_commit) {
      RETURN_IF_ERROR(Commit(writer));
      heard = Clock::now();
      next_commit = heard + kSegmentInterval;
    }
  }
  return absl::OkStatus();
}

absl::Status Track::Commit(ChainWriter& writer) {
  RETURN_IF_ERROR(writer.Commit());
  const storage::MutexLock lock(&mutex_);
  progress_ = writer.chain();
  return absl::OkStatus();
}

}  // namespace skein::admin
