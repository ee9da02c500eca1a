// skein-admin compare.
#include <algorithm>
#include <numeric>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "ops/admin/data/commands.h"
#include "ops/admin/data/key_reader.h"
#include "ops/admin/data/key_scan.h"
#include "ops/admin/data/key_sizes.h"
#include "ops/admin/data/same_value.h"
#include "ops/admin/data/target.h"
#include "storage/base/wall_clock.h"

namespace skein::admin {
namespace {

// The comparison stops after so many, because each difference takes --settle to confirm.
constexpr size_t kMaxDifferences = 1000;
// The scan pauses while the keys that wait for another look take this much memory.
constexpr size_t kMaxSuspectBytes = size_t{4} << 20, kBytesPerSuspect = 200;
// All suspects together remember so many values of the source.
constexpr size_t kMaxSightings = size_t{1} << 18;

// A key that differs may just have been written, so it is a *suspect* until one of these happens:
//   * The target has a value that the source has had within the settling time. It is then equal.
//   * The source has not changed it for the settling time. It then differs.
//   * The source has kept changing it for three times as long. It differs if the target has never changed it, and is
//     *unverified* otherwise.
class Comparison {
 public:
  Comparison(Primaries* source, Primaries* target, Clock::duration settle, Output* output)
      : source_(*source), target_(*target), settle_(settle), output_(*output) {}

  absl::Status Run(Patience& patience) {
    for (const Side side : {Side::kSource, Side::kTarget}) {
      for (unscanned_.set(); !has_stopped() && (scan_ || unscanned_.any());) {
        RETURN_IF_ERROR(patience.Retry([&] { return suspect_bytes_ < kMaxSuspectBytes ? Scan(side) : Pause(); }));
        if (Clock::now() >= next_review_) RETURN_IF_ERROR(patience.Retry([this] { return Review(); }));
      }
    }
    while (!has_stopped() && !suspects_.empty()) {
      RETURN_IF_ERROR(Pause());
      RETURN_IF_ERROR(patience.Retry([this] { return Review(); }));
    }
    output_.Progress("");
    return absl::OkStatus();
  }

  absl::Status Report() const {
    const uint64_t equal = std::reduce(equal_by_slot_.begin(), equal_by_slot_.end());
    output_.Say(fmt::format("{} equal, {} different{}{}.", Count(equal, "key"), different_.size(),
                            unverified_ != 0 ? fmt::format(", {} unverified", unverified_) : "",
                            has_stopped() ? "; the comparison has stopped there" : ""));
    if (unverified_ != 0) {
      output_.Warn(
          fmt::format("{} kept changing on both sides without a match, such as {}. Compare again with a longer "
                      "--settle, or pause the writes.",
                      Count(unverified_, "key"), unverified_example_));
    }
    output_.Result(Json::Object()
                       .Set("equal", equal)
                       .Set("different", different_.size())
                       .Set("unverified", unverified_)
                       .Set("complete", !has_stopped())
                       .Set("differences", differences_));
    return different_.empty() && unverified_ == 0 ? absl::OkStatus() : AlreadyReported();
  }

 private:
  struct Sighting {
    uint64_t fingerprint;
    Clock::time_point last_seen;
  };
  struct Suspect {
    std::vector<Sighting> originals;  // the source's recent values, of which the last one is the newest
    uint64_t copy;                    // the fingerprint of the target's first value
    Clock::time_point since, unchanged_since;
    bool copy_has_changed = false;
  };

  bool has_stopped() const { return different_.size() >= kMaxDifferences; }
  absl::Status Pause() const {
    return Sleep(std::chrono::ceil<std::chrono::milliseconds>(next_review_ - Clock::now()));
  }

