#include "node/replication/recovery/copy_files.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "glog/logging.h"
#include "node/config/commit_modes.h"
#include "node/config/implied_aof.h"
#include "node/config/start.h"
#include "node/replication/loop_replication.h"
#include "storage/folder/copy_id.h"
#include "storage/folder/ownership.h"
#include "storage/folder/placed_snapshot.h"
#include "storage/log/record_log.h"

namespace skein::node {
namespace {

bus::LogTip TipOf(const std::vector<storage::Reign>& history, storage::Lsn end) {
  bus::LogTip tip{.end = end};
  for (const storage::Reign& reign : history) {
    tip.epoch = std::max(tip.epoch, reign.epoch);
    std::memcpy(&tip.reign, reign.id.data(), sizeof tip.reign);
  }
  return tip;
}

// Standalone servers can share a directory if their data files have different names. The file stays with the data:
// CONFIG SET dir moves the next snapshot, but not the AOF.
std::string StandaloneOriginPath(const Config& config) {
  return storage::JoinPath(config.appendonly ? DataSetOptionsOf(config).dir : config.dir,
                           config.dbfilename + ".origin");
}

}  // namespace

void CopyFiles::Load(const storage::DataSetOptions& options, storage::UnixMillis snapshot_ms, bool quorum) {
  std::vector<std::vector<storage::Reign>> histories(node_->shard_count());
  node_->OnAllLoops([&](LoopReplication& loop) {
    for (const ShardHost* host : loop.home().hosts()) {
      copy_->origins().NoteKeys(*host->shard());
      if (host->log() != nullptr) histories[host->index] = host->log()->history();
    }
  });
  if (const ConfigPtr config = node_->config(); !config->cluster_enabled) {
    first_path_ = StandaloneOriginPath(*config);
    DataOrigin origin = origin_file_.Load(options, first_path_, histories).front();
    origin.from_file = true;
    if (!config->replicaof.empty()) configured_primary_ = config->replicaof[0] + ":" + config->replicaof[1];
    // Only an address that the previous process has neither followed nor started with is a new choice of the operator.
    const std::vector<std::string> former = absl::StrSplit(origin.primary_id, ',', absl::SkipEmpty());
    origin.waived = !configured_primary_.empty() && std::ranges::count(former, configured_primary_) == 0;
    edited_primary_ = origin.waived;
    uses_snapshot_ = snapshot_ms != 0;
    // Data with another history must not pass for a copy.
    origin.primary_id = origin.primary_id.substr(0, origin.history.empty() ? 0 : origin.primary_id.find(','));
    copy_->origins().Set(0, std::move(origin));
    if (!configured_primary_.empty()) copy_->origins().SetSource(configured_primary_);
    return;
  }
  std::vector<storage::Lsn> ends;
  std::vector<storage::LogPosition> logs;
  for (uint32_t shard = 0; shard < histories.size(); ++shard) {
    ends.push_back(node_->ShardEnd(shard));
    logs.push_back({ends.back(), histories[shard]});
  }
  if (node_->data().report().restored ||
      std::ranges::all_of(histories, [](const auto& history) { return history.empty(); }))
    copy_->origins().SetLoadedSnapshot(snapshot_ms);
  if (node_->data().logged()) loaded_ = std::make_shared<const bus::LoadedCopy>(DescribeLoaded(options, logs));
  kind_switch_.Load(options, quorum);
  synced_offsets_.Load(options, StoredId(), ends);
  std::vector<DataOrigin> origins =
      origin_file_.Load(options, storage::NodeFilePath(options, "data-origin"), histories);
  for (uint32_t shard = 0; shard < origins.size(); ++shard) copy_->origins().Set(shard, std::move(origins[shard]));
}

bus::LoadedCopy CopyFiles::DescribeLoaded(const storage::DataSetOptions& options,
                                          const std::vector<storage::LogPosition>& logs) const {
  bus::LoadedCopy loaded;
  bool untouched = true;
  for (const storage::LogPosition& log : logs) {
    loaded.offset += log.end;
    untouched &= log.history.empty() || node_->data().report().restored;
    const storage::LogPosition data = PositionOfData(log);
    loaded.last_writes.push_back(TipOf(data.history, data.end));
  }
  const std::optional<storage::PlacedSnapshot> placed = storage::FindPlacedSnapshot(options);
  // A node that has run without an AOF has kept no record of its own snapshots.
  loaded.placed =
      placed.has_value() && untouched && placed->sum_of_ends == loaded.offset && !storage::IsMarkedInMemory(options);
  if (loaded.placed) {
    for (const auto& [epoch, end] : placed->replaced) loaded.replaced.push_back({.epoch = epoch, .end = end});
  } else if (const absl::Status removed = storage::NotePlacedSnapshot(options, std::nullopt); !removed.ok()) {
    LOG(WARNING) << removed.message();
  }
  return loaded;
}

void CopyFiles::UpdateOrigins(const bus::Topology& topology) {
  const ConfigPtr config = node_->config();
  // The flags come first: comparing the shard IDs of a large cluster costs more than the rest of a tick.
  const auto& nodes = topology.nodes;
  const bool paired = topology.me().primary_index != bus::kNobody ||
                      std::ranges::find(nodes, 0, &bus::TopologyNode::primary_index) != nodes.end();
  const bool alone = !paired && std::ranges::count(nodes, topology.me().shard_id(), &bus::TopologyNode::shard_id) == 1;
  // While the storage shard count changes, a restart would load the previous data, which the file describes.
  if (alone || node_->data().aside()) return;
  constexpr int64_t kShortestPeriodMs = 1000;
  std::vector<DataOrigin> origins = copy_->origins().All();
  if (!node_->data().logged()) {
    // A restart would load an RDB file, which must count as too old for an election.
    constexpr int64_t kYearMs = int64_t{365} * 24 * 3600 * 1000;
    for (DataOrigin& origin : origins) origin.current_ms = -kYearMs;
  }
  origin_file_.Save(std::move(origins), std::max(kShortestPeriodMs, config->cluster_node_timeout / 2));
}

std::optional<DataOrigin> CopyFiles::PrepareStandaloneOrigin() {
  DataOrigin origin = copy_->origins().Of(0);
  // Caches may share a dbfilename with the owner of the file.
  const ConfigPtr config = node_->config();
  if (!origin.known() || node_->data().aside() || (IsTransient(*config) && !uses_snapshot_)) return std::nullopt;
  // An edit of replicaof stays a new choice until that primary's data has arrived.
  if (!origin.waived) edited_primary_ = false;
  if (!edited_primary_) origin.primary_id += "," + configured_primary_;
  origin.current_ms = 0;  // Only elections need the age.
  std::vector<std::string> paths = {StandaloneOriginPath(*config)};
  // A restart finds the AOF whether or not a new dbfilename has been saved.
  if (config->appendonly && paths.front() != first_path_) paths.push_back(first_path_);
  origin_file_.MoveTo(paths);
  return origin;
}

void CopyFiles::UpdateStandaloneOrigin(bool following) {
  constexpr int64_t kRedisMarkPeriodMs = 1000;
  // A restart without replicaof is a promotion too.
  if (!following && copy_->origins().Of(0).known()) copy_->origins().NotePromotion();
  if (const std::optional<DataOrigin> origin = PrepareStandaloneOrigin())
    origin_file_.Save({*origin}, kRedisMarkPeriodMs);
}

void CopyFiles::SavePromotion() {
  copy_->origins().NotePromotion();
  if (const std::optional<DataOrigin> origin = PrepareStandaloneOrigin()) origin_file_.Save({*origin}, /*period_ms=*/0);
}

void CopyFiles::AfterPromotionSaved(OriginFile::Done done) {
  // A cache loses its writes in a restart anyway.
  origin_file_.AfterSave([done = std::move(done), needed = !IsTransient(*node_->config())](const absl::Status& saved) {
    if (saved.ok() || !needed) return done(absl::OkStatus());
    done(absl::FailedPreconditionError(
        "cannot record the promotion, so a restart could discard new writes: " + std::string(saved.message()) +
        "; this node neither replicates nor accepts writes until you repeat the command"));
  });
}

void CopyFiles::SaveRedisMark() {
  if (first_path_.empty() || copy_->origins().Of(0).redis.replid.empty()) return;
  if (const std::optional<DataOrigin> origin = PrepareStandaloneOrigin()) origin_file_.SaveAfterStop({*origin});
}

void CopyFiles::UpdateSyncedOffsets(const bus::QuorumStatus& quorum) {
  if (!copy_->CheckComplete().ok()) return;
  const bool wanted = quorum.governed || ModeOf(*node_->config()).governed;
  std::vector<storage::Lsn> durable, ends;
  for (const ShardHost* host : node_->shards().hosts()) {
    const storage::Log* const log = host->current_log();
    if (log == nullptr) return;
    durable.push_back(log->durable());
    ends.push_back(node_->ShardEnd(host->index));
  }
  synced_offsets_.Tend(wanted ? StoredId() : 0, durable, ends, quorum.verified || !quorum.governed);
}

bus::CopyReport CopyFiles::Report(bool recovering) const {
  bus::CopyReport report{.folder = folder_id_.get(),
                         .whole = copy_->CheckComplete().ok() && !recovering,
                         .replicas = node_->shards().copies().Report(ReadMonoMs()),
                         .shortened = synced_offsets_.shortened(),
                         .probe = node_->shards().copies().last_probe()};
  report.asks_for_promise = node_->shards().copies().lease().AsksForPromise(report.probe);
  report.kind = folder_id_.kind();
  report.loaded = loaded_;
  report.from_snapshot = copy_->origins().loaded_snapshot_ms() != 0;
  report.emptied = !report.whole && kind_switch_.emptied();
  if (report.folder == 0 || !report.whole) return report;
  for (const ShardHost* host : node_->shards().hosts()) {
    const auto* const log = dynamic_cast<const storage::RecordLog*>(host->current_log());
    if (log == nullptr) {
      report.whole = report.kind == bus::CopyKind::kDisk;  // without logs it cannot lead
      report.logs.clear();
      report.durable.clear();
      break;
    }
    const storage::Lsn kept = node_->shards().copies().confirms_applied() ? log->written() : log->durable();
    const storage::Lsn end = node_->ShardEnd(host->index);
    report.durable.push_back(std::min(kept, end));
    report.logs.push_back(TipOf(log->HistoryUpTo(end), end));
  }
  return report;
}

}  // namespace skein::node
