// skein-admin restore and verify.
#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/file_conflicts.h"
#include "ops/admin/data/rdb_files.h"
#include "ops/admin/data/restored_databases.h"
#include "ops/admin/data/search_indexes.h"
#include "ops/admin/data/shared_state.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

constexpr size_t kRestoreBatchKeys = 2000;
constexpr size_t kRestoreBatchBytes = size_t{4} << 20;
constexpr std::chrono::seconds kReplicaTimeout(2);
constexpr int kMaxRestoreRounds = 10;

// Sends the keys of some slots to the target, in batches.
class Loader final : public storage::RdbVisitor {
 public:
  Loader(Target* target, const KeySelection* selection, const Slots& slots, Patience* patience)
      : target_(target), selection_(selection), slots_(slots), patience_(patience) {}

  absl::Status OnItem(const storage::RdbItem& item) override {
    Add(item, [&](const Key& key) { return Target::Restore(key, item.expire_at, PayloadOf(item)); });
    return keys_.size() < kRestoreBatchKeys && bytes_ < kRestoreBatchBytes ? absl::OkStatus() : Flush();
  }

  uint64_t max_decoded() const override { return kMaxDecodedBytes; }
  absl::Status OnLargeValue(const storage::RdbItem& item, const storage::RdbLargeValue& value) override {
    Add(item, [&](const Key& key) { return Target::Restore(key, item.expire_at, value); });
    return Flush();
  }

  absl::Status Flush() {
    RETURN_IF_ERROR(patience_->Retry([this] {
      RETURN_IF_ERROR(target_->primaries().RefreshIfDue());
      return target_->Write(keys_, requests_);
    }));
    keys_.clear();
    requests_.clear();
    bytes_ = 0;
    return absl::OkStatus();
  }

  uint64_t expired() const { return expired_; }

 private:
  void Add(const storage::RdbItem& item, absl::FunctionRef<Request(const Key&)> restore) {
    const std::optional<uint32_t> db = selection_->Place(storage::DatabaseNumber(item.db), item.key);
    if (!db) return;
    Key key{*db, std::string(item.key)};
    if (!slots_[storage::KeySlot(target_->primaries().links().IdOf(key.db), key.name)]) return;
    if (item.expire_at != storage::kNoExpiry && item.expire_at <= storage::WallClock()) return void(++expired_);
    requests_.push_back(restore(key));
    keys_.push_back(std::move(key));
    bytes_ += requests_.back().bytes.size();
  }

  Target* const target_;
  const KeySelection* const selection_;
  const Slots slots_;
  Patience* const patience_;
  std::vector<Key> keys_;
  std::vector<Request> requests_;
  size_t bytes_ = 0;
  uint64_t expired_ = 0;
};

// Waits until a failover can no longer lose what has been written. Returns the slots that may have lost writes.
absl::StatusOr<Slots> Confirm(Target& target, Patience& patience) {
  RETURN_IF_ERROR(patience.Retry([&] {
    RETURN_IF_ERROR(target.primaries().Refresh());
    RETURN_IF_ERROR(target.AwaitReplicas(kReplicaTimeout));
    return target.primaries().Refresh();
  }));
  ASSIGN_OR_RETURN(const SlotChanges changes, target.TakeChanges());
  return changes.lost;
}

// Runs `write` for all slots, and again for those that may have lost it in a failover or restart.
absl::Status WriteConfirmed(Target& target, Patience& patience, Output& output,
                            absl::FunctionRef<absl::Status(const Slots&)> write) {
  RETURN_IF_ERROR(target.TakeChanges().status());
  Slots slots = ~Slots();
  for (int round = 0; round < kMaxRestoreRounds; ++round) {
    RETURN_IF_ERROR(write(slots));
    ASSIGN_OR_RETURN(slots, Confirm(target, patience));
    if (slots.none()) return absl::OkStatus();
    output.Warn(fmt::format("slots {} may have lost writes in a failover; writing them again", RangesText(slots)));
  }
  return absl::UnavailableError("the target keeps failing over");
}

