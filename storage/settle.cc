#include "storage/settle.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "glog/logging.h"
#include "storage/folder/flip.h"
#include "storage/folder/known_snapshots.h"
#include "storage/folder/layout.h"
#include "storage/folder/ownership.h"
#include "storage/folder/placed_snapshot.h"
#include "storage/import/import.h"
#include "storage/import/live_files.h"
#include "storage/import/same_data.h"

namespace skein::storage {
namespace {

std::string DumpPath(const DataSetOptions& options) { return JoinPath(options.dir, options.save.rdb_name); }

absl::Status MayBeRestore(const DataSetOptions& options) {
  return absl::FailedPreconditionError(DumpPath(options) + ": has other data than " + AppendDir(options) +
                                       ", and either may have been restored; to load the snapshot, move that directory "
                                       "away, and to load the AOF, move the snapshot away" +
                                       SeeRunbook("switched-off"));
}

absl::Status CannotRestoreShard(const DataSetOptions& options) {
  return absl::FailedPreconditionError(
      DumpPath(options) +
      ": this node has not written this file, and with 'appendonly no' its replicas would replace it;"
      " to restore it, start once without that directive, and to load the AOF, move the snapshot away" +
      SeeRunbook("switched-off"));
}

Lsn SumOfEnds(const FoundLog& log) {
  Lsn sum = 0;
  for (const FoundLog::PerShard& shard : log.shards) sum += shard.end;
  return sum;
}

bool HasKeys(const std::vector<std::unique_ptr<Shard>>& shards) {
  for (const std::unique_ptr<Shard>& shard : shards) {
    for (const uint32_t db : shard->database_ids()) {
      if (shard->KeyCount(db) != 0) return true;
    }
  }
  return false;
}

// An RDB file tells in whole seconds when it was saved. If that is the second in which the log ended, the file system
// knows which came first, unless the file has been copied since: then it is taken for a second earlier or later.
DumpHead Ordered(const DataSetOptions& options, const FoundLog& log, DumpHead dump) {
  constexpr UnixMillis kSecond = 1000;
  const UnixMillis end = log.off != 0 ? log.off : log.latest;
  const UnixMillis changed = FileSystemOf(options)->ModifiedAt(DumpPath(options));
  const bool copied = changed < dump.saved || changed - dump.saved >= 2 * kSecond;
  if (dump.saved / kSecond == end / kSecond && !copied) dump.saved += changed > end ? kSecond : -kSecond;
  return dump;
}

// A replica's records have the primary's times, so an RDB file can be later than all of them and still hold data that a
// synchronization or truncation has since replaced. Both write the manifest.
FoundLog Dated(const DataSetOptions& options, FoundLog log, const DumpHead& dump) {
  if (dump.places.empty() || std::ranges::any_of(dump.places, &LogPlace::ended)) return log;
  log.latest = std::max(log.latest, FileSystemOf(options)->ModifiedAt(JoinPath(AppendDir(options), kManifestName)));
  return log;
}

// Whether a server with appendonly no must leave the AOF alone, because another server in its directory has written it.
absl::StatusOr<bool> AofIsOfAnotherServer(const DataSetOptions& options) {
  const absl::Status owned = CheckAofOwner(options);
  if (owned.ok()) return false;
  if (options.save.save_points.empty() || FileSystemOf(options)->Exists(DumpPath(options)).value_or(false) ||
      !CheckLock(options).ok()) {
    return true;
  }
  // This may also be the same server with a new dbfilename, which must not start empty.
  return owned;
}

// A cluster node's shard decides what becomes of an RDB file that the node has not saved itself.
absl::Status ConvertAndNote(const DataSetOptions& options, const ImportSource& source,
                            const std::vector<FoundLog::PerShard>& restored_over = {}) {
  if (options.cluster_databases == 0) return Convert(options, source);
  const absl::StatusOr<SnapshotFacts> known = KnownSnapshots(options).Find();
  if (!known.ok()) return known.status();
  std::optional<PlacedSnapshot> placed;
  if (options.aof_implied && source.kind == ImportSource::Kind::kRdb && !known->noted && !known->listed) {
    placed.emplace();
    for (const LogPosition& position : UsablePositions(options)) placed->sum_of_ends += position.end;
    for (const FoundLog::PerShard& log : restored_over) {
      const uint64_t epoch = log.history.empty() ? 0 : std::ranges::max(log.history, {}, &Reign::epoch).epoch;
      placed->replaced.push_back({epoch, log.end});
    }
  }
  const absl::Status noted = NotePlacedSnapshot(options, placed);
  return noted.ok() ? Convert(options, source) : noted;
}

}  // namespace

absl::Status KeepOlder(const DataSetOptions& options, const std::string& name, const std::string& newer) {
  const absl::StatusOr<std::string> kept = MoveAside(options, name);
  if (!kept.ok()) return kept.status();
  LOG(WARNING) << JoinPath(options.dir, name) << ": is older than " << JoinPath(options.dir, newer)
               << ", which is loaded instead: kept as " << JoinPath(options.dir, *kept)
               << ", which you can delete if it is not needed";
  return absl::OkStatus();
}

absl::StatusOr<bool> HoldsLogs(const DataSetOptions& options) {
  const absl::StatusOr<bool> foreign = AofIsOfAnotherServer(options);
  if (!foreign.ok()) return foreign.status();
  if (*foreign) return false;
  FileSystem* const fs = FileSystemOf(options);
  const absl::StatusOr<std::vector<std::string>> names = fs->List(AppendDir(options));
  if (!names.ok() && !absl::IsNotFound(names.status())) return names.status();
  if (names.ok() && !names->empty()) return true;
  const absl::StatusOr<std::optional<std::vector<Move>>> pending = PendingFlip(fs, options.dir, options.append_dir);
  if (!pending.ok()) return pending.status();
  if (pending->has_value()) return true;
  const absl::StatusOr<std::optional<ImportSource>> source = FindImport(options);
  if (!source.ok()) return source.status();
  return source->has_value() && ((*source)->kind != ImportSource::Kind::kRdb || !(*source)->older.empty());
}

FoundLog FoundIn(const Manifest& manifest) {
  FoundLog log;
  log.off = static_cast<UnixMillis>(manifest.off);
  for (const Manifest::Shard& shard : manifest.shards) log.shards.push_back({shard.durable, shard.history});
  return log;
}

FoundLog FoundIn(const Manifest& manifest, const std::vector<ShardRecovery>& found) {
  FoundLog log;
  log.off = static_cast<UnixMillis>(manifest.off);
  log.read = true;
  log.untouched = true;
  for (size_t i = 0; i < found.size(); ++i) {
    log.shards.push_back({found[i].end, found[i].history});
    log.latest = std::max(log.latest, found[i].latest);
    log.untouched = log.untouched && !manifest.shards[i].base.has_value() && found[i].records == 0;
  }
  return log;
}

absl::StatusOr<Verdict> Weigh(const DataSetOptions& options, const FoundLog& log,
                              const std::vector<std::unique_ptr<Shard>>* shards) {
  const Verdict alone{.newest = Newest::kLog, .dump_in_log = true};
  const absl::StatusOr<std::optional<DumpHead>> dump = FindDump(options);
  const absl::StatusOr<SnapshotFacts> known = KnownSnapshots(options).Find();
  if (!known.ok()) return known.status();
  // Only with an explicit `appendonly yes` does a user not expect the RDB file to be loaded.
  const bool restores = options.aof_implied || !options.append_only;
  if (restores && known->foreign && !known->noted && log.read && known->stopped_at == SumOfEnds(log)) {
    if (!options.append_only && options.cluster_databases != 0) return CannotRestoreShard(options);
    return Verdict{.newest = Newest::kDump, .restored_over = log.shards};
  }
  if (absl::IsDataLoss(dump.status()) || absl::IsUnimplemented(dump.status())) {
    // It cannot be the data of a node whose log was on. Of another it may be all there is.
    return log.off == 0 ? absl::StatusOr<Verdict>(Verdict{}) : OfImportedRdb(DumpPath(options), dump.status());
  }
  if (!dump.ok()) return dump.status();
  if (!dump->has_value()) return alone;
  FoundLog dated = Dated(options, log, **dump);
  dated.knows_dump = known->listed;
  // Somebody has put the file there, but perhaps before the last write.
  const bool may_be_wanted = restores && (known->foreign || known->put_back);
  Verdict verdict = Judge(dated, may_be_wanted ? **dump : Ordered(options, dated, **dump));
  if (may_be_wanted) verdict.dump_in_log = false;
  // A node that saved and ended: the log goes on, so that those who follow it do.
  const bool asks = log.off == 0 && shards != nullptr && !verdict.dump_in_log;
  if (asks && DumpHoldsTheSame(options, *shards)) return alone;
  if (verdict.newest == Newest::kReadFirst) return verdict;
  // If the file was saved beside another AOF, somebody has put this one there. Without that note, either may have been
  // restored, and the times of the two do not say which.
  const bool log_may_be_wanted = options.append_only && !known->listed && log.off == 0 && !log.untouched &&
                                 (known->noted || (may_be_wanted && shards != nullptr && HasKeys(*shards)));
  if (verdict.newest == Newest::kLog ? may_be_wanted : log_may_be_wanted) return MayBeRestore(options);
  return verdict;
}

absl::StatusOr<Ready> MakeReady(const DataSetOptions& options) {
  if (!options.append_only) {
    const absl::StatusOr<bool> logs = HoldsLogs(options);
    if (!logs.ok()) return logs.status();
    if (!*logs) return Ready{};
  }
  if (absl::Status status = CheckPlace(options); !status.ok()) return status;
  const absl::StatusOr<std::unique_ptr<FileLock>> lock = LockFolder(options);
  if (!lock.ok()) return lock.status();
  if (absl::Status status = FinishInterrupted(options); !status.ok()) return status;
  const absl::StatusOr<std::optional<ImportSource>> source = FindImport(options);
  if (!source.ok()) return source.status();
  if (source->has_value()) {
    if (absl::Status status = CheckNoLiveRedisLog(options); !status.ok()) return status;
    if (!options.append_only && (*source)->kind == ImportSource::Kind::kRdb) return Ready{.older = (*source)->older};
    if (absl::Status status = ConvertAndNote(options, **source); !status.ok()) return status;
    return Ready{.logs = true};
  }
  const absl::StatusOr<std::optional<Manifest>> manifest = ReadManifest(AppendDir(options), options);
  if (!manifest.ok()) return manifest.status();
  if (!manifest->has_value()) return Ready{.logs = options.append_only};
  if ((*manifest)->off == 0) return Ready{.logs = true};
  const absl::StatusOr<Verdict> verdict = Weigh(options, FoundIn(**manifest), nullptr);
  if (!verdict.ok()) return verdict.status();
  return verdict->newest == Newest::kDump ? TakeDump(options, *verdict) : Ready{.logs = true};
}

absl::StatusOr<Ready> TakeDump(const DataSetOptions& options, const Verdict& verdict) {
  const std::string& name = options.save.rdb_name;
  absl::Status status;
  if (verdict.newest == Newest::kEach) {
    status = Merge(options, verdict.from_dump);
  } else if (options.append_only) {
    LOG_IF(WARNING, !verdict.restored_over.empty())
        << DumpPath(options) << ": this node has not written this file, so it replaces the data in "
        << AppendDir(options) << SeeRunbook("switched-off");
    status = ConvertAndNote(options, {ImportSource::Kind::kRdb, name, DumpPath(options), {options.append_dir}},
                            verdict.restored_over);
  } else {
    return Ready{.older = {options.append_dir}};
  }
  if (!status.ok()) return status;
  return Ready{.logs = true};
}

}  // namespace skein::storage
