#include "storage/import/import.h"

#include <algorithm>
#include <utility>

#include "glog/logging.h"
#include "storage/base/kill_point.h"
#include "storage/base/runbook.h"
#include "storage/folder/flip.h"
#include "storage/folder/known_snapshots.h"
#include "storage/folder/layout.h"
#include "storage/folder/layout_writer.h"
#include "storage/folder/load_progress.h"
#include "storage/folder/newest.h"
#include "storage/folder/outdated_mark.h"
#include "storage/folder/recovery.h"
#include "storage/folder/unit_recovery.h"
#include "storage/import/aof_runner.h"
#include "storage/import/redis_manifest.h"
#include "storage/import/same_data.h"
#include "storage/import/shard_loaders.h"
#include "storage/keyspace/entry.h"
#include "storage/rdb/decoder.h"

namespace skein::storage {
namespace {

constexpr size_t kRdbHead = 16;

std::string RedisManifestPath(const DataSetOptions& options) {
  return JoinPath(AppendDir(options), options.append_file + ".manifest");
}

absl::StatusOr<bool> IsFile(FileSystem* fs, const std::string& path) {
  const absl::StatusOr<bool> exists = fs->Exists(path);
  if (!exists.ok() || !*exists) return exists;
  // A folder of that name is no file; whatever else keeps it from being listed will show when it is read.
  return !fs->List(path).ok();
}

absl::Status Damaged(const std::string& what) {
  return absl::DataLossError(what + "; restore an intact copy, or move it away to start without its data" +
                             SeeRunbook("from-redis"));
}

}  // namespace

absl::Status OfImportedRdb(const std::string& path, const absl::Status& status) {
  std::string message(status.message());
  if (!message.starts_with(path)) message = path + ": " + message;
  if (absl::IsDataLoss(status)) return Damaged(message);
  if (IsSkippable(status)) {
    return absl::FailedPreconditionError(message + "; remove it at its source and save again, or " +
                                         std::string(kSkipAdvice) + SeeRunbook("from-redis"));
  }
  if (absl::IsUnimplemented(status) || absl::IsFailedPrecondition(status)) {
    return absl::FailedPreconditionError(message +
                                         "; remove it at its source and save again, or move the file away to "
                                         "start without its data" +
                                         SeeRunbook("from-redis"));
  }
  return status;
}

namespace {

// These files, as far as they are there, are about to be read.
void BeginReading(const DataSetOptions& options, const std::vector<std::string>& paths) {
  if (options.progress == nullptr) return;
  uint64_t total = 0;
  for (const std::string& path : paths) {
    const absl::StatusOr<std::unique_ptr<File>> file = FileSystemOf(options)->Open(path, FileSystem::Mode::kRead);
    if (!file.ok()) continue;
    if (const absl::StatusOr<uint64_t> size = (*file)->Size(); size.ok()) total += *size;
  }
  options.progress->Begin(total);
}

// What it has read is in the tables when it has gone.
class Loader : public RdbVisitor {
 public:
  // `now`: keys past their time then are left out; 0: none are. `wanted`: by shard; empty: all are.
  Loader(const DataSetOptions& options, const std::string& path, UnixMillis now,
         const std::vector<std::unique_ptr<Shard>>& shards, const std::vector<bool>& wanted, ImportReport* report)
      : options_(options),
        path_(path),
        now_(now),
        wanted_(wanted),
        report_(report),
        shards_(shards),
        loaders_(shards) {}
  absl::Status OnAux(std::string_view name, std::string_view value) override {
    report_->valkey |= name == "valkey-ver";
    int64_t bytes;
    if (name == "used-mem" && options_.progress != nullptr && ParseCanonicalInteger(value, &bytes) && bytes > 0) {
      options_.progress->SetUsedMemory(static_cast<uint64_t>(bytes));
    }
    return absl::OkStatus();
  }
  absl::Status OnDefinitions(const StoredDefinitions& definitions) override {
    if (wanted_.empty() || wanted_[kLibraryShard]) shards_[kLibraryShard]->LoadDefinitions(definitions);
    return absl::OkStatus();
  }
  absl::Status OnSkipped(const RdbUnsupported& skipped) override {
    report_->skipped.Add(path_, skipped);
    return absl::OkStatus();
  }
  absl::Status OnItem(const RdbItem& stored) override {
    RdbItem item = stored;
    const bool whole = IsWhole(item.db) && IsDatabaseId(item.db, options_.databases);
    // Outside a sharded cluster, a whole database is an ordinary one.
    if (whole && options_.cluster_databases == 0) item.db = DatabaseNumber(item.db);
    if (absl::Status status = whole ? absl::OkStatus() : CheckImportDatabase(options_, item.db); !status.ok())
      return status;
    const auto shard = static_cast<uint32_t>(KeySlot(item.db, item.key) % shards_.size());
    if (!wanted_.empty() && !wanted_[shard]) return absl::OkStatus();
    if (now_ != 0 && item.expire_at != kNoExpiry && item.expire_at < now_) {
      ++report_->expired;
      return absl::OkStatus();
    }
    ++report_->keys;
    loaders_.Add(shard, item);
    return absl::OkStatus();
  }

