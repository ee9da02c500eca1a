#include "node/replication/recovery/origin_board.h"

#include <algorithm>
#include <utility>

#include "node/util/clock.h"
#include "storage/base/wall_clock.h"

namespace skein::node {

void OriginBoard::Reset(uint32_t shards) {
  const storage::MutexLock lock(&mutex_);
  entries_.assign(shards, {});
  UpdateLacksCopy();
}

void OriginBoard::Set(uint32_t shard, DataOrigin origin) {
  const storage::MutexLock lock(&mutex_);
  if (origin.shard_id.empty() && !origin.from_file) origin.source = offer_;
  entries_[shard].origin = std::move(origin);
  entries_[shard].shared.reset();
  entries_[shard].deposed = false;
  UpdateLacksCopy();
}

void OriginBoard::NoteOffer(ChainSource source) {
  const storage::MutexLock lock(&mutex_);
  offer_ = std::move(source);
}

void OriginBoard::NoteRedisMark(RedisMark mark) {
  const storage::MutexLock lock(&mutex_);
  entries_.front().origin.redis = std::move(mark);
}

void OriginBoard::NoteGuess() {
  has_guessed_.store(true);
  // The new data must not be offered under the ID of the old.
  const storage::MutexLock lock(&mutex_);
  offer_.redis_id.clear();
  entries_.front().origin.source.redis_id.clear();
}

void OriginBoard::SetSource(std::optional<std::string> source) {
  const storage::MutexLock lock(&mutex_);
  source_ = std::move(source);
  UpdateLacksCopy();
}

void OriginBoard::UpdateLacksCopy() {
  bool lacks = false;
  for (const Entry& entry : entries_) {
    const DataOrigin& origin = entry.origin;
    const std::string& from = origin.shard_id.empty() ? origin.primary_id : origin.shard_id;
    lacks |= source_.has_value() &&
             (!origin.known() || from != *source_ || origin.waived || (entry.deposed && !entry.refusing));
  }
  // All loops read its cache line.
  if (lacks != lacks_copy_->load()) lacks_copy_->store(lacks);
}

void OriginBoard::SetOutdated(uint32_t shard, storage::Lsn shared) {
  const storage::MutexLock lock(&mutex_);
  entries_[shard].shared = std::min(shared, entries_[shard].shared.value_or(shared));
}

storage::Lsn OriginBoard::RankOf(uint32_t shard, storage::Lsn end) const {
  const storage::MutexLock lock(&mutex_);
  return std::min(end, entries_[shard].shared.value_or(end));
}

void OriginBoard::NoteKeys(const storage::Shard& shard) {
  if (shard.loading()) return;
  uint64_t keys = 0, expiring = 0;
  for (const uint32_t db : shard.database_ids()) {
    keys += shard.KeyCount(db);
    expiring += shard.ExpiringKeyCount(db);
  }
  const storage::MutexLock lock(&mutex_);
  entries_[shard.index()].keys = keys;
  entries_[shard.index()].lasting_keys = keys - expiring;
}

void OriginBoard::SetRefusing(uint32_t shard, bool refusing, storage::UnixMillis snapshot_ms) {
  const storage::MutexLock lock(&mutex_);
  entries_[shard].refusing = refusing;
  entries_[shard].snapshot_ms = snapshot_ms;
  if (DataOrigin& origin = entries_[shard].origin; refusing && origin.known() && origin.shard_id.empty())
    origin.run_id = origin.promoted() ? kPromotedAndKeptRunId : kKeptRunId;
  UpdateLacksCopy();
}

void OriginBoard::SetLoadedSnapshot(storage::UnixMillis saved_ms) {
  const storage::MutexLock lock(&mutex_);
  loaded_snapshot_ms_ = saved_ms;
}

storage::UnixMillis OriginBoard::loaded_snapshot_ms() const {
  const storage::MutexLock lock(&mutex_);
  return loaded_snapshot_ms_;
}

bool OriginBoard::PrimaryMayBeNewer() const {
  constexpr int64_t kSaveTimePrecisionMs = 1000;
  const int64_t unix_offset_ms = storage::WallClock() - ReadMonoMs();
  const storage::MutexLock lock(&mutex_);
  storage::UnixMillis snapshot = 0, changed = 0;
  for (const Entry& entry : entries_) {
    const DataOrigin& origin = entry.origin;
    if (!origin.known()) continue;
    snapshot = std::max(snapshot, entry.snapshot_ms);
    changed = std::max(changed, origin.changed_ms != 0 ? origin.changed_ms : origin.current_ms + unix_offset_ms);
  }
  return snapshot != 0 && changed < snapshot + kSaveTimePrecisionMs;
}

void OriginBoard::OnTopology(const bus::Topology& topology) {
  const bus::TopologyNode& me = topology.me();
  const bool follows = !me.primary && me.primary_index < topology.nodes.size();
  const bus::TopologyNode& primary = follows ? topology.nodes[me.primary_index] : me;
  const bool has_slots = std::ranges::any_of(topology.nodes, [&](const bus::TopologyNode& node) {
    return node.slot_count != 0 && node.shard_id() == primary.shard_id();
  });
  const storage::MutexLock lock(&mutex_);
  my_id_ = me.id();
  shard_id_ = primary.shard_id();
  shard_has_slots_ = has_slots || !topology.primary_importing.empty();
  primary_down_ = primary.pfail || primary.fail;
}

void OriginBoard::Forget() {
  const storage::MutexLock lock(&mutex_);
  for (Entry& entry : entries_) {
    entry.origin = {};
    entry.refusing = false;
  }
  UpdateLacksCopy();
}

void OriginBoard::Repoint(const std::string& primary, bool by_sentinel) {
  const storage::MutexLock lock(&mutex_);
  if (source_ == primary) return;
  Entry& entry = entries_.front();
  DataOrigin& origin = entry.origin;
  origin.failed_over = by_sentinel;
  if (!by_sentinel) {
    // A replica that returns to the source of its data is protected as if it had never left.
    origin.waived = !source_.has_value() || origin.primary_id != primary;
  } else if (!source_.has_value()) {
    if (!origin.promoted()) origin.run_id = kPromotedRunId;
    origin.primary_id = primary;
    entry.deposed = true;
  } else if (origin.primary_id == *source_) {
    origin.primary_id = primary;
  }
  UpdateLacksCopy();
}

void OriginBoard::NotePromotion() {
  const storage::MutexLock lock(&mutex_);
  Entry& entry = entries_.front();
  entry.origin.run_id = entry.origin.kept() && !entry.origin.waived ? kPromotedAndKeptRunId : kPromotedRunId;
  entry.origin.waived = entry.origin.failed_over = entry.deposed = false;
  entry.origin.source = offer_ = {};
  entry.origin.redis = {};
}

DataOrigin OriginBoard::Of(uint32_t shard) const {
  const storage::MutexLock lock(&mutex_);
  return entries_[shard].origin;
}

std::vector<DataOrigin> OriginBoard::All() const {
  const storage::MutexLock lock(&mutex_);
  std::vector<DataOrigin> origins;
  origins.reserve(entries_.size());
  for (const Entry& entry : entries_) origins.push_back(entry.origin);
  return origins;
}

bool OriginBoard::Any(bool Entry::*flag) const { return std::ranges::any_of(entries_, flag); }

uint64_t OriginBoard::Sum(uint64_t Entry::*count) const {
  const storage::MutexLock lock(&mutex_);
  uint64_t sum = 0;
  for (const Entry& entry : entries_) sum += entry.*count;
  return sum;
}

bool OriginBoard::shard_has_slots() const {
  const storage::MutexLock lock(&mutex_);
  return shard_has_slots_;
}

bool OriginBoard::refusing() const {
  const storage::MutexLock lock(&mutex_);
  return Any(&Entry::refusing);
}

bool OriginBoard::foreign(uint32_t shard) const {
  const storage::MutexLock lock(&mutex_);
  const DataOrigin& origin = entries_[shard].origin;
  return origin.known() ? origin.shard_id != shard_id_ : loaded_snapshot_ms_ != 0;
}

std::optional<int64_t> OriginBoard::ElectableAsOf(uint32_t shard) const {
  const storage::MutexLock lock(&mutex_);
  const DataOrigin& origin = entries_[shard].origin;
  if (!origin.known() || origin.shard_id != shard_id_) return std::nullopt;
  // The log may end in records that the primary lacks, so its position can overstate what it has. It must not satisfy
  // a coordinated failover, and a former primary, whose log often ends that way, must not outrank the replicas.
  // RankOf prevents that once the primary has answered.
  const bool ranked = origin.primary_id != my_id_ || entries_[shard].shared.has_value();
  const bool electable = Any(&Entry::refusing) || (primary_down_ && ranked);
  return electable ? std::optional(origin.current_ms) : std::nullopt;
}

}  // namespace skein::node
