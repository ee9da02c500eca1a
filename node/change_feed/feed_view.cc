#include "node/change_feed/feed_view.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "node/acl/digest.h"
#include "storage/base/database_id.h"
#include "storage/base/resp_array.h"

namespace skein::node {

FeedView::FeedView(FeedSelection selection, std::vector<Selector> selectors)
    : selection_(std::move(selection)),
      selectors_(std::move(selectors)),
      reads_all_(std::ranges::any_of(selectors_, &Selector::ReadsEverything)) {}

bool FeedView::Selects(uint32_t db) const {
  return selection_.databases.empty() || selection_.databases.contains(storage::DatabaseNumber(db));
}

bool FeedView::Shows(uint32_t db, std::string_view key) const {
  const auto allows = [&](const Selector& selector) { return selector.AllowsReading(db, key); };
  return Selects(db) && selection_.Matches(key) && (reads_all_ || std::ranges::any_of(selectors_, allows));
}

bool FeedView::ShowsDatabase(uint32_t db) const {
  const auto allows = [db](const Selector& selector) { return selector.AllowsDatabase(db); };
  return Selects(db) && std::ranges::any_of(selectors_, allows);
}

bool FeedView::TreatsAlike(uint32_t db, uint32_t other) const {
  const auto alike = [&](const Selector& each) { return each.AllowsDatabase(db) == each.AllowsDatabase(other); };
  return Selects(db) == Selects(other) && (reads_all_ || std::ranges::all_of(selectors_, alike));
}

std::string FeedView::Digest() const {
  std::string text;
  for (const std::string& pattern : selection_.matched) storage::AppendResp({"match", pattern}, &text);
  for (const std::string& pattern : selection_.excluded) storage::AppendResp({"exclude", pattern}, &text);
  for (const uint32_t db : selection_.databases) storage::AppendResp({"db", std::to_string(db)}, &text);
  for (const Selector& selector : selectors_) {
    if (!reads_all_) storage::AppendResp({"rules", selector.DescribeKeys(), selector.DescribeDatabases()}, &text);
  }
  return fmt::format("{:016x}", Digest64(text));
}

}  // namespace skein::node
