#include "node/commands/search/aggregation.h"

#include <algorithm>

#include "node/api/loop.h"
#include "node/commands/search/cursor_relay.h"
#include "storage/search/reply/aggregate_reply.h"

namespace skein::node {

void MatchSource::Load(SearchJob& job, DocumentSource& documents) {
  constexpr size_t kRowsPerBatch = 256;
  while (batch_.size() < std::min(kRowsPerBatch, scan_.unloaded()) && !job.failed() && documents.HasTime()) {
    const auto& [key, slot] = scan_.document(batch_.size());
    batch_.push_back(job.LoadMatch(pipeline_.request().plan.load, documents.Find(key, slot), memory_));
  }
}

bool MatchSource::Supply() {
  memory_.Set(0);
  scan_.Supply(batch_);
  batch_.clear();
  return scan_.unloaded() == 0;
}

ResultPage::ResultPage(const SearchCall& context, const FoundIndex& index, const SearchJob* job,
                       search::QueryBudget& budget)
    : job_(*job),
      budget_(budget),
      memory_(budget),
      cursors_(context.service.cursors()),
      owner_(context.CursorOwnerFor(index)),
      node_tag_(context.is_entry() ? CursorTagOf(context.call.loop->topology()->me().id()) : 0) {}

void ResultPage::Open(absl::StatusOr<aggregate::Result> result, const std::optional<aggregate::CursorOptions>& cursor) {
  has_cursor_ = cursor.has_value();
  if (!result.ok()) return Set(result.status());
  if (!has_cursor_) return Set(aggregate::CursorPage{*std::move(result)});
  Set(cursors_.With([&](auto& table, int64_t now) {
    table.set_node_tag(node_tag_);
    return table.Open(owner_, *std::move(result), *cursor, now);
  }));
}

void ResultPage::Set(absl::StatusOr<aggregate::CursorPage> page) {
  if (!page.ok()) return budget_.Fail(page.status());
  page_ = *std::move(page);
  if (memory_.Set(page_.result.memory()) && !wanted().empty()) contents_.reserve(rows().size());
}

void ResultPage::CloseCursor(uint64_t id) const {
  cursors_.With([&](auto& table, int64_t now) { table.Erase(owner_, id, now).IgnoreError(); });
}

const aggregate::DocumentRef* ResultPage::NextUnloaded() const {
  const bool done = !budget_.ok() || contents_.size() == rows().size() || wanted().empty();
  return done ? nullptr : &rows()[contents_.size()].document;
}

void ResultPage::Write(search::reply::Sink& out) const {
  has_cursor_ ? search::reply::WriteCursorPage(page_, contents_, out)
              : search::reply::WriteAggregate(page_.result, contents_, out);
}

}  // namespace skein::node
