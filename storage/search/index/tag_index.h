// The index of one tag field. A rare tag has a posting list, which is small. A common tag has a bitmap instead, which a
// filter can use without decoding it.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_TAG_INDEX_H_
#define SKEIN_STORAGE_SEARCH_INDEX_TAG_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "storage/search/index/dictionary.h"
#include "storage/search/index/doc_set.h"
#include "storage/search/index/document.h"

namespace skein::storage::search {

class TagIndex {
 public:
  const Dictionary& tags() const { return tags_; }
  uint64_t postings() const { return postings_; }
  size_t memory() const { return tags_.memory() + posting_bytes_; }
  void AddDocuments(TermId tag, DocSetBuilder* docs) const;

  // Returns the entries of a stored field. It adds new tags to the dictionary, so Update must follow.
  std::string Encode(const PreparedField& prepared);
  // Takes the document's old and new entries, either of which may be empty.
  void Update(DocId doc, std::string_view before, std::string_view after);

 private:
  // The gap between the two thresholds keeps a tag from being converted back and forth.
  static constexpr uint32_t kBitmapFrom = 1024, kListBelow = 256;

  void Add(TermId id, DocId doc);
  void Remove(TermId id, DocId doc);

  Dictionary tags_;
  std::map<TermId, DocSet> bitmaps_;
  uint64_t postings_ = 0;
  size_t posting_bytes_ = 0;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_TAG_INDEX_H_
