// The options of CHANGEFEED READABLE (README.md). Pure.
#ifndef SKEIN_NODE_CHANGE_FEED_FEED_SELECTION_H_
#define SKEIN_NODE_CHANGE_FEED_FEED_SELECTION_H_

#include <bitset>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/base/slot.h"

namespace skein::node {

struct FeedSelection {
  static constexpr size_t kMaxPatternBytes = size_t{64} << 10;  // of all patterns together

  std::set<std::string> matched, excluded;
  std::set<uint32_t> databases;  // their numbers; an empty set selects all
  std::bitset<storage::kSlots> copied = std::bitset<storage::kSlots>().set();  // the slots that a snapshot covers
  bool requires_all = false;  // The feed is refused unless it shows every key.
  bool compressed = false;

  // Returns nothing unless the first argument is READABLE. Otherwise it shortens *argv so that the version is at index
  // 1, as FeedRequest::Parse expects. The message of an error is the reply.
  static absl::StatusOr<std::optional<FeedSelection>> Take(std::span<const std::string_view>* argv);

  bool everything() const { return matched.empty() && excluded.empty() && databases.empty(); }
  bool Matches(std::string_view key) const;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_CHANGE_FEED_FEED_SELECTION_H_
