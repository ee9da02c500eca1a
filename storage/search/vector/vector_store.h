// The distinct vectors of a field, and the documents that own them. Each vector is a node. Nodes are numbered from 0
// without gaps, so freeing one renumbers the last.
#ifndef SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_STORE_H_
#define SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_STORE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/search/vector/metric.h"
#include "storage/search/vector/pair_set.h"
#include "storage/search/vector/quantizer.h"
#include "storage/search/vector/row_array.h"

namespace skein::storage::search::ann {

using Node = uint32_t;

// A borrowed vector from which distances are measured. Without a code, all estimates are exact.
struct Point {
  const char* prepared = nullptr;
  const char* code = nullptr;
};

class VectorStore {
 public:
  explicit VectorStore(const VectorSpec& spec);

  const VectorSpec& spec() const { return spec_; }
  const Metric& metric() const { return metric_; }
  const std::optional<Quantizer>& quantizer() const { return quantizer_; }
  uint32_t size() const { return records_.size(); }
  size_t documents() const { return documents_; }
  size_t node_bytes() const;
  size_t owner_bytes() const { return nodes_by_document_.bytes() + other_owners_.bytes(); }

  // As VectorIndex::Set. New nodes are appended, and nodes that lose their last owner become deleted.
  void Set(uint32_t document, std::string_view vectors);
  const NumberSet& deleted() const { return deleted_; }
  Node LastDeleted() const { return *deleted_.rbegin(); }
  // Frees the node LastDeleted(), and gives its number to the last node.
  void FreeLastDeleted();

  // Stops and returns false as soon as `visit` returns false.
  template <typename Visit>
  bool ForEachOwner(Node node, Visit visit) const {
    const Record& record = RecordOf(node);
    if (record.owners == 0) return true;
    return visit(record.first_owner) && (record.owners == 1 || other_owners_.ForEach(node, visit));
  }
  bool IsShared(Node node) const { return RecordOf(node).owners > 1; }
  const PairSet& nodes_by_document() const { return nodes_by_document_; }

  // The checksum of a vector is the same in every process.
  uint64_t Checksum(Node node) const { return RecordOf(node).checksum; }
  // Finds a node by its checksum. Also compares the vector itself, unless `prepared` is empty.
  std::optional<Node> Find(uint64_t checksum, std::string_view prepared = {}) const;

  Point PointOf(Node node) const { return {vectors_[node], quantizer_ ? codes_[node] : nullptr}; }
  double Distance(Point from, Node to) const { return metric_.Distance(from.prepared, vectors_[to]); }
  double Estimate(Point from, Node to) const {
    if (from.code != nullptr) {
      if (const auto estimate = quantizer_->Estimate(from.code, codes_[to])) return *estimate;
    }
    return Distance(from, to);
  }
  // The result is meaningful only if the metric is the inner product.
  double SquaredLength(Node node) const { return RecordOf(node).squared_length; }
  // Whether the codes alone prove that the distance exceeds `limit`.
  bool IsBeyond(Point from, Node to, double limit) const {
    return from.code != nullptr && quantizer_->LowerBound(from.code, codes_[to]) > limit;
  }
  // Fetches what Estimate will read.
  void Prefetch(Point from, Node to) const { (from.code != nullptr ? codes_ : vectors_).Prefetch(to); }

  void CheckInvariants() const;

 private:
  struct Record {
    uint64_t checksum;
    double squared_length;
    uint32_t owners;
    uint32_t first_owner;
  };

  Record& RecordOf(Node node) const { return *reinterpret_cast<Record*>(records_[node]); }
  Node FindOrAppend(std::string_view vector);
  void AddOwner(Node node, uint32_t document);
  void RemoveOwner(Node node, uint32_t document);

  const VectorSpec spec_;
  const Metric metric_;
  const std::optional<Quantizer> quantizer_;
  RowArray records_, vectors_, codes_;
  PairSet nodes_by_document_;
  PairSet nodes_by_checksum_;  // keyed by the upper half of the checksum
  PairSet other_owners_;       // keyed by node
  NumberSet deleted_;
  size_t documents_ = 0;
};

}  // namespace skein::storage::search::ann

#endif  // SKEIN_STORAGE_SEARCH_VECTOR_VECTOR_STORE_H_
