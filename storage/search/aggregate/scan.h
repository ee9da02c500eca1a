// Feeds the matches of one index to a pipeline. README.md shows the sequence of calls.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_SCAN_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_SCAN_H_

#include <cstddef>
#include <deque>
#include <span>

#include "storage/search/aggregate/pipeline.h"
#include "storage/search/query/matches.h"

namespace skein::storage::search::aggregate {

// One thread at a time may use a scan. After an error, the budget has failed and the pipeline reports it.
class Scan {
 public:
  // Evaluates the query, which is the only step that needs the index. The context must have the budget of the
  // pipeline. The pipeline must outlive the scan, and must get no other rows or parts while any match is unloaded.
  Scan(Pipeline& pipeline, const QueryContext& context);

  // The number of matches for which the caller has yet to read Plan::load from the key.
  size_t unloaded() const { return waiting_.size(); }
  const DocumentRef& document(size_t position) const { return waiting_[position].document; }
  // Supplies the content of the first contents.size() unloaded matches, as it was when the query was evaluated. The
  // values are moved out of `contents`.
  void Supply(std::span<Content> contents);

 private:
  void FillRow(const IndexReader& reader, const MatchList& matches, size_t match, Row& row);

  Pipeline& pipeline_;
  const Request& request_;
  QueryBudget& budget_;
  std::deque<Row> waiting_;
  QueryMemory memory_;
  size_t waiting_bytes_ = 0;
};

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_SCAN_H_
