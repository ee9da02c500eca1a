// The parts that the jobs of FT.AGGREGATE and FT.CURSOR have in common.
#ifndef SKEIN_NODE_COMMANDS_SEARCH_AGGREGATION_H_
#define SKEIN_NODE_COMMANDS_SEARCH_AGGREGATION_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "node/commands/search/search_call.h"
#include "storage/search/aggregate/scan.h"

namespace skein::node {

namespace aggregate = storage::search::aggregate;

// Feeds this node's matches to a pipeline, with the fields that the pipeline needs from their keys.
class MatchSource {
 public:
  // The request and the budget of the context must outlive this object.
  MatchSource(const aggregate::Request& request, const search::QueryContext& context)
      : pipeline_(request, context.budget), scan_(pipeline_, context), memory_(context.budget) {}

  // The loop and a worker call these in turn. Supply returns whether all matches have entered the pipeline.
  void Load(SearchJob& job, DocumentSource& documents);
  bool Supply();
  aggregate::Pipeline& pipeline() { return pipeline_; }

 private:
  aggregate::Pipeline pipeline_;
  aggregate::Scan scan_;
  std::vector<aggregate::Content> batch_;
  search::QueryMemory memory_;
};

// The rows of one reply. If the job does not deliver the rows, the destructor closes their cursor, because the client's
// next read would otherwise skip them.
class ResultPage {
 public:
  // The page must be a member of `job`. It charges its memory to `budget`, and reports errors by failing `budget`.
  ResultPage(const SearchCall& context, const FoundIndex& index, const SearchJob* job, search::QueryBudget& budget);
  ~ResultPage() {
    if (page_.id != 0 && !job_.delivered()) CloseCursor(page_.id);
  }

  // Takes the first rows of a result, and opens a cursor for the others if one is wanted.
  void Open(absl::StatusOr<aggregate::Result> result, const std::optional<aggregate::CursorOptions>& cursor);
  void Set(absl::StatusOr<aggregate::CursorPage> page);
  // Any thread may call this.
  void CloseCursor(uint64_t id) const;

  const std::deque<aggregate::Row>& rows() const { return page_.result.rows; }
  const aggregate::ContentRequest& wanted() const { return page_.result.output->content; }
  // The next document whose content the reply needs, or null.
  const aggregate::DocumentRef* NextUnloaded() const;
  void AddContent(std::optional<aggregate::Content> content) { contents_.push_back(std::move(content)); }
  void Write(search::reply::Sink& out) const;

 private:
  const SearchJob& job_;
  search::QueryBudget& budget_;
  search::QueryMemory memory_;
  SearchCursors& cursors_;
  const aggregate::CursorOwner owner_;
  const uint32_t node_tag_;
  bool has_cursor_ = true;
  aggregate::CursorPage page_;
  std::vector<std::optional<aggregate::Content>> contents_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SEARCH_AGGREGATION_H_
