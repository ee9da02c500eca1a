// Feeds the matches of one index to a pipeline. README.md shows the sequence of calls.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_SCAN_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_SCAN_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "storage/search/aggregate/pipeline.h"
#include "storage/search/query/matches.h"

namespace skein::storage::search::aggregate {

// One thread at a time may use a scan. Only ReadIndex needs the index, which may change between the calls.
class Scan {
 public:
  enum class Next : uint8_t { kReadIndex, kLoad, kDone };

  // The pipeline must outlive the scan, and must get no other rows or parts before the scan is done.
  explicit Scan(Pipeline& pipeline)
      : pipeline_(pipeline), request_(pipeline.request()), budget_(pipeline.budget()), memory_(budget_) {}

  // After an error, the scan is done and the pipeline reports the error.
  Next next() const;

  // Evaluates the query. The context must have the budget of the pipeline. A later call examines only the documents
  // that have changed, so the index must have applied their changes by then.
  void ReadIndex(const QueryContext& context);

  // Returns up to `most` documents from which the caller is to read Plan::load.
  std::vector<DocumentRef> NextBatch(size_t most) const;
  // Takes the content of the first documents of the batch, and moves from it. The caller gives no content for a key
  // that is gone, or whose version has changed.
  void Supply(std::span<std::optional<Content>> contents);

 private:
  void FillRow(const IndexReader& reader, const MatchList& matches, size_t match, Row& row);
  void ForgetChanged();

  Pipeline& pipeline_;
  const Request& request_;
  QueryBudget& budget_;
  bool started_ = false;
  std::deque<Row> waiting_;
  std::set<std::string, std::less<>> changed_;
  QueryMemory memory_;
  size_t waiting_bytes_ = 0, changed_bytes_ = 0;
};

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_SCAN_H_