// Returns the number of keys that had expired.
absl::StatusOr<uint64_t> Load(const RdbFiles& files, const RdbContents& contents, const Arguments& arguments,
                              Target& target, RestoredDatabases& databases, Patience& patience, Output& output) {
  const bool replace = arguments.Has("--replace");
  const auto load_libraries = [&] {
    RETURN_IF_ERROR(target.primaries().RefreshIfDue());
    absl::Status status = target.LoadLibraries(contents.libraries, replace ? "FLUSH" : "REPLACE");
    if (!absl::IsAborted(status)) return status;
    return absl::AbortedError(Message(status) + "; to restore only the keys, pass --skip-functions");
  };
  if (replace) {
    RETURN_IF_ERROR(WriteConfirmed(target, patience, output, [&](const Slots& /*slots*/) {
      return patience.Retry([&] {
        // A library that does not compile fails before any key is deleted.
        RETURN_IF_ERROR(load_libraries());
        // Flushing each shard keeps the indexes. If they cannot be dropped, no key is deleted either.
        Primaries& primaries = target.primaries();
        if (primaries.all().size() > 1 && !arguments.Has("--skip-indexes")) {
          RETURN_IF_ERROR(WriteSearchIndexes(primaries, {}, OtherIndexes::kDrop));
        }
        return primaries.CallAll({"FLUSHALL"}).status();
      });
    }));
    RETURN_IF_ERROR(databases.ChangeAfterFlush());
  }
  uint64_t expired = 0;
  RETURN_IF_ERROR(WriteConfirmed(target, patience, output, [&](const Slots& slots) {
    RETURN_IF_ERROR(patience.Retry(load_libraries));
    Loader loader(&target, &files.selection(), slots, &patience);
    RETURN_IF_ERROR(files.Read("restoring", &loader));
    if (slots.all()) expired = loader.expired();
    RETURN_IF_ERROR(loader.Flush());
    // Indexes come last, so that building them does not delay the keys.
    return patience.Retry(
        [&] { return WriteSearchIndexes(target.primaries(), contents.indexes, OtherIndexes::kKeep); });
  }));
  return expired;
}

Json ContentsJson(const RdbFiles& files, const RdbContents& contents) {
  Json whole = Json::Array();
  for (const uint32_t database : contents.whole) whole.Add(database);
  return Json::Object()
      .Set("files", files.size())
      .Set("keys", contents.demand.keys)
      .Set("libraries", contents.libraries.size())
      .Set("indexes", contents.indexes.size())
      .Set("skipped", contents.skipped)
      .Set("whole_databases", whole)
      .Set("shared_state", !files.shared_state().empty());
}

std::string ContentsText(uint64_t keys, const RdbContents& contents) {
  const size_t libraries = contents.libraries.size();
  std::string text = Count(keys, "key");
  if (const size_t indexes = contents.indexes.size(); indexes != 0) {
    text += fmt::format(", {} search {}", indexes, indexes == 1 ? "index" : "indexes");
  }
  return fmt::format("{} and {} function {}", text, libraries, libraries == 1 ? "library" : "libraries");
}

}  // namespace

absl::Status RunVerify(const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const RdbFiles files, RdbFiles::Open(arguments.operands(), arguments, &output));
  ASSIGN_OR_RETURN(const RdbContents contents, files.Verify());
  output.Say(
      fmt::format("Verified {}: {}.", Count(files.size(), "file"), ContentsText(contents.demand.keys, contents)));
  for (const uint32_t database : contents.whole) output.Say(fmt::format("Database {} is whole.", database));
  if (!files.shared_state().empty()) output.Say("The backup includes the shared users and settings.");
  output.Result(ContentsJson(files, contents));
  return absl::OkStatus();
}

absl::Status RunRestore(const Arguments& arguments, Output& output) { return RestoreFiles(arguments, nullptr, output); }