  // Handles one batch. The scan of the target looks only for keys that the source lacks.
  absl::Status Scan(Side side) {
    Primaries& servers = side == Side::kSource ? source_ : target_;
    RETURN_IF_ERROR(source_.RefreshIfDue());
    RETURN_IF_ERROR(target_.RefreshIfDue());
    // SCAN can miss the keys of a slot that moves, and its cursor is void after a failover.
    if (const SlotChanges changes = servers.TakeChanges(); scan_) {
      const Slots changed = changes.moved | changes.lost;
      const Slots again = servers.HasWholeDatabaseIn(changed) ? scanning_ : (changed | servers.unsettled()) & scanning_;
      if (side == Side::kSource && again.any()) Forget(again);
      scan_->Drop(again);
      scanning_ &= ~again;
      unscanned_ |= again;
    }
    if (scan_ && scan_->done() && batch_.empty()) {
      scan_.reset();
      return absl::OkStatus();
    }
    if (!scan_) {
      scanning_ = unscanned_ & ~servers.unsettled();
      if (scanning_.none()) return absl::UnavailableError("slots " + RangesText(unscanned_) + " are being moved");
      ASSIGN_OR_RETURN(scan_, KeyScan::Begin(&servers, scanning_));
      unscanned_ &= ~scanning_;
    }
    if (batch_.empty()) {
      ASSIGN_OR_RETURN(batch_, scan_->Next());
    }
    // The end of a scan counts only after a look at the slots that follows it.
    if (scan_->done()) RETURN_IF_ERROR(servers.Refresh());
    if (side == Side::kTarget) RETURN_IF_ERROR(DropKeysOfSource());
    RETURN_IF_ERROR(Compare(&batch_));
    output_.Progress(side == Side::kSource ? "comparing keys" : "looking for extra keys", scan_->seen(),
                     std::max(scan_->seen(), scan_->total()), fmt::format("{} different", different_.size()));
    return absl::OkStatus();
  }

  // The keys of these slots will be listed again, and must not count twice.
  void Forget(const Slots& slots) {
    for (size_t slot = 0; slot < slots.size(); ++slot) {
      if (slots[slot]) equal_by_slot_[slot] = 0;
    }
    std::erase_if(batch_, [&](const Key& key) { return slots[key.slot()]; });
    std::vector<Key> undecided;
    for (const auto& [key, suspect] : suspects_) {
      if (slots[key.slot()]) undecided.push_back(key);
    }
    for (const Key& key : undecided) Dismiss(key);
  }

  absl::Status DropKeysOfSource() {
    ASSIGN_OR_RETURN(const std::vector<uint64_t> found, AskEach(source_, {"EXISTS"}, batch_));
    std::vector<Key> extra;
    for (size_t i = 0; i < batch_.size(); ++i) {
      if (found[i] == 0) extra.push_back(std::move(batch_[i]));
    }
    batch_ = std::move(extra);
    return absl::OkStatus();
  }

  absl::Status Review() {
    RETURN_IF_ERROR(source_.RefreshIfDue());
    RETURN_IF_ERROR(target_.RefreshIfDue());
    std::vector<Key> keys;
    keys.reserve(suspects_.size());
    for (const auto& [key, suspect] : suspects_) keys.push_back(key);
    const Clock::time_point began = Clock::now();
    RETURN_IF_ERROR(Compare(&keys));
    // A key that keeps changing matches only if both sides are read at the same value, so it is read more often.
    Clock::duration pause = std::chrono::milliseconds(200);
    if (std::ranges::any_of(suspects_, [](const auto& entry) { return entry.second.copy_has_changed; }))
      pause = std::min(pause, Clock::now() - began);
    next_review_ = Clock::now() + pause;
    return absl::OkStatus();
  }

  // Removes the keys that it has compared, so that none is counted twice after a failure.
  absl::Status Compare(std::vector<Key>* keys) {
    ASSIGN_OR_RETURN(std::vector<uint64_t> sizes, SizesForRuns(source_, *keys));
    ASSIGN_OR_RETURN(const std::vector<uint64_t> sizes_of_copies, SizesForRuns(target_, *keys));
    std::ranges::transform(sizes, sizes_of_copies, sizes.begin(), std::plus());
    std::ptrdiff_t compared = 0;
    absl::Status status = ForEachRun(*keys, sizes, [&](std::span<const Key> run) {
      ASSIGN_OR_RETURN(const std::vector<KeyValue> originals, ReadValues(source_, run));
      const Clock::time_point read = Clock::now();
      ASSIGN_OR_RETURN(const std::vector<KeyValue> copies, ReadValues(target_, run));
      for (size_t i = 0; i < run.size(); ++i) Judge(run[i], originals[i], copies[i], read);
      compared += std::ssize(run);
      return absl::OkStatus();
    });
    keys->erase(keys->begin(), keys->begin() + compared);
    return status;
  }

