#include "ops/admin/archive/missing_files.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/interrupt.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

// The files that a chain's folder has. Both lists are sorted, and give each segment as the number in its name.
struct ChainListing {
  std::vector<UnixMillis> manifests;
  std::vector<UnixMillis> data_files;  // a segment appears once for each

  bool HasAllFilesOf(const Chain& chain) const {
    const auto end = std::ranges::lower_bound(data_files, SegmentName(chain.SegmentTime()), {}, SegmentName);
    return !manifests.empty() && manifests[0] == 0 &&
           static_cast<uint64_t>(end - data_files.begin()) >= chain.data_files;
  }
};

// A follower that was killed may have left a .log file that is not part of the chain.
bool IsDataFileOf(const Chain& chain, const std::string& segment, std::string_view file) {
  if (file.ends_with(".rdb")) return segment == SegmentName(0) && file.starts_with("part-");
  return file.ends_with(".log") && chain.LogNameIn(segment).starts_with(file.substr(0, file.find('.') + 1));
}

absl::StatusOr<ChainListing> ListChain(Store& folder, const Chain& chain) {
  const std::string next = SegmentName(chain.SegmentTime());
  ChainListing listing;
  const auto add = [&](const std::string& segment, const std::string& file) {
    if (const std::optional<uint64_t> number = ops::ParseNumber(segment, INT64_MAX); number && segment < next) {
      if (file == kManifestName) listing.manifests.push_back(static_cast<UnixMillis>(*number));
      if (IsDataFileOf(chain, segment, file)) listing.data_files.push_back(static_cast<UnixMillis>(*number));
    }
    return CheckInterrupt();
  };
  RETURN_IF_ERROR(folder.ListNested(add));
  std::ranges::sort(listing.manifests);
  std::ranges::sort(listing.data_files);
  return listing;
}

// A binary search, because each manifest counts the files of all earlier segments too.
absl::StatusOr<std::optional<Chain>> LastCompleteManifest(Store& folder, const Chain& chain,
                                                          const ChainListing& listing) {
  std::optional<Chain> last;
  for (std::vector<UnixMillis> candidates = listing.manifests; !candidates.empty();) {
    const auto middle = candidates.begin() + std::ssize(candidates) / 2;
    absl::StatusOr<Chain> manifest = ReadSegmentManifest(*folder.Child(SegmentName(*middle)));
    if (absl::IsNotFound(manifest.status()) || absl::IsDataLoss(manifest.status()) ||
        (manifest.ok() && !chain.Continues(*manifest, SegmentName(*middle)))) {
      candidates.erase(middle);
    } else if (!manifest.ok()) {
      return manifest.status();
    } else if (listing.HasAllFilesOf(*manifest)) {
      last = *std::move(manifest);
      candidates.erase(candidates.begin(), middle + 1);
    } else {
      candidates.erase(middle, candidates.end());
    }
  }
  return last;
}

}  // namespace

absl::Status TruncateAtMissingFile(Store& archive, Chain* chain, Output& output) {
  const std::unique_ptr<Store> folder = archive.Child(chain->name);
  ASSIGN_OR_RETURN(const ChainListing listing, ListChain(*folder, *chain));
  if (listing.HasAllFilesOf(*chain)) return absl::OkStatus();
  ASSIGN_OR_RETURN(std::optional<Chain> intact, LastCompleteManifest(*folder, *chain, listing));
  output.Warn(fmt::format("warning: ignoring damaged changes: a file of the {} is missing in {}",
                          intact ? "changes after " + ops::TimeText(intact->until) : "snapshot", folder->Text()));
  if (intact) {
    intact->name = chain->name;
    *chain = *std::move(intact);
  } else {
    chain->roles.clear();
    chain->steps.clear();
    chain->until = chain->from;
  }
  chain->damaged = true;
  return absl::OkStatus();
}

absl::StatusOr<bool> HasWholeSnapshot(Store& archive, const Chain& chain) {
  const std::unique_ptr<Store> first = archive.Child(chain.name)->Child(SegmentName(0));
  const absl::StatusOr<Chain> manifest = ReadSegmentManifest(*first);
  if (absl::IsNotFound(manifest.status()) || absl::IsDataLoss(manifest.status())) return false;
  RETURN_IF_ERROR(manifest.status());
  ASSIGN_OR_RETURN(std::vector<std::string> files, first->List());
  std::erase_if(files, [&](const std::string& file) { return !IsDataFileOf(chain, SegmentName(0), file); });
  return files.size() >= manifest->data_files;
}

}  // namespace skein::admin
