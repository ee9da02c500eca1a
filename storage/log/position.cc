#include "storage/log/position.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <optional>

#include "glog/logging.h"
#include "storage/log/history.h"

namespace skein::storage {
namespace {

constexpr std::array<uint8_t, 6> kRestoredSuffix = {'r', 'e', 's', 't', 'o', 'r'};

}  // namespace

Reign NewRestoredReign(uint64_t epoch, Lsn first_lsn) {
  Reign reign = NewReign(epoch, first_lsn);
  std::ranges::copy_backward(kRestoredSuffix, reign.id.end());
  return reign;
}

bool IsRestored(const Reign& reign) {
  return std::equal(kRestoredSuffix.rbegin(), kRestoredSuffix.rend(), reign.id.rbegin());
}

Lsn BeginRestoredReign(Log* log, uint64_t epoch, UnixMillis now) {
  const absl::Status status =
      log->AppendRecords(EncodeReignRecord(NewRestoredReign(epoch, log->end()), now), /*disposable=*/false);
  CHECK(status.ok()) << status;
  return log->end();
}

std::vector<Reign> ClaimableHistory(const LogPosition& primary, const LogPosition& replica) {
  const std::vector<Reign>& all = primary.history;
  const std::optional<Lsn> common = CommonPoint(all, primary.end, replica.history, replica.end);
  if (!common.has_value()) {
    const auto last = std::find_if(all.rbegin(), all.rend(), IsRestored);
    return {last == all.rend() ? all.begin() : std::prev(last.base()), all.end()};
  }
  const auto ours = std::ranges::find(all, *common, &Reign::first_lsn);
  if (*common == replica.end || ours == all.end() || !IsRestored(*ours)) return all;
  // Both descend from the same file. An election decides, or the two would take over from each other in turn.
  const auto theirs = std::ranges::find(replica.history, *common, &Reign::first_lsn);
  if (theirs != replica.history.end() && IsRestored(*theirs) && !std::all_of(ours, all.end(), IsRestored)) return all;
  return {ours, all.end()};
}

}  // namespace skein::storage
