#include "node/change_feed/feed_access.h"

#include <algorithm>

#include "storage/base/database_id.h"

namespace skein::node {

absl::StatusOr<FeedAccess> FeedAccess::Open(const AccessControl* acl, UserPtr user, const CommandSpec* command,
                                            Args* argv) {
  FeedAccess access(acl, std::move(user), command, (*argv)[1]);
  absl::StatusOr<std::optional<FeedSelection>> taken = FeedSelection::Take(argv);
  if (!taken.ok()) return taken.status();
  std::optional<FeedSelection>& selection = *taken;
  absl::StatusOr<std::vector<Selector>> selectors = access.Selectors(selection.has_value());
  if (!selectors.ok()) return selectors.status();
  if (selection) access.view_.emplace(*std::move(selection), *std::move(selectors));
  if (access.view_ && access.view_->selection().requires_all && !access.view_->everything()) {
    return absl::PermissionDeniedError("NOPERM User " + access.user_->name() +
                                       " may read only some keys, but this feed must have all");
  }
  return access;
}

absl::StatusOr<std::vector<Selector>> FeedAccess::Selectors(bool readable) const {
  const std::string_view argv[] = {command_->name, first_argument_, "NOW"};
  std::vector<Selector> selectors = user_->rules().selectors;
  std::erase_if(selectors, [&](const Selector& selector) { return bool{selector.Check(*command_, argv, 0)}; });
  const auto refusal = [this](const char* why) {
    return absl::PermissionDeniedError("NOPERM User " + user_->name() + why);
  };
  if (selectors.empty()) return refusal(" has no permissions to run the 'changefeed' command");
  if (readable) {
    if (std::ranges::any_of(selectors, &Selector::ReadsSomeKeys)) return selectors;
    return refusal(" may read no keys; give it a key pattern such as %R~*");
  }
  if (user_->MayCopyEverything()) return selectors;
  return refusal(" may read only some keys, but this feed would send all of them");
}

absl::Status FeedAccess::Recheck() {
  if (!user_->outdated() || !revoked_.ok()) return revoked_;
  acl_->Refresh(&user_);  // a deleted user is replaced by one without permissions
  absl::StatusOr<std::vector<Selector>> selectors = Selectors(view_.has_value());
  revoked_ = selectors.status();
  if (selectors.ok() && view_ && FeedView(view_->selection(), *std::move(selectors)).Digest() != view_->Digest()) {
    revoked_ = absl::UnavailableError("TRYAGAIN the user's key rules have changed");
  }
  return revoked_;
}

bool FeedAccess::Copies(uint32_t shard, uint32_t shards) const {
  if (!view_) return true;
  const auto& copied = view_->selection().copied;
  for (size_t slot = shard; slot < copied.size(); slot += shards) {
    if (copied[slot]) return true;
  }
  return false;
}

void FeedAccess::Restrict(storage::SnapshotStream* stream) const {
  const FeedView* const shown = view();
  if (shown == nullptr) return;
  const auto wanted = [shown](uint32_t db, std::string_view key) {
    return shown->selection().copied[storage::KeySlot(db, key)] && shown->Shows(db, key);
  };
  stream->Restrict(wanted, /*definitions=*/shown->everything());
}

absl::Status FeedAccess::Filter(uint32_t shard, std::string_view bytes, RecordFilter::Sink sink) {
  constexpr size_t kPieceBytes = size_t{1} << 20;
  std::string piece;
  const auto collect = [&](std::string_view visible) {
    absl::Status status;
    while (!visible.empty() && status.ok()) {
      const std::string_view part = visible.substr(0, kPieceBytes - piece.size());
      visible.remove_prefix(part.size());
      if (piece.append(part).size() == kPieceBytes) status = sink(std::exchange(piece, {}));
    }
    return status;
  };
  const absl::Status status = view()->everything() ? collect(bytes) : filters_[shard].Add(*view(), bytes, collect);
  return status.ok() && !piece.empty() ? sink(piece) : status;
}

}  // namespace skein::node
