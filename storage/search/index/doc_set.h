// A compressed set of documents. Several threads may read one set while none changes it.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_DOC_SET_H_
#define SKEIN_STORAGE_SEARCH_INDEX_DOC_SET_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"

namespace skein::storage::search {

// Identifies a document within one index. IDs are dense. An update keeps the ID, and a deletion frees it for reuse.
using DocId = uint32_t;

class DocSet {
 public:
  DocSet() = default;
  // Ascending order is fastest.
  explicit DocSet(std::span<const DocId> docs);
  DocSet(const DocSet& other);
  DocSet(DocSet&& other) noexcept : bitmap_(std::exchange(other.bitmap_, nullptr)) {}
  DocSet& operator=(DocSet other) noexcept {
    std::swap(bitmap_, other.bitmap_);
    return *this;
  }
  ~DocSet();

  bool empty() const;
  size_t size() const;
  bool Contains(DocId doc) const;
  // The set must not be empty.
  DocId first() const;
  size_t CountCommon(const DocSet& other) const;
  // Visits the documents in ascending order until `visit` returns false. Returns false if it did.
  bool ForEach(absl::FunctionRef<bool(DocId)> visit) const;
  std::vector<DocId> ToVector() const;
  // This is an estimate, because CRoaring does not report its allocations.
  size_t memory() const;

  void Add(DocId doc);
  void Remove(DocId doc);
  void ShrinkToFit();
  DocSet& operator&=(const DocSet& other);
  DocSet& operator|=(const DocSet& other);
  DocSet& operator-=(const DocSet& other);

 private:
  friend class DocSetBuilder;

  void* bitmap_ = nullptr;  // CRoaring's type, whose namespace differs between its releases; null in a new set
};

// Collects documents in any order and with repetitions, several times faster than DocSet::Add.
class DocSetBuilder {
 public:
  void Add(std::span<const DocId> docs);
  void Add(const DocSet& docs) { sets_ |= docs; }
  DocSet Build() &&;

 private:
  void SetBits(std::span<const DocId> docs);

  std::vector<DocId> few_;
  std::vector<uint64_t> bits_;  // takes the documents once `few_` is full
  DocSet sets_;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_DOC_SET_H_
