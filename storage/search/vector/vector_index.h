// The index of one vector field. Documents are identified by numbers that the caller chooses and may reuse at once.
//
// Any number of threads may call const methods at the same time. Every other method needs exclusive access.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_INDEX_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/search/vector/vector_query.h"
#include "storage/search/vector/vector_spec.h"

namespace skein::storage::search {

namespace ann {
class HnswGraph;
class VectorStore;
}  // namespace ann

struct VectorStats {
  size_t documents = 0;
  size_t vectors = 0;   // distinct vectors that belong to a document
  size_t unlinked = 0;  // vectors that queries scan until Maintain has linked them
  size_t deleted = 0;   // vectors that Maintain has yet to free
  size_t bytes = 0;
  size_t reclaimable_bytes = 0;  // the part of `bytes` that deleted vectors occupy
  uint64_t graph_changes = 0;    // how often a vector has been linked or freed; LoadGraph does not count
};

// The neighbours that PlanLinks has chosen for a vector. Callers only pass it on.
struct VectorLinkPlan {
  uint32_t node = 0;
  uint64_t epoch = 0;
  std::vector<std::vector<uint32_t>> levels;
};

struct GraphSaveCursor {
  uint32_t remaining = UINT32_MAX;
  bool done() const { return remaining == 0; }
};

class VectorIndex {
 public:
  // `spec` must have passed ValidateVectorSpec.
  explicit VectorIndex(const VectorSpec& spec);
  ~VectorIndex();

  const VectorSpec& spec() const;
  // Takes constant time. The sizes are estimates, typically within a few percent.
  VectorStats Stats() const;

  // Replaces the vectors of a document. `vectors` is the concatenation of any number of vectors that have passed
  // ValidateVector. The next query sees the change; all work on the graph is left to Maintain. A vector that is
  // already stored, or was removed but is not yet freed, causes no such work, even under another document number.
  void Set(uint32_t document, std::string_view vectors);
  void Remove(uint32_t document) { Set(document, {}); }

  // Returns the `k` nearest documents, nearest first. There are fewer only if fewer pass the filter.
  absl::StatusOr<VectorResult> Nearest(const VectorQuery& query, size_t k) const;
  // Returns the documents at a distance of at most `radius`, nearest first.
  absl::StatusOr<VectorResult> Within(const VectorQuery& query, double radius) const;

  // Does up to `steps` steps of background work, and returns NeedsMaintenance(). A step frees or links about one
  // vector, which takes about a millisecond with the default parameters.
  bool Maintain(size_t steps);
  bool NeedsMaintenance() const;

  // Linking can also be split, so that the expensive part runs beside queries and on several threads. Each thread
  // passes its own `lane`, counted from 0, and gets nothing if fewer vectors wait. ApplyLinks ignores a plan that has
  // become outdated, as happens when Maintain frees a vector, and then returns false.
  std::optional<VectorLinkPlan> PlanLinks(size_t lane) const;
  bool ApplyLinks(const VectorLinkPlan& plan);

  // Returns the next block of the saved graph, which has about 64 KiB. The index may change between two calls.
  // A FLAT index saves one empty block, and ignores all blocks.
  std::string SaveGraph(GraphSaveCursor* cursor) const;
  // Takes the links of unlinked vectors from one block. Call it after Set for all documents, and before Maintain.
  // Blocks may be missing or outdated. A damaged block gives an error and changes nothing.
  absl::Status LoadGraph(std::string_view block);

  // Ends the process if the internal structures contradict each other. It takes linear time, and is meant for tests.
  void CheckInvariants() const;

 private:
  std::unique_ptr<ann::VectorStore> store_;
  std::unique_ptr<ann::HnswGraph> graph_;  // null for FLAT
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_INDEX_H_
