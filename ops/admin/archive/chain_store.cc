// The functions of chain.h that read and delete chains.
#include <algorithm>
#include <atomic>
#include <set>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/archive/chain.h"
#include "ops/admin/archive/last_segment.h"
#include "ops/admin/archive/missing_files.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"
#include "storage/base/thread.h"

namespace skein::admin {
namespace {

constexpr uint64_t kAuditedFiles = 200'000;

// NotFound if its snapshot is incomplete or being deleted, or no manifest is intact.
absl::StatusOr<Chain> ReadChain(Store& folder, Output& output) {
  RETURN_IF_ERROR(ReadManifestText(*folder.Child(SegmentName(0))).status());
  const auto unusable = [](const absl::Status& status) { return absl::IsNotFound(status) || absl::IsDataLoss(status); };
  ASSIGN_OR_RETURN(const std::string last,
                   FindLastSegment([&](const std::string& first) { return folder.ListFrom(first); }));
  if (!last.empty()) {
    absl::StatusOr<Chain> chain = ReadSegmentManifest(*folder.Child(last));
    if (!unusable(chain.status())) return chain;
  }
  // The last segment is incomplete or damaged, or it had no records and the follower has just replaced it.
  ASSIGN_OR_RETURN(const std::vector<std::string> segments, folder.List());
  bool damaged = false;
  for (auto segment = segments.rbegin(); segment != segments.rend(); ++segment) {
    if (!ops::ParseNumber(*segment)) continue;
    absl::StatusOr<Chain> chain = ReadSegmentManifest(*folder.Child(*segment));
    if (chain.ok()) chain->damaged = damaged;
    if (!unusable(chain.status())) return chain;
    if (absl::IsDataLoss(chain.status()) && !std::exchange(damaged, true)) {
      output.Warn("warning: ignoring damaged changes: " + Message(chain.status()));
    }
  }
  return absl::NotFoundError(folder.Text() + " has no intact manifest");
}

// Calls `work` for each index below `count` on several threads, until one call fails.
absl::Status ForEachChain(const Store& archive, size_t count,
                          absl::FunctionRef<absl::Status(Store& archive, size_t index)> work) {
  constexpr size_t kMaxThreads = 8;
  std::vector<absl::Status> results(count);
  std::atomic<size_t> next = 0;
  const auto take_turns = [&] {
    const std::unique_ptr<Store> own = archive.Clone();
    for (size_t i = next++; i < count; i = next++) {
      results[i] = Interrupted() ? CheckInterrupt() : work(*own, i);
      if (!results[i].ok()) next = count;
    }
  };
  // With fewer threads, it is only slower.
  storage::ShareWork("chains", std::clamp<size_t>(count, 1, kMaxThreads), take_turns).IgnoreError();
  for (const absl::Status& result : results) RETURN_IF_ERROR(result);
  return absl::OkStatus();
}

// `chains` are in the order of their names, which is oldest first.
absl::Status AuditChains(Store& archive, Audit audit, std::vector<Chain>& chains, Output& output) {
  std::vector<bool> in_full(chains.size());
  std::set<std::pair<std::string, std::string>> shards;
  uint64_t files = 0;
  for (size_t i = chains.size(); i-- > 0;) {
    const bool newest = shards.emplace(chains[i].cluster, chains[i].shard_id).second;
    in_full[i] = audit == Audit::kEveryFile || newest || files < kAuditedFiles;
    files += chains[i].data_files;
  }
  if (const auto skipped = std::count(in_full.begin(), in_full.end(), false); skipped != 0) {
    output.Warn(
        fmt::format("note: the changes after the oldest {} are not checked for missing files here; "
                    "restore checks those that it needs, and verify checks all",
                    Count(skipped, "snapshot")));
  }
  return ForEachChain(archive, chains.size(), [&](Store& own, size_t i) -> absl::Status {
    if (!in_full[i]) {
      ASSIGN_OR_RETURN(const bool present, HasWholeSnapshot(own, chains[i]));
      if (present) return absl::OkStatus();
    }
    return TruncateAtMissingFile(own, &chains[i], output);
  });
}

}  // namespace

absl::StatusOr<std::string> ReadManifestText(Store& folder) { return folder.Read(std::string(kManifestName)); }

absl::StatusOr<Chain> ReadSegmentManifest(Store& segment) {
  ASSIGN_OR_RETURN(const std::string text, ReadManifestText(segment));
  absl::StatusOr<Chain> chain = Chain::Parse(text);
  if (chain.ok()) return chain;
  return absl::Status(chain.status().code(),
                      fmt::format("{}/{}: {}", segment.Text(), kManifestName, Message(chain.status())));
}

absl::StatusOr<std::vector<Chain>> ReadChains(Store& archive, const std::optional<std::string>& cluster, Output& output,
                                              Audit audit) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, archive.List());
  std::erase_if(names, [&](const std::string& name) {
    const std::optional<std::string> owner = ClusterOfChain(name);
    return !owner || (cluster && owner != cluster);
  });
  std::vector<Chain> chains(names.size());
  const auto read = [&](Store& own, size_t i) -> absl::Status {
    absl::StatusOr<Chain> chain = ReadChain(*own.Child(names[i]), output);
    if (absl::IsNotFound(chain.status())) return absl::OkStatus();
    ASSIGN_OR_RETURN(chains[i], std::move(chain));
    chains[i].name = names[i];
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(ForEachChain(archive, names.size(), read));
  std::erase_if(chains, [](const Chain& chain) { return chain.name.empty(); });
  RETURN_IF_ERROR(AuditChains(archive, audit, chains, output));
  return chains;
}

absl::Status DeleteChain(Store& archive, const std::string& name) {
  const std::unique_ptr<Store> folder = archive.Child(name);
  // The snapshot goes first, so that what is left never passes for a chain.
  RETURN_IF_ERROR(folder->Child(SegmentName(0))->Delete());
  const auto remove = [&](const std::string& segment, const std::string& file) {
    RETURN_IF_ERROR(CheckInterrupt());
    const bool ours = ops::ParseNumber(segment) && (file == kManifestName || IsDataFileName(file));
    return ours ? folder->Child(segment)->Remove(file) : absl::OkStatus();
  };
  RETURN_IF_ERROR(folder->ListNested(remove));
  return folder->Delete();
}

}  // namespace skein::admin