  void Judge(const Key& key, const KeyValue& original, const KeyValue& copy, Clock::time_point now) {
    if (SameValue(original, copy, storage::WallClock())) return NoteEqual(key, original);
    const uint64_t ours = FingerprintOf(original), theirs = FingerprintOf(copy);
    const auto [entry, is_new] = suspects_.try_emplace(key, Suspect{{}, theirs, now, now});
    Suspect& suspect = entry->second;
    if (is_new) suspect_bytes_ += kBytesPerSuspect + key.name.size();
    NoteOriginal(suspect, ours, now);
    if (std::ranges::count(suspect.originals, theirs, &Sighting::fingerprint) != 0) return NoteEqual(key, copy);
    suspect.copy_has_changed |= suspect.copy != theirs;
    // The two sides expire a key at slightly different moments, so a difference that is about to expire gets that time.
    constexpr std::chrono::milliseconds kExpiryHorizon(5000);
    const bool expires = SameValue(original, copy, storage::WallClock() + kExpiryHorizon.count());
    const bool has_settled = !expires && now - suspect.unchanged_since >= settle_;
    const Clock::duration limit = 3 * settle_ + (expires ? kExpiryHorizon : Clock::duration());
    if (!has_settled && now - suspect.since < limit) return;
    Dismiss(key);
    if (has_settled || !suspect.copy_has_changed) {
      NoteDifference(key, !copy.exists() ? "missing" : !original.exists() ? "extra" : "different");
    } else if (unverified_++ == 0) {
      unverified_example_ = source_.Describe(key);
    }
  }

  void NoteOriginal(Suspect& suspect, uint64_t fingerprint, Clock::time_point now) const {
    std::vector<Sighting>& seen = suspect.originals;
    if (!seen.empty() && seen.back().fingerprint == fingerprint) {
      seen.pop_back();
    } else {
      suspect.unchanged_since = now;
    }
    std::erase_if(seen, [&](const Sighting& sighting) { return now - sighting.last_seen > settle_; });
    if (seen.size() > kMaxSightings / suspects_.size()) seen.erase(seen.begin());
    seen.push_back({fingerprint, now});
  }

  void NoteEqual(const Key& key, const KeyValue& value) {
    equal_by_slot_[key.slot()] += value.exists() ? 1 : 0;
    Dismiss(key);
  }

  void Dismiss(const Key& key) {
    if (suspects_.erase(key) != 0) suspect_bytes_ -= kBytesPerSuspect + key.name.size();
  }

  void NoteDifference(const Key& key, std::string_view how) {
    if (has_stopped() || !different_.insert(key).second) return;
    output_.Say(fmt::format("{} is {} in the target.", key.Text(), how));
    differences_.Add(Json::Object().Set("db", key.db).Set("key", key.name).Set("difference", how));
  }

  Primaries &source_, &target_;
  const Clock::duration settle_;
  Output& output_;
  Slots unscanned_, scanning_;  // on the side that is being scanned
  std::optional<KeyScan> scan_;
  std::vector<Key> batch_;  // These have been listed, but not compared.
  std::unordered_map<Key, Suspect, KeyHash> suspects_;
  size_t suspect_bytes_ = 0;
  Clock::time_point next_review_;
  std::vector<uint64_t> equal_by_slot_ = std::vector<uint64_t>(storage::kSlots);
  std::unordered_set<Key, KeyHash> different_;
  uint64_t unverified_ = 0;
  std::string unverified_example_;
  Json differences_ = Json::Array();
};

}  // namespace

absl::Status RunCompare(const Arguments& arguments, Output& output) {
  ASSIGN_OR_RETURN(const std::chrono::seconds retry_limit, RetryLimit(arguments));
  ASSIGN_OR_RETURN(const double settle, arguments.Decimal("--settle", 5, 0, 3600));
  ASSIGN_OR_RETURN(const KeySelection selection, KeySelection::Read(arguments));
  ASSIGN_OR_RETURN(Primaries source, OpenPrimaries(arguments.operands()[0], arguments, Side::kSource));
  ASSIGN_OR_RETURN(Primaries target, OpenPrimaries(arguments.operands()[1], arguments, Side::kTarget));
  RETURN_IF_ERROR(CheckDistinct(source, target));
  if (arguments.dry_run()) {
    output.Say(fmt::format("Would compare the keys of {} with those of {}.", arguments.operands()[0],
                           arguments.operands()[1]));
    output.Result(Json::Object().Set("dry_run", true));
    return absl::OkStatus();
  }
  for (const auto& [servers, side] : {std::pair(&source, Side::kSource), std::pair(&target, Side::kTarget)}) {
    servers->set_read_only();
    servers->Select(selection, side);
  }
  Patience patience(retry_limit, &output);
  Comparison comparison(&source, &target,
                        std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(settle)), &output);
  RETURN_IF_ERROR(comparison.Run(patience));
  return comparison.Report();
}

}  // namespace skein::admin
