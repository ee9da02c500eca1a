// Replacing all files of a shard, for replication or after a failed sync; cutting a log, listing reigns, holding files.
#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <utility>

#include "glog/logging.h"
#include "storage/base/kill_point.h"
#include "storage/folder/aof_reader.h"
#include "storage/folder/log_set.h"

namespace skein::storage {

void LogSet::BeginReplace(uint32_t shard) { changes_[shard]->replacing.store(true); }

void LogSet::CancelReplace(uint32_t shard) { changes_[shard]->replacing.store(false); }

// What takes the place of one shard's files.
struct LogSet::NewFiles {
  std::unique_lock<std::mutex> one_at_a_time;
  std::vector<std::string> paths;
  Manifest::Shard before, after;
  AofFile incr;
  uint64_t base_size = 0;
};

absl::Status LogSet::Replace(const std::vector<Replacement>& replacements, bool* intact) {
  const absl::Status status = ReplaceFiles(replacements, intact);
  return status.ok() ? TakeInheritedPlace() : status;
}

absl::Status LogSet::ReplaceFiles(const std::vector<Replacement>& replacements, bool* intact) {
  const size_t count = replacements.size();
  std::vector<NewFiles> files(count);
  absl::Status status;
  *intact = true;
  for (size_t i = 0; i < count && status.ok(); ++i) {
    const BaseHead& head = replacements[i].head;
    files[i].one_at_a_time = std::unique_lock(changes_[head.shard]->mutex);
    const NewBase base = NextBase(head.shard);
    files[i].paths.push_back(base.path);
    status = replacements[i].save(base.path);
    if (status.ok()) status = MakeFiles(head, base, "reload.file-made", &files[i]);
  }
  if (status.ok()) {
    KillPoint("reload.folder-synced");
    status = store_->Edit([&](Manifest* next) {
      for (size_t i = 0; i < count; ++i) {
        files[i].before = std::exchange(next->shards[replacements[i].head.shard], files[i].after);
      }
      return absl::OkStatus();
    });
    *intact = !status.ok() && store_->Settle().ok();
  }
  if (!status.ok()) {
    // Files that may be listed stay.
    for (size_t i = 0; i < count && *intact; ++i) {
      for (const std::string& path : files[i].paths) RemoveLogged(path);
    }
    return status;
  }
  KillPoint("reload.listed");
  for (size_t i = 0; i < count; ++i) status.Update(AdoptFiles(replacements[i].head, &files[i]));
  KillPoint("reload.adopted");
  for (size_t i = 0; i < count; ++i) RemoveUnlisted(replacements[i].head.shard, files[i].before, files[i].after);
  KillPoint("reload.old-removed");
  return status;
}

absl::Status LogSet::Revive(const std::vector<Revival>& logs) {
  const size_t count = logs.size();
  std::map<uint32_t, Lsn> saved;
  for (const Revival& log : logs) saved[log.shard] = log.lsn;
  absl::Status status;
  // Recovery cannot remove a unit from a base.
  for (const Revival& log : logs) status.Update(watermark_->Sync(log.shard, log.lsn, saved));
  std::vector<NewFiles> files(count);
  for (size_t i = 0; i < count; ++i) {
    const auto& [shard, base, lsn] = logs[i];
    files[i].one_at_a_time = std::unique_lock(changes_[shard]->mutex);
    files[i].paths.push_back(base.path);
    if (changes_[shard]->replacing.load() || logs_[shard]->writer().life() != base.life)
      status.Update(absl::CancelledError("the log has been replaced"));
    BaseHead head;
    head.shard = shard;
    head.lsn = lsn;
    head.history = HistoryUpTo(shard, lsn);
    if (status.ok()) status = MakeFiles(head, base, "revive.file-made", &files[i]);
  }
  if (status.ok()) KillPoint("revive.folder-synced");
  std::optional<absl::Status> listed;
  const auto list = [&](Manifest* next) {
    for (size_t i = 0; i < count; ++i) files[i].before = std::exchange(next->shards[logs[i].shard], files[i].after);
    return absl::OkStatus();
  };
  for (size_t i = 0; i < count && status.ok(); ++i) {
    FileChange change;
    change.begin = [&, this](Lsn) -> absl::StatusOr<AofFile> {
      if (!listed.has_value()) {
        listed = store_->Edit(list);
        for (size_t k = 0; k < count && listed->ok(); ++k) ResetSizes(logs[k].shard, files[k]);
      }
      if (!listed->ok()) return *listed;
      KillPoint("revive.listed");
      return std::move(files[i].incr);
    };
    status = logs_[logs[i].shard]->writer().Revive(logs[i].lsn, std::move(change));
  }
  if (listed.has_value() && listed->ok()) {
    for (size_t i = 0; i < count; ++i) RemoveUnlisted(logs[i].shard, files[i].before, files[i].after);
  } else if (!listed.has_value() || store_->Settle().ok()) {  // files that may be listed stay
    for (const NewFiles& made : files) {
      for (const std::string& path : made.paths) RemoveLogged(path);
    }
  }
  return status;
}

absl::Status LogSet::MakeFiles(const BaseHead& head, const NewBase& base, KillPointName made_point, NewFiles* files) {
  const absl::StatusOr<std::shared_ptr<NewIncr>> made = MakeIncr(head.shard);
  if (!made.ok()) return made.status();
  NewIncr& incr = **made;
  files->paths.push_back(incr.path);
  KillPoint(made_point);
  // Its header has the old history, which may be longer than the new one.
  if (absl::Status status = incr.file->Truncate(0); !status.ok()) return status;
  absl::StatusOr<AofFile> begun = BeginIncr(&incr, head.lsn, head.history);
  if (!begun.ok()) return begun.status();
  files->incr = *std::move(begun);
  files->after.base = {base.sequence, head.lsn};
  files->after.incrs = {{incr.header.sequence, head.lsn}};
  files->after.durable = head.lsn;
  files->after.history = head.history;
  return MakeNameDurable(head.shard, base.path, &files->base_size);
}

absl::Status LogSet::AdoptFiles(const BaseHead& head, NewFiles* files) {
  AofLog& log = *logs_[head.shard];
  ResetSizes(head.shard, *files);
  FileChange change;
  change.begin = [files](Lsn) -> absl::StatusOr<AofFile> { return std::move(files->incr); };
  if (absl::Status status = log.Restart(head.lsn, head.history, head.time, std::move(change)); !status.ok()) {
    return status;
  }
  log.set_dependencies(head.dependencies);
  changes_[head.shard]->replacing.store(false);
  return absl::OkStatus();
}

// Call it before the log takes the new files, so that the sizes are right as soon as writes resume.
void LogSet::ResetSizes(uint32_t shard, const NewFiles& files) {
  const std::lock_guard<std::mutex> lock(sizes_mutex_);
  sizes_[shard] = {.incrs = {}, .base = files.base_size, .after_rewrite = files.base_size + files.incr.size};
}

// ---- Cutting a loser's log -----------------------------------------------------------------------------------------

absl::Status LogSet::CanCut(uint32_t shard, Lsn lsn) const {
  const Manifest::Shard listed = store_->Get(shard);
  const Lsn base = listed.base.has_value() ? listed.base->lsn : 0;
  if (base <= lsn && listed.incrs.front().lsn <= lsn) return absl::OkStatus();
  return absl::NotFoundError("shard " + std::to_string(shard) + " has no base at or below LSN " + std::to_string(lsn));
}

// Finds where `lsn` is in the file that holds it, having read that file up to there.
absl::StatusOr<std::unique_ptr<AofReader>> LogSet::FindCut(uint32_t shard, const Manifest::FileRef& incr, Lsn lsn) {
  const std::string path = IncrPath(shard, incr.sequence);
  absl::StatusOr<std::unique_ptr<File>> file = fs_->Open(path, FileSystem::Mode::kRead);
  if (!file.ok()) return file.status();
  absl::StatusOr<std::unique_ptr<AofReader>> reader = AofReader::Open(*std::move(file), path);
  if (!reader.ok()) return reader.status();
  while ((*reader)->lsn() < lsn) {
    const absl::StatusOr<AofReader::Found> found = (*reader)->Next();
    if (!found.ok()) return found.status();
    if (*found == AofReader::Found::kRecord) continue;
    return absl::DataLossError((*reader)->Describe("the log does not reach LSN " + std::to_string(lsn)));
  }
  if ((*reader)->lsn() == lsn) return reader;
  return absl::InvalidArgumentError((*reader)->Describe("no record starts at LSN " + std::to_string(lsn)));
}

absl::Status LogSet::Cut(uint32_t shard, Lsn lsn, RecordSink* sink) {
  const absl::Status status = CutFiles(shard, lsn, sink);
  return status.ok() ? TakeInheritedPlace() : status;
}

absl::Status LogSet::CutFiles(uint32_t shard, Lsn lsn, RecordSink* sink) {
  const std::lock_guard<std::mutex> one_at_a_time(changes_[shard]->mutex);
  if (absl::Status status = CanCut(shard, lsn); !status.ok()) return status;
  AofWriter& writer = logs_[shard]->writer();
  if (absl::Status status = writer.WaitWritten(lsn, writer.life()); !status.ok()) return status;
  const Manifest::Shard before = store_->Get(shard);
  Manifest::Shard after = before;
  while (after.incrs.size() > 1 && after.incrs.back().lsn >= lsn) after.incrs.pop_back();
  const Manifest::FileRef last = after.incrs.back();
  const absl::StatusOr<std::unique_ptr<AofReader>> cut = FindCut(shard, last, lsn);
  if (!cut.ok()) return cut.status();
  std::vector<Reign> history = HistoryUpTo(shard, lsn);
  const auto list = [&](Manifest* next) {
    after.durable = lsn;
    after.history = history;
    next->shards[shard] = after;
    return absl::OkStatus();
  };
  FileChange change;
  change.begin = [&, this](Lsn at) -> absl::StatusOr<AofFile> {
    AofFile file;
    file.path = IncrPath(shard, last.sequence);
    absl::StatusOr<std::unique_ptr<File>> opened = fs_->Open(file.path, FileSystem::Mode::kWrite);
    if (!opened.ok()) return opened.status();
    file.file = *std::move(opened);
    file.size = (*cut)->offset();
    file.salt = (*cut)->header().salt;
    file.end = at;
    file.marked = (*cut)->marked();
    // What is to be listed as durable.
    if (absl::Status status = file.file->Sync(); !status.ok()) return status;
    // The list first: the file may hold more than it says, never less.
    if (absl::Status status = store_->Edit(list); !status.ok()) return status;
    KillPoint("cut.listed");
    if (absl::Status status = file.file->Truncate(file.size); !status.ok()) return status;
    KillPoint("cut.truncated");
    if (absl::Status status = file.file->Sync(); !status.ok()) return status;
    KillPoint("cut.synced");
    return file;
  };
  if (absl::Status status = logs_[shard]->Restart(lsn, history, 0, std::move(change)); !status.ok()) return status;
  RemoveUnlisted(shard, before, after);
  {
    const std::lock_guard<std::mutex> lock(sizes_mutex_);
    sizes_[shard].incrs.clear();
  }
  LearnSizes();
  const absl::StatusOr<ShardRecovery> left = RecoverShard(fs_, dir(), store_->Get(), shard, sink);
  if (!left.ok()) return left.status();
  logs_[shard]->set_latest(left->latest);
  logs_[shard]->set_dependencies(left->dependencies);
  changes_[shard]->replacing.store(false);
  return absl::OkStatus();
}

// ---- Replicas ------------------------------------------------------------------------------------------------------

void LogSet::SetReplicated(uint32_t shard, std::optional<Lsn> durable) {
  {
    const std::lock_guard<std::mutex> lock(replicated_mutex_);
    replicated_[shard] = durable;
  }
  replicated_changed_.notify_all();
}

void LogSet::AwaitReplicated(uint32_t shard, Lsn lsn, const std::function<bool()>& cancelled) {
  constexpr std::chrono::seconds kPatience(10);
  std::unique_lock<std::mutex> lock(replicated_mutex_);
  changes_[shard]->awaited_of_replica.store(lsn);
  replicated_changed_.wait_for(
      lock, kPatience, [&] { return !replicated_[shard].has_value() || *replicated_[shard] >= lsn || cancelled(); });
  changes_[shard]->awaited_of_replica.store(0);
}

void LogSet::WakeReplicated() {
  // Empty on purpose: a waiter is either before its look at what has changed, or waits already.
  { const std::lock_guard<std::mutex> lock(replicated_mutex_); }
  replicated_changed_.notify_all();
}

absl::Status LogSet::ListReigns(const std::vector<Lsn>& ends) {
  for (uint32_t shard = 0; shard < shard_count(); ++shard) logs_[shard]->writer().AskSync(ends[shard]);
  for (uint32_t shard = 0; shard < shard_count(); ++shard) {
    if (absl::Status status = WaitDurable(shard, ends[shard]); !status.ok()) return status;
  }
  KillPoint("promote.reigns-durable");
  const absl::Status listed = store_->Edit([&](Manifest* next) {
    for (uint32_t shard = 0; shard < shard_count(); ++shard) {
      if (ends[shard] == 0 || changes_[shard]->replacing.load()) continue;
      Manifest::Shard& entry = next->shards[shard];
      entry.durable = std::max(entry.durable, ends[shard]);
      entry.history = HistoryUpTo(shard, entry.durable);
    }
    return absl::OkStatus();
  });
  if (listed.ok()) KillPoint("promote.reigns-listed");
  return listed;
}

// ---- Holds ---------------------------------------------------------------------------------------------------------

std::string LogSet::IncrPath(uint32_t shard, uint64_t sequence) const {
  return JoinPath(dir(), IncrName(shard, sequence));
}

std::unique_ptr<LogSet::Hold> LogSet::HoldIncr(uint32_t shard, uint64_t sequence) {
  const std::lock_guard<std::mutex> lock(holds_mutex_);
  const Manifest::Shard listed = Readable(shard);
  for (const Manifest::FileRef& incr : listed.incrs) {
    if (incr.sequence != sequence) continue;
    ++holds_[{shard, sequence}].holds;
    return std::make_unique<Hold>(this, shard, sequence);
  }
  return nullptr;
}

bool LogSet::LeftToHolds(uint32_t shard, uint64_t sequence) {
  const std::lock_guard<std::mutex> lock(holds_mutex_);
  const auto held = holds_.find({shard, sequence});
  if (held == holds_.end()) return false;
  held->second.unlisted = true;
  return true;
}

void LogSet::Release(uint32_t shard, uint64_t sequence) {
  {
    const std::lock_guard<std::mutex> lock(holds_mutex_);
    const auto held = holds_.find({shard, sequence});
    if (--held->second.holds > 0) return;
    const bool unlisted = held->second.unlisted;
    holds_.erase(held);
    if (!unlisted) return;
  }
  RemoveInSteps(IncrPath(shard, sequence));
}

}  // namespace skein::storage
