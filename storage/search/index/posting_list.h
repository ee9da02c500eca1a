// The documents that contain one term, compressed in small blocks so that any of them can be added or removed.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_POSTING_LIST_H_
#define SKEIN_STORAGE_SEARCH_INDEX_POSTING_LIST_H_

#include <cstddef>
#include <cstdint>
#include <span>

#include "storage/search/index/doc_set.h"
#include "storage/search/index/types.h"

namespace skein::storage::search {

struct Posting {
  DocId doc = 0;
  FieldId field = 0;
  uint32_t count = 1;  // the occurrences of the term in this field

  bool operator==(const Posting&) const = default;
};

// Each method that takes `memory` adds the change in allocated bytes to it.
class PostingList {
 public:
  PostingList() = default;
  PostingList(const PostingList&) = delete;
  PostingList& operator=(const PostingList&) = delete;
  ~PostingList();

  // Adds the documents that have a posting in one of the fields. Null stands for all fields.
  void AddDocuments(const FieldMask* fields, DocSetBuilder* docs) const;
  // To overlap the cache misses of changing many lists, call PrefetchDirectory on all of them, and then PrefetchBlock.
  void PrefetchDirectory() const;
  void PrefetchBlock(DocId doc) const;

  // The list must not have a posting for this document and field.
  void Insert(const Posting& posting, size_t* memory);
  // The list must have a posting for this document and field.
  void Erase(DocId doc, FieldId field, size_t* memory);
  void Clear(size_t* memory);

 private:
  friend class PostingCursor;

  struct Block {
    bool is_inline() const { return size <= sizeof(inline_bytes); }
    const uint8_t* bytes() const { return is_inline() ? inline_bytes : outside_bytes; }
    // Replaces `erased` bytes at `offset`.
    void Splice(size_t offset, size_t erased, std::span<const uint8_t> inserted, size_t* memory);
    void Assign(std::span<const Posting> postings, size_t* memory);
    size_t Decode(Posting* postings) const;

    union {
      uint8_t inline_bytes[8];
      uint8_t* outside_bytes;
    };
    DocId last_doc;
    FieldId last_field;
    uint16_t size;
  };

  Block* blocks() { return capacity_ == 1 ? &only_ : several_; }
  const Block* blocks() const { return capacity_ == 1 ? &only_ : several_; }
  // Returns the first block that does not end before this posting, or `count_`.
  uint32_t FindBlock(DocId doc, FieldId field) const;
  void Append(const Posting& posting, size_t* memory);
  void InsertBlock(uint32_t at, size_t* memory);
  void EraseBlock(uint32_t at, size_t* memory);
  void SplitBlock(uint32_t at, size_t* memory);
  void MergeIfSmall(uint32_t left, size_t* memory);
  void SetCapacity(uint32_t capacity, size_t* memory);

  union {
    Block only_ = {};
    Block* several_;
  };
  uint32_t count_ = 0, capacity_ = 1;
};

// Reads postings in the order of document and field. The list must not change meanwhile.
class PostingCursor {
 public:
  explicit PostingCursor(const PostingList& list);

  bool done() const { return block_ == blocks_end_; }
  const Posting& operator*() const { return posting_; }
  const Posting* operator->() const { return &posting_; }
  void Next();
  // Moves forward to the first posting of this document or a later one. The cursor may be done already.
  void Seek(DocId doc);

 private:
  void EnterBlock();

  const PostingList::Block *block_, *blocks_end_;
  const uint8_t *at_ = nullptr, *end_ = nullptr;
  Posting posting_;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_POSTING_LIST_H_