absl::Status RestoreFiles(const Arguments& arguments, const DatabaseSet* whole, Output& output) {
  const bool replace = arguments.Has("--replace");
  const bool merge = arguments.Has("--merge");
  if (replace && merge) return absl::InvalidArgumentError("--replace and --merge cannot be combined");
  ASSIGN_OR_RETURN(const KeySelection selection, KeySelection::Read(arguments));
  if (replace && !selection.everything()) {
    return absl::InvalidArgumentError(
        "--replace would also delete the keys that are not selected; use --merge with --db, --match and --exclude");
  }
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  const std::span<const std::string> operands = arguments.operands();
  ASSIGN_OR_RETURN(Target target, Target::Open(operands.back(), arguments));
  ASSIGN_OR_RETURN(RdbFiles files, RdbFiles::Open(operands.first(operands.size() - 1), arguments, &output));
  files.Select(selection);
  if (whole != nullptr) files.DeclareWhole(*whole);
  files.set_from_skein(whole != nullptr);
  // From now on, no backup of the target can displace the one that is being read.
  RETURN_IF_ERROR(target.Lock("restore", arguments.dry_run(), &output));
  ASSIGN_OR_RETURN(RdbContents contents, files.Verify(target.primaries().whole()));
  if (arguments.Has("--skip-functions")) contents.libraries.clear();
  if (!selection.everything() && !arguments.Has("--with-functions") && !contents.libraries.empty()) {
    output.Say("Function libraries are left out because keys are selected; --with-functions restores them.");
    contents.libraries.clear();
  }
  if (arguments.Has("--skip-indexes")) contents.indexes.clear();
  if (!selection.everything() && !contents.indexes.empty()) {
    output.Say("Search indexes are left out because keys are selected.");
    contents.indexes.clear();
  }
  if (!selection.everything() && contents.demand.keys == 0 && contents.libraries.empty() && contents.whole.empty()) {
    return absl::FailedPreconditionError("no key is selected; check --db, --match and --exclude");
  }
  if (!merge) RETURN_IF_ERROR(CheckNoConflict(files, contents));
  RETURN_IF_ERROR(target.primaries().Refresh());
  if (!replace && !merge)
    RETURN_IF_ERROR(target.CheckEmpty(selection.everything()
                                          ? "pass --replace to delete its data, or --merge to keep it"
                                          : "pass --merge to add the selected keys"));
  RETURN_IF_ERROR(target.CheckDatabases(contents.demand));
  if (absl::Status status = contents.indexes.empty() ? absl::OkStatus() : CheckSupportsSearch(target.primaries());
      !status.ok()) {
    if (!absl::IsFailedPrecondition(status) || !arguments.Has("--skip-unsupported")) return status;
    output.Warn("skipping all search indexes: " + Message(status));
    contents.indexes.clear();
  }
  RestoredDatabases databases(&target.primaries(), retry_limit, &output);
  RETURN_IF_ERROR(databases.Plan(contents.whole, replace));
  RETURN_IF_ERROR(target.CheckPayload(contents.largest_key, contents.largest_payload));
  if (!arguments.Has("--ignore-memory")) RETURN_IF_ERROR(target.CheckMemory(contents.demand, /*keeps_data=*/merge));
  if (replace) RETURN_IF_ERROR(files.CheckNoPartMissing());
  Patience patience(retry_limit, &output);
  const bool with_shared_state = arguments.Has("--shared-state");
  const auto write_shared_state = [&](bool dry_run) {
    return patience.Retry([&] { return WriteSharedState(target.primaries(), files.shared_state(), dry_run); });
  };
  if (with_shared_state && files.shared_state().empty()) {
    return absl::FailedPreconditionError("--shared-state needs a whole backup that was taken with that option");
  }
  if (with_shared_state) RETURN_IF_ERROR(write_shared_state(/*dry_run=*/true));
  if (replace) {
    if (databases.WillChange(contents.first_key.db)) contents.first_key.db = 0;  // it may not be selectable yet
    // FLUSHALL ignores key patterns, so the user must also be allowed a key that only ~* covers.
    for (const Key& key : {contents.first_key, Key{contents.first_key.db, "\x01"}})
      RETURN_IF_ERROR(patience.Retry([&] { return target.CheckMayRestore(key); }));
  }
  if (arguments.dry_run()) {
    for (const uint32_t database : contents.whole) {
      if (databases.WillChange(database)) output.Say(fmt::format("Would make database {} whole.", database));
    }
    output.Say(fmt::format("Would {}restore {} to {}.", replace ? "delete the target's data and " : "",
                           ContentsText(contents.demand.keys, contents), operands.back()));
    output.Result(ContentsJson(files, contents).Set("dry_run", true));
    return absl::OkStatus();
  }
  DeferInterrupts();
  RETURN_IF_ERROR(databases.ChangeBeforeFlush());
  const absl::StatusOr<uint64_t> expired = Load(files, contents, arguments, target, databases, patience, output);
  if (!expired.ok()) {
    output.Warn(fmt::format("the target may hold part of the data; run the command again with {}",
                            merge || !selection.everything() ? "--merge" : "--replace"));
    return expired.status();
  }
  output.Say(fmt::format("Restored {} to {}{}.", ContentsText(contents.demand.keys - *expired, contents),
                         operands.back(), *expired > 0 ? fmt::format("; {} had expired", Count(*expired, "key")) : ""));
  // Last, because this command may be logged in with a password that the backup does not have.
  if (with_shared_state) {
    RETURN_IF_ERROR(write_shared_state(/*dry_run=*/false));
    output.Say("Restored the shared users and settings.");
  } else if (!files.shared_state().empty()) {
    output.Say("The backup's users and settings were left out; --shared-state restores them.");
  }
  output.Result(ContentsJson(files, contents).Set("expired", *expired));
  return absl::OkStatus();
}

}  // namespace skein::admin