 private:
  const DataSetOptions& options_;
  const std::string& path_;
  const UnixMillis now_;
  const std::vector<bool>& wanted_;
  ImportReport* const report_;
  const std::vector<std::unique_ptr<Shard>>& shards_;
  ShardLoaders loaders_;
};

// Reads the RDB at the start of `file`; how long it is.
absl::StatusOr<uint64_t> LoadRdb(const DataSetOptions& options, File* file, const std::string& path, UnixMillis now,
                                 const std::vector<std::unique_ptr<Shard>>& shards, ImportReport* report,
                                 const std::vector<bool>& wanted = {}) {
  report->has_rdb = true;
  Loader loader(options, path, now, shards, wanted, report);
  RdbDecoderOptions decoder;
  decoder.verify_checksum = options.save.checksum;
  decoder.skip_unsupported = options.skip_unsupported;
  uint64_t told = 0;
  if (options.progress != nullptr) {
    decoder.progress = [&](uint64_t offset) {
      options.progress->Add(offset - told);
      told = offset;
    };
  }
  const absl::StatusOr<RdbInfo> info = ReadRdb(file, path, 0, decoder, &loader);
  if (!info.ok()) return OfImportedRdb(path, info.status());
  return info->size;
}

// Reads one file of an append-only folder, or the single file: an RDB, commands, or one after the other.
absl::Status LoadAof(const DataSetOptions& options, const std::string& path, bool last,
                     const std::vector<std::unique_ptr<Shard>>& shards, ImportReport* report) {
  FileSystem* const fs = FileSystemOf(options);
  absl::StatusOr<std::unique_ptr<File>> file = fs->Open(path, FileSystem::Mode::kRead);
  if (absl::IsNotFound(file.status())) return Damaged(path + ": is missing, but the manifest beside it lists it");
  if (!file.ok()) return file.status();
  char head[kRdbHead];
  const absl::StatusOr<size_t> got = (*file)->ReadAt(0, head, sizeof(head));
  if (!got.ok()) return got.status();
  uint64_t offset = 0;
  if (LooksLikeRdb({head, *got})) {
    // Keys past their time stay: the commands that follow were written while they were there.
    const absl::StatusOr<uint64_t> size = LoadRdb(options, file->get(), path, 0, shards, report);
    if (!size.ok()) return size.status();
    offset = *size;
  }
  std::vector<Shard*> pointers;
  for (const std::unique_ptr<Shard>& shard : shards) pointers.push_back(shard.get());
  return AofRunner(options, std::move(pointers), report).Run(file->get(), path, offset, last);
}

absl::Status LoadFolder(const DataSetOptions& options, const std::string& path,
                        const std::vector<std::unique_ptr<Shard>>& shards, ImportReport* report) {
  const absl::StatusOr<std::string> text = FileSystemOf(options)->ReadFile(path, kMaxRedisManifest);
  if (!text.ok()) return text.status();
  const absl::StatusOr<RedisManifest> manifest = ParseRedisManifest(*text);
  if (!manifest.ok()) return Damaged(path + ": is corrupt: " + std::string(manifest.status().message()));
  std::vector<std::string> files = manifest->incrs;
  if (manifest->base.has_value()) files.insert(files.begin(), *manifest->base);
  for (std::string& file : files) file = JoinPath(AppendDir(options), file);
  BeginReading(options, files);
  for (size_t i = 0; i < files.size(); ++i) {
    if (absl::Status status = LoadAof(options, files[i], i + 1 == files.size(), shards, report); !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

std::string Summary(const ImportReport& report) {
  std::string text = std::to_string(report.keys) + " keys and " + std::to_string(report.commands) + " commands";
  if (report.expired > 0) text += "; " + std::to_string(report.expired) + " keys had expired";
  if (report.skipped.lines() > 0) text += "; skipped " + std::to_string(report.skipped.lines()) + ", listed above";
  return text;
}

}  // namespace

absl::StatusOr<std::optional<DumpHead>> FindDump(const DataSetOptions& options) {
  using None = std::optional<DumpHead>;
  if (options.save.rdb_name.empty()) return None();
  const std::string path = JoinPath(options.dir, options.save.rdb_name);
  const absl::StatusOr<bool> there = IsFile(FileSystemOf(options), path);
  if (!there.ok()) return there.status();
  return *there ? ReadDumpHead(FileSystemOf(options), path) : None();
}

std::vector<LogPosition> UsablePositions(const DataSetOptions& options) {
  std::vector<SavedPosition> saved = FindDump(options).value_or(std::nullopt).value_or(DumpHead()).positions;
  const bool adopts_count = options.follow && !options.shards_configured && !options.shards_fixed;
  if (saved.size() != options.shards && (!adopts_count || saved.size() > kMaxShards)) return {};
  // A primary that no longer has replicas is spared the cost of a log.
  if (!options.follow && !options.append_only && std::ranges::none_of(saved, &SavedPosition::backlog)) return {};
  std::vector<LogPosition> positions;
  positions.reserve(saved.size());
  for (SavedPosition& one : saved) positions.push_back(std::move(one.position));
  return positions;
}

namespace {

// The append-only folder or file that Redis or Valkey left.
absl::StatusOr<std::optional<ImportSource>> FindRedisLog(const DataSetOptions& options) {
  using None = std::optional<ImportSource>;
  FileSystem* const fs = FileSystemOf(options);
  const absl::StatusOr<std::vector<std::string>> names = fs->List(AppendDir(options));
  if (names.ok() && !names->empty()) {
    const std::string manifest = RedisManifestPath(options);
    const absl::StatusOr<bool> redis = IsFile(fs, manifest);
    if (!redis.ok()) return redis.status();
    return *redis ? None({ImportSource::Kind::kFolder, options.append_dir, manifest}) : None();
  }
  if (options.append_file.empty()) return None();
  const std::string path = JoinPath(options.dir, options.append_file);
  const absl::StatusOr<bool> there = IsFile(fs, path);
  if (!there.ok()) return there.status();
  return *there ? None({ImportSource::Kind::kSingleFile, options.append_file, path}) : None();
}

UnixMillis LastChange(const DataSetOptions& options, const ImportSource& source) {
  FileSystem* const fs = FileSystemOf(options);
  if (source.kind == ImportSource::Kind::kSingleFile) return fs->ModifiedAt(source.path);
  UnixMillis latest = 0;
  for (const std::string& name : fs->List(AppendDir(options)).value_or(std::vector<std::string>())) {
    latest = std::max<UnixMillis>(latest, fs->ModifiedAt(JoinPath(AppendDir(options), name)));
  }
  return latest;
}

// Whether Redis would use an AOF with this configuration.
bool RedisUsesAof(const DataSetOptions& options) { return options.append_only && !options.aof_implied; }

absl::Status MayBeLeftover(const DataSetOptions& options, const ImportSource& log) {
  const std::string& dump = options.save.rdb_name;
  const std::string why =
      RedisUsesAof(options)
          ? "differs from " + dump + ", which seems to be newer; move away the one that Redis was not using"
          : "Redis would not load this AOF with appendonly no, and " + dump +
                (log.older.empty() ? " is missing" : " has other data") +
                "; set appendonly yes if Redis was using the AOF, and otherwise move the AOF away";
  return absl::FailedPreconditionError(JoinPath(options.dir, log.name) + ": " + why + SeeRunbook("from-redis"));
}

}  // namespace

absl::StatusOr<std::optional<ImportSource>> FindImport(const DataSetOptions& options) {
  using None = std::optional<ImportSource>;
  const absl::StatusOr<std::vector<std::string>> names = FileSystemOf(options)->List(AppendDir(options));
  if (!names.ok() && !absl::IsNotFound(names.status())) return names.status();
  if (names.ok() && std::find(names->begin(), names->end(), kManifestName) != names->end()) {
    if (std::ranges::count(*names, options.append_file + ".manifest") == 0) return None();
    return absl::FailedPreconditionError(AppendDir(options) +
                                         ": holds both this node's AOF and one of Redis; to import that of Redis, move "
                                         "the directory away and copy it again, and otherwise remove " +
                                         options.append_file + ".* from it" + SeeRunbook("from-redis"));
  }
  absl::StatusOr<std::optional<ImportSource>> log = FindRedisLog(options);
  if (!log.ok()) return log;
  // The refusal of a folder without a manifest.
  if (!log->has_value() && names.ok() && !names->empty()) return None();
  const std::string& name = options.save.rdb_name;
  const std::string path = JoinPath(options.dir, name);
  const absl::StatusOr<bool> there = name.empty() ? false : IsFile(FileSystemOf(options), path);
  if (!there.ok()) return there.status();
  if (log->has_value()) (*log)->doubtful = !RedisUsesAof(options);
  if (!*there) return log;
  ImportSource dump{ImportSource::Kind::kRdb, name, path};
  if (!log->has_value()) return None(std::move(dump));
  const absl::StatusOr<std::optional<DumpHead>> head = FindDump(options);
  const bool dump_seems_newer = head.ok() && head->has_value() && NewerThanRedisLog(LastChange(options, **log), **head);
  if (dump_seems_newer && !RedisUsesAof(options)) {
    dump.older.push_back((*log)->name);
    return None(std::move(dump));
  }
  (*log)->doubtful |= dump_seems_newer;
  (*log)->older.push_back(name);
  return log;
}

absl::Status CheckImportDatabase(const DataSetOptions& options, uint64_t db) {
  if (db <= UINT16_MAX && IsWhole(db) && !IsDatabaseId(db, options.databases)) {
    db = DatabaseNumber(static_cast<uint32_t>(db));
  } else if (options.cluster_databases != 0 && db >= options.cluster_databases) {
    return absl::FailedPreconditionError("the data is in database " + std::to_string(db) +
                                         ", but cluster-databases is " + std::to_string(options.cluster_databases) +
                                         ": set it to more than " + std::to_string(db));
  }
  if (db >= options.databases) {
    return absl::FailedPreconditionError("the data is in database " + std::to_string(db) + ", but databases is " +
                                         std::to_string(options.databases) + ": set it to more than " +
                                         std::to_string(db));
  }
  return absl::OkStatus();
}

std::vector<std::unique_ptr<Shard>> ScratchShards(const DataSetOptions& options, uint32_t count) {
  std::vector<std::unique_ptr<Shard>> shards;
  ShardOptions shard_options;
  shard_options.count = count;
  shard_options.databases = options.databases;
  shard_options.limits = options.limits;
  for (uint32_t i = 0; i < count; ++i) {
    shard_options.index = i;
    shards.push_back(std::make_unique<Shard>(shard_options, nullptr));
    shards.back()->expiration().set_enabled(false);
  }
  return shards;
}

absl::StatusOr<ImportReport> ReadRdbFile(const DataSetOptions& options, const std::string& path, UnixMillis now,
                                         const std::vector<std::unique_ptr<Shard>>& shards) {
  ImportReport report;
  absl::StatusOr<std::unique_ptr<File>> file = FileSystemOf(options)->Open(path, FileSystem::Mode::kRead);
  if (!file.ok()) return file.status();
  BeginReading(options, {path});
  const absl::StatusOr<uint64_t> size = LoadRdb(options, file->get(), path, now, shards, &report);
  if (!size.ok()) return size.status();
  return report;
}

absl::StatusOr<ImportReport> ReadImport(const DataSetOptions& options, const ImportSource& source,
                                        const std::vector<std::unique_ptr<Shard>>& shards) {
  ImportReport report;
  absl::Status status;
  switch (source.kind) {
    case ImportSource::Kind::kFolder:
      status = LoadFolder(options, source.path, shards, &report);
      break;
    case ImportSource::Kind::kSingleFile:
      BeginReading(options, {source.path});
      status = LoadAof(options, source.path, /*last=*/true, shards, &report);
      break;
    case ImportSource::Kind::kRdb:
      return ReadRdbFile(options, source.path, WallClock(), shards);
  }
  if (!status.ok()) return status;
  // Without appendonly, Redis would load the RDB file, so the AOF can stand in for it only if nothing differs.
  const Likeness likeness = RedisUsesAof(options) ? Likeness::kOfRedisFiles : Likeness::kExact;
  if (source.doubtful && !DumpHoldsTheSame(options, shards, likeness)) return MayBeLeftover(options, source);
  return report;
}

namespace {

// Makes a data set of the shards in the place of what is moved for it: `moves`, and `older`.
absl::Status PutInPlace(const DataSetOptions& options, const std::vector<std::unique_ptr<Shard>>& shards,
                        Manifest::Chosen chosen, std::vector<Move> moves, const std::vector<std::string>& older,
                        const std::vector<LogPosition>& positions = {}) {
  FileSystem* const fs = FileSystemOf(options);
  const std::string fresh = AppendDir(options) + ".new";
  for (const std::string& name : older) {
    absl::StatusOr<std::string> kept = FreeName(fs, options.dir, name, std::string(kReplacedWord));
    if (!kept.ok()) return kept.status();
    moves.push_back({name, *std::move(kept)});
  }
  if (absl::Status status = RemoveAside(fs, fresh); !status.ok()) return status;
  if (absl::Status status = fs->CreateDir(fresh); !status.ok()) return status;
  if (absl::Status status = WriteMoves(fs, options.dir, options.append_dir, moves); !status.ok()) return status;
  KillPoint("layout.moves-listed");
  LayoutWriterOptions layout;
  layout.databases = options.databases;
  layout.chosen = chosen;
  layout.compress = options.save.compress;
  layout.positions = positions;
  absl::Status made = positions.empty() ? absl::OkStatus() : MarkOutdated(fs, fresh, positions);
  if (made.ok() && options.aof_implied) made = KnownSnapshots(fs, options.dir, fresh, options.save.rdb_name).Prepare();
  if (made.ok()) made = WriteLayout(fs, fresh, shards, layout).status();
  if (absl::IsResourceExhausted(made)) RemoveAside(fs, fresh).IgnoreError();  // The node may start without an AOF.
  if (!made.ok()) return made;
  if (absl::Status status = Flip(fs, options.dir, options.append_dir); !status.ok()) return status;
  LOG(WARNING) << AppendDir(options) << ": created a data set of " << shards.size() << " shards";
  for (const Move& move : moves) {
    LOG(WARNING) << JoinPath(options.dir, move.from) << ": is kept as " << JoinPath(options.dir, move.to)
                 << ", which you can delete if it is not needed";
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Convert(const DataSetOptions& options, const ImportSource& source) {
  LOG(WARNING) << source.path << ": importing it";
  const bool is_dump = source.kind == ImportSource::Kind::kRdb;
  const std::vector<LogPosition> positions = is_dump ? UsablePositions(options) : std::vector<LogPosition>();
  const std::vector<std::unique_ptr<Shard>> shards =
      ScratchShards(options, positions.empty() ? options.shards : static_cast<uint32_t>(positions.size()));
  // A position stands for the whole file. Expired keys stay until the primary logs their deletion.
  const absl::StatusOr<ImportReport> report =
      positions.empty() ? ReadImport(options, source, shards) : ReadRdbFile(options, source.path, /*now=*/0, shards);
  if (!report.ok()) return report.status();
  if (!report->cut.empty()) LOG(WARNING) << report->cut;
  LOG(WARNING) << source.path << ": read " << Summary(*report);
  absl::StatusOr<std::string> aside = FreeName(FileSystemOf(options), options.dir, source.name, "imported");
  if (!aside.ok()) return aside.status();
  std::vector<Move> moves;
  if (!is_dump || !options.aof_implied) moves.push_back({source.name, *std::move(aside)});
  std::vector<std::string> older = source.older;
  if (options.aof_implied) std::erase(older, options.save.rdb_name);
  return PutInPlace(options, shards,
                    options.shards_configured ? Manifest::Chosen::kConfigured : Manifest::Chosen::kDefaulted,
                    std::move(moves), older, positions);
}

absl::Status Merge(const DataSetOptions& options, const std::vector<bool>& from_dump) {
  FileSystem* const fs = FileSystemOf(options);
  const std::string& name = options.save.rdb_name;
  const std::string path = JoinPath(options.dir, name);
  const absl::StatusOr<std::optional<Manifest>> manifest = LoadManifest(options);
  if (!manifest.ok()) return manifest.status();
  if (!manifest->has_value() || (*manifest)->shards.size() != from_dump.size()) {
    return absl::InternalError(AppendDir(options) + ": has changed while it was read");
  }
  DataSetOptions found = options;
  found.databases = std::max(options.databases, (*manifest)->databases);
  const auto count = static_cast<uint32_t>(from_dump.size());
  const std::vector<std::unique_ptr<Shard>> shards = ScratchShards(found, count);
  for (uint32_t i = 0; i < count; ++i) {
    LOG(WARNING) << "shard " << i << ": the newest data is in " << (from_dump[i] ? path : AppendDir(options));
  }
  std::vector<ShardSink> sinks = SinksOf(shards);
  const auto sink_of = [&](uint32_t i) { return from_dump[i] ? nullptr : &sinks[i]; };
  absl::Status status = RecoverShards(fs, AppendDir(options), **manifest, sink_of).status();
  if (!status.ok()) return status;
  ImportReport report;
  const absl::StatusOr<std::unique_ptr<File>> file = fs->Open(path, FileSystem::Mode::kRead);
  if (!file.ok()) return file.status();
  status = LoadRdb(found, file->get(), path, WallClock(), shards, &report, from_dump).status();
  if (!status.ok()) return status;
  return PutInPlace(found, shards, (*manifest)->chosen, {}, {options.append_dir, name});
}

}  // namespace skein::storage
