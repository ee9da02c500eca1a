#include "ops/admin/archive/missing_files.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "ops/admin/base/status_macros.h"

namespace skein::admin {
namespace {

// The files that a chain's folder has. Both lists are sorted names of segments.
struct ChainListing {
  std::vector<std::string> manifests;
  std::vector<std::string> data_files;  // a segment appears once for each

  bool HasAllFilesOf(const Chain& chain) const {
    const auto end = std::ranges::lower_bound(data_files, SegmentName(chain.until));
    return !manifests.empty() && manifests[0] == SegmentName(0) &&
           static_cast<uint64_t>(end - data_files.begin()) >= chain.data_files;
  }
};

// A follower that was killed may have left a .log file that is not part of the chain.
bool IsDataFileOf(const Chain& chain, const std::string& segment, std::string_view file) {
  if (file.ends_with(".rdb")) return segment == SegmentName(0) && file.starts_with("part-");
  return file.ends_with(".log") && chain.LogNameIn(segment).starts_with(file.substr(0, file.find('.') + 1));
}

absl::StatusOr<ChainListing> ListChain(Store& folder, const Chain& chain) {
  ASSIGN_OR_RETURN(const std::vector<std::string> paths, folder.ListNested());
  ChainListing listing;
  for (const std::string_view path : paths) {
    const std::string segment(path.substr(0, path.find('/')));
    const std::string_view file = path.substr(segment.size() + 1);
    if (!ops::ParseNumber(segment) || segment >= SegmentName(chain.until)) continue;
    if (file == kManifestName) listing.manifests.push_back(segment);
    if (IsDataFileOf(chain, segment, file)) listing.data_files.push_back(segment);
  }
  return listing;
}

// A binary search, because each manifest counts the files of all earlier segments too.
absl::StatusOr<std::optional<Chain>> LastCompleteManifest(Store& folder, const ChainListing& listing) {
  std::optional<Chain> last;
  for (std::vector<std::string> candidates = listing.manifests; !candidates.empty();) {
    const auto middle = candidates.begin() + std::ssize(candidates) / 2;
    absl::StatusOr<Chain> manifest = ReadSegmentManifest(*folder.Child(*middle));
    if (absl::IsNotFound(manifest.status()) || absl::IsDataLoss(manifest.status())) {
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
  ASSIGN_OR_RETURN(std::optional<Chain> intact, LastCompleteManifest(*folder, listing));
  output.Warn(fmt::format("warning: ignoring damaged changes: a file of the {} is missing in {}",
                          intact ? "changes after " + ops::TimeText(intact->until) : "snapshot", folder->Text()));
  if (intact) {
    intact->name = chain->name;
    *chain = *std::move(intact);
  } else {
    chain->roles.clear();
    chain->until = chain->from;
  }
  chain->damaged = true;
  return absl::OkStatus();
}

}  // namespace skein::admin
