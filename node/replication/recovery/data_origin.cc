#include "node/replication/recovery/data_origin.h"

#include <algorithm>
#include <cstring>

#include "storage/log/history.h"

namespace skein::node {
namespace {

// An idle primary appends only its reign record and one time record, which has no body.
bool IsIdleReign(uint64_t bytes) {
  static const size_t kIdleBytes = storage::EncodeReignRecord({}, 0).size() + storage::kRecordHeaderSize;
  return bytes <= kIdleBytes;
}

}  // namespace

bus::copies::LogVersion VersionOf(const std::vector<storage::Reign>& history, storage::Lsn end) {
  bus::copies::LogVersion version{.first_epoch = history.empty() ? 0 : history.front().epoch};
  for (auto reign = history.rbegin(); reign != history.rend(); end = reign++->first_lsn) {
    bus::copies::LogVersion::Reign& added = version.reigns.emplace_back();
    std::memcpy(&added.id, reign->id.data(), sizeof added.id);
    added.bytes = end - std::min(end, reign->first_lsn);
    // Neither restarting nor starting from outdated files gives a primary precedence.
    added.epoch = IsIdleReign(added.bytes) || storage::IsRestored(*reign) ? 0 : reign->epoch;
  }
  return version;
}

std::optional<Replacement> JudgeByIdentity(const DataOrigin& origin, const Upstream& primary,
                                           const std::string& run_id) {
  if (!origin.known()) return Replacement::kUnrelated;
  if (origin.shard_id != primary.shard_id) return Replacement::kOtherShard;
  // A process keeps its data even if its history starts again, as after CONFIG SET appendonly.
  if (origin.run_id == run_id) return Replacement::kSameData;
  if (origin.waived) return Replacement::kUnrelated;
  return std::nullopt;
}

Replacement JudgeByHistory(const DataOrigin& origin, const Upstream& primary,
                           const std::vector<storage::Reign>& history) {
  const bus::copies::LogVersion own = VersionOf(origin.history, 0), offered = VersionOf(history, 0);
  if (SurplusOf(offered, own).has_value()) return Replacement::kSameData;
  if (origin.primary_id == primary.id) return Replacement::kLastCopy;
  // A successor is followed, unless its data descends from a later loss. This is asymmetric, so two nodes with
  // unrelated data never take over from each other in turn.
  return BeganAfterLoss(offered, own) ? Replacement::kLastCopy : Replacement::kUnrelated;
}

storage::LogPosition PositionOfData(storage::LogPosition position) {
  auto& [end, history] = position;
  for (; history.size() > 1 && IsIdleReign(end - history.back().first_lsn); history.pop_back())
    end = history.back().first_lsn;
  // Only a time record fits into these bytes. A log that ends with any other record is still ahead of one without it.
  constexpr storage::Lsn kTimeRecord = storage::kRecordHeaderSize;
  if (!history.empty()) end = std::max(end - kTimeRecord, history.back().first_lsn + storage::kRecordHeaderSize);
  return position;
}

bool IsPromotion(const storage::Reign& reign) { return reign.epoch != 0 && !storage::IsRestored(reign); }

bool HasLostRecords(const storage::LogPosition& primary, const storage::LogPosition& replica) {
  const std::optional<storage::Lsn> common =
      storage::CommonPoint(primary.history, primary.end, replica.history, replica.end);
  if (!common.has_value()) return true;
  if (*common == replica.end) return false;
  const auto next = std::ranges::lower_bound(primary.history, *common, {}, &storage::Reign::first_lsn);
  return next == primary.history.end() || !IsPromotion(*next);
}

}  // namespace skein::node
