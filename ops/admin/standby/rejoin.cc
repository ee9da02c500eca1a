// skein-admin rejoin.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/changes/change_lines.h"
#include "ops/admin/changes/line_output.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/standby/commands.h"
#include "ops/admin/standby/machine/role_changes.h"
#include "ops/admin/standby/site_pair.h"
#include "ops/admin/standby/standby_link.h"
#include "storage/base/file.h"

namespace skein::admin {
namespace {

struct UnsentCounts {
  uint64_t changes = 0, keys = 0;
};

// Writes the changes that the promoted cluster lacks. Where the log cannot tell, it writes all keys of the slots.
class UnsentWrites final : private ChangeListener {
 public:
  UnsentWrites(ResumePoint point, SlotLayout layout, LineOutput* file)
      : point_(std::move(point)),
        layout_(layout),
        lines_([file](std::string_view bytes) { return file->Write(bytes); }) {}

  absl::StatusOr<UnsentCounts> Save(const Site& former, Patience patience, Output* output) {
    ASSIGN_OR_RETURN(const auto reader, ReadAllChanges(former, point_.checkpoint.cursor, this, output));
    reader->Resync(layout_.Covered(point_.unusable));
    RETURN_IF_ERROR(lines_.Start(former.role().cluster, /*snapshots=*/true, reader->Unsynced()));
    const Clock::time_point connected_by = Clock::now() + std::chrono::seconds(5);
    while (!reader->Complete()) {
      RETURN_IF_ERROR(reader->Step());
      if (Clock::now() >= connected_by) RETURN_IF_ERROR(patience.Endure(reader->Obstacle()));
      if (point_.ahead.empty() || !reader->CaughtUp()) continue;
      const Slots diverged = layout_.Covered(point_.TakeDiverged());
      reader->Resync(diverged);
      RETURN_IF_ERROR(lines_.OnResync(diverged, ResyncReason::kNoHistory));
    }
    RETURN_IF_ERROR(lines_.Checkpoint(reader->Cursor().Text(), /*complete=*/true));
    RETURN_IF_ERROR(lines_.Flush());
    return counts_;
  }

 private:
  absl::Status OnChange(const CommittedChange& change) override {
    std::set<uint16_t> holders;
    for (const Operation& operation : change.operations()) {
      layout_.ForEachHolder(operation, [&](uint16_t slot) { holders.insert(slot); });
    }
    bool unsent = false;
    for (const uint16_t slot : holders) unsent |= !point_.Skips(slot, PositionAfter(change));
    if (!unsent) return absl::OkStatus();
    ++counts_.changes;
    return lines_.OnChange(change);
  }
  absl::Status OnResync(const Slots& slots, ResyncReason why) override {
    point_.Forget(layout_.Holders(slots));
    return lines_.OnResync(slots, why);
  }
  absl::Status OnSnapshot(const Slots& slots, storage::UnixMillis time) override {
    return lines_.OnSnapshot(slots, time);
  }
  absl::Status OnLibrary(std::string_view source) override { return lines_.OnLibrary(source); }
  absl::Status OnIndex(const storage::IndexDefinition& index) override { return lines_.OnIndex(index); }
  absl::Status OnKey(const storage::RdbItem& item) override {
    ++counts_.keys;
    return lines_.OnKey(item);
  }
  absl::Status OnSynced(const Slots& slots) override { return lines_.OnSynced(slots); }

  ResumePoint point_;
  const SlotLayout layout_;
  ChangeLines lines_;
  UnsentCounts counts_;
};

// The file of --save-to. It is removed unless it becomes complete.
class UnsentFile {
 public:
  explicit UnsentFile(std::string path) : path_(std::move(path)) {}
  ~UnsentFile() {
    if (fd_ < 0) return;
    close(fd_);
    if (!complete_) unlink(path_.c_str());
  }
  UnsentFile(const UnsentFile&) = delete;
  UnsentFile& operator=(const UnsentFile&) = delete;

  absl::Status Create() {
    fd_ = open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd_ < 0 ? Error() : absl::OkStatus();
  }

  // Writes what `former` has after the point, which may be empty.
  absl::StatusOr<UnsentCounts> Fill(const Site& former, std::optional<ResumePoint> point, const Patience& patience,
                                    Output& output) {
    const SlotLayout layout(former.sharded());
    LineOutput file(fd_);
    UnsentWrites writes(point ? *std::move(point) : ResumePoint::Of(storage::StandbyPositions(), layout), layout,
                        &file);
    ASSIGN_OR_RETURN(const UnsentCounts counts, writes.Save(former, patience, &output));
    if (fsync(fd_) != 0) return Error();
    const std::string folder = std::filesystem::path(path_).parent_path();
    RETURN_IF_ERROR(storage::RealFileSystem()->SyncDir(folder.empty() ? "." : folder));
    complete_ = true;
    return counts;
  }

 private:
  absl::Status Error() const {
    return absl::FailedPreconditionError(fmt::format("--save-to {}: {}", path_, std::strerror(errno)));
  }

  const std::string path_;
  int fd_ = -1;
  bool complete_ = false;
};

}  // namespace

absl::Status RunRejoin(const Arguments& arguments, Output& output) {
  const std::string path = arguments.Value("--save-to");
  if (path.empty()) return absl::InvalidArgumentError("--save-to must name a new file for the unsent writes");
  ASSIGN_OR_RETURN(SitePair pair, SitePair::Read(arguments));
  ASSIGN_OR_RETURN(const std::chrono::seconds limit, RetryLimit(arguments));
  std::optional<UnsentCounts> saved;
  role::Rejoining rejoining(arguments.dry_run(), arguments.Has("--force"));
  const auto attempt = [&] {
    UnsentFile file(path);
    const auto fill = [&](std::optional<ResumePoint> point) -> absl::Status {
      ASSIGN_OR_RETURN(saved, file.Fill(pair.target(), std::move(point), Patience(limit, &output), output));
      return absl::OkStatus();
    };
    return pair.Attempt(rejoining, output, [&](const role::Task& task) -> role::Done {
      if (task.job == role::Job::kCreateFile) return {file.Create()};
      if (task.job == role::Job::kSaveUnsent)
        return {fill(ResumePoint::Parse(role::PromotionNote::Parse(pair.source_note()).point))};
      if (task.job == role::Job::kSaveAll) return {fill(std::nullopt)};
      return SitePair::NoJob(task);
    });
  };
  RETURN_IF_ERROR(Patience(limit, &output).Retry(attempt));
  Json result = Json::Object().Set("dry_run", arguments.dry_run());
  if (saved) {
    output.Say(fmt::format("Saved {} in {}.", Count(saved->changes, "unsent transaction"), path));
    if (saved->keys != 0) output.Say("The file also has " + Count(saved->keys, "key") + " of slots without history.");
    result.Set("transactions", saved->changes).Set("keys", saved->keys);
  }
  const std::string &source = pair.source().name(), &former = pair.target().name();
  output.Say(arguments.dry_run()
                 ? fmt::format("Would make {} a standby of {}.", former, source)
                 : fmt::format("{} is a standby of {}. Run skein-admin standby to copy the data.", former, source));
  output.Result(result);
  return absl::OkStatus();
}

}  // namespace skein::admin
