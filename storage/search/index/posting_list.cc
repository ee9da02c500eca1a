// A posting is a varint with the distance from the previous document and two flags. The field follows if it differs
// from the previous one, and then the count if it is not 1. Each block starts from document 0 and field 0.
#include "storage/search/index/posting_list.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "glog/logging.h"
#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/search/index/packing.h"

namespace skein::storage::search {
namespace {

constexpr size_t kPostingBlockBytes = 128;
constexpr size_t kLongestPostingBytes = 12;
// A block exceeds its size between an insertion and the split that follows.
constexpr size_t kOverfullPostingBlockBytes = kPostingBlockBytes + 2 * kLongestPostingBytes;
constexpr uint64_t kPostingHasCount = 1, kPostingHasField = 2;

uint8_t* WritePosting(const Posting& previous, const Posting& posting, uint8_t* at) {
  const bool has_field = posting.field != previous.field, has_count = posting.count != 1;
  const uint64_t flags = (has_field ? kPostingHasField : 0) | (has_count ? kPostingHasCount : 0);
  at = packing::WriteVarint(uint64_t{posting.doc - previous.doc} << 2 | flags, at);
  if (has_field) at = packing::WriteVarint(posting.field, at);
  return has_count ? packing::WriteVarint(posting.count, at) : at;
}

// Replaces a posting by its successor.
inline const uint8_t* ReadPosting(const uint8_t* at, Posting* posting) {
  const uint64_t head = packing::ReadVarint(&at);
  posting->doc += static_cast<DocId>(head >> 2);
  // The flags are unpredictable, so values of one byte are read without branches. Both reads stay within the posting.
  const int has_field = (head & kPostingHasField) != 0 ? 1 : 0, has_count = (head & kPostingHasCount) != 0 ? 1 : 0;
  const int field = at[has_field - 1], count = at[has_field + has_count - 1];
  if ((field | count) < 0x80) {
    posting->field = static_cast<FieldId>(posting->field + has_field * (field - posting->field));
    posting->count = 1 + has_count * (count - 1);
    return at + has_field + has_count;
  }
  if (has_field != 0) posting->field = static_cast<FieldId>(packing::ReadVarint(&at));
  posting->count = has_count != 0 ? static_cast<uint32_t>(packing::ReadVarint(&at)) : 1;
  return at;
}

uint64_t PostingOrder(DocId doc, FieldId field) { return uint64_t{doc} << 16 | field; }

struct PlaceInPostings {
  Posting previous, found;
  const uint8_t *start, *end;  // the bytes of `found`
};

// Finds the first posting at or after this document and field, which the block must have.
PlaceInPostings FindInPostings(const uint8_t* at, DocId doc, FieldId field) {
  for (Posting posting;;) {
    const Posting previous = posting;
    const uint8_t* const end = ReadPosting(at, &posting);
    if (PostingOrder(posting.doc, posting.field) >= PostingOrder(doc, field)) return {previous, posting, at, end};
    at = end;
  }
}

}  // namespace

void PostingList::Block::Splice(size_t offset, size_t erased, std::span<const uint8_t> inserted, size_t* memory) {
  const size_t tail = size - offset - erased, new_size = offset + inserted.size() + tail;
  const size_t old_room = is_inline() ? 0 : AllocationSize(size);
  const size_t new_room = new_size <= sizeof(inline_bytes) ? 0 : AllocationSize(new_size);
  uint8_t* const from = is_inline() ? inline_bytes : outside_bytes;
  uint8_t* to = from;
  if (new_room != old_room) {
    to = new_room == 0 ? inline_bytes : static_cast<uint8_t*>(Allocate(new_room));
    std::memcpy(to, from, offset);
  }
  if (tail != 0) std::memmove(to + offset + inserted.size(), from + offset + erased, tail);
  std::copy(inserted.begin(), inserted.end(), to + offset);
  if (new_room != old_room && old_room != 0) std::free(from);
  if (new_room != 0) outside_bytes = to;
  size = static_cast<uint16_t>(new_size);
  *memory += new_room - old_room;
}

void PostingList::Block::Assign(std::span<const Posting> postings, size_t* memory) {
  uint8_t encoded[kOverfullPostingBlockBytes];
  uint8_t* end = encoded;
  Posting previous;
  for (const Posting& posting : postings) end = WritePosting(std::exchange(previous, posting), posting, end);
  Splice(0, size, {encoded, end}, memory);
  last_doc = previous.doc;
  last_field = previous.field;
}

size_t PostingList::Block::Decode(Posting* postings) const {
  size_t count = 0;
  Posting posting;
  for (const uint8_t *at = bytes(), *end = at + size; at != end; postings[count++] = posting)
    at = ReadPosting(at, &posting);
  return count;
}

PostingList::~PostingList() {
  size_t ignored = 0;
  Clear(&ignored);
}

void PostingList::Clear(size_t* memory) {
  while (count_ > 0) EraseBlock(count_ - 1, memory);
}

void PostingList::AddDocuments(const FieldMask* fields, DocSetBuilder* docs) const {
  for (const Block& block : std::span(blocks(), count_)) {
    DocId found[kPostingBlockBytes];
    size_t count = 0;
    Posting posting;
    for (const uint8_t *at = block.bytes(), *end = at + block.size; at != end;) {
      at = ReadPosting(at, &posting);
      found[count] = posting.doc;
      count += fields == nullptr || (*fields)[posting.field] ? 1 : 0;
    }
    docs->Add(std::span(found, count));
  }
}

void PostingList::PrefetchDirectory() const {
  if (count_ != 0) PrefetchToRead(&blocks()[count_ - 1]);
}

void PostingList::PrefetchBlock(DocId doc) const {
  if (count_ == 0) return;
  const Block& block = blocks()[std::min(FindBlock(doc, 0), count_ - 1)];
  PrefetchToRead(block.bytes());
  PrefetchToRead(block.bytes() + block.size);
}

uint32_t PostingList::FindBlock(DocId doc, FieldId field) const {
  const auto ends_before = [order = PostingOrder(doc, field)](const Block& block) {
    return PostingOrder(block.last_doc, block.last_field) < order;
  };
  if (count_ == 0 || ends_before(blocks()[count_ - 1])) return count_;
  return static_cast<uint32_t>(std::partition_point(blocks(), blocks() + count_, ends_before) - blocks());
}

void PostingList::Insert(const Posting& posting, size_t* memory) {
  const uint32_t at = FindBlock(posting.doc, posting.field);
  if (at == count_) return Append(posting, memory);
  Block& block = blocks()[at];
  const PlaceInPostings place = FindInPostings(block.bytes(), posting.doc, posting.field);
  DCHECK(place.found.doc != posting.doc || place.found.field != posting.field);
  uint8_t encoded[2 * kLongestPostingBytes];
  uint8_t* const end = WritePosting(posting, place.found, WritePosting(place.previous, posting, encoded));
  block.Splice(place.start - block.bytes(), place.end - place.start, {encoded, end}, memory);
  if (block.size > kPostingBlockBytes) SplitBlock(at, memory);
}

void PostingList::Append(const Posting& posting, size_t* memory) {
  if (count_ == 0 || blocks()[count_ - 1].size + kLongestPostingBytes > kPostingBlockBytes) InsertBlock(count_, memory);
  Block& block = blocks()[count_ - 1];
  uint8_t encoded[kLongestPostingBytes];
  uint8_t* const end = WritePosting({block.last_doc, block.last_field}, posting, encoded);
  block.Splice(block.size, 0, {encoded, end}, memory);
  block.last_doc = posting.doc;
  block.last_field = posting.field;
}

void PostingList::Erase(DocId doc, FieldId field, size_t* memory) {
  const uint32_t at = FindBlock(doc, field);
  CHECK(at < count_);
  Block& block = blocks()[at];
  PlaceInPostings place = FindInPostings(block.bytes(), doc, field);
  CHECK(place.found.doc == doc && place.found.field == field);
  uint8_t encoded[kLongestPostingBytes];
  uint8_t* end = encoded;
  if (place.end == block.bytes() + block.size) {
    block.last_doc = place.previous.doc;
    block.last_field = place.previous.field;
  } else {
    place.end = ReadPosting(place.end, &place.found);
    end = WritePosting(place.previous, place.found, encoded);
  }
  block.Splice(place.start - block.bytes(), place.end - place.start, {encoded, end}, memory);
  if (block.size == 0) return EraseBlock(at, memory);
  MergeIfSmall(at, memory);
  if (at > 0) MergeIfSmall(at - 1, memory);
}

void PostingList::SplitBlock(uint32_t at, size_t* memory) {
  Posting postings[kOverfullPostingBlockBytes];
  const size_t count = blocks()[at].Decode(postings);
  InsertBlock(at + 1, memory);
  blocks()[at].Assign({postings, count / 2}, memory);
  blocks()[at + 1].Assign({postings + count / 2, postings + count}, memory);
  // One half can still be too large if it has all the long postings.
  for (const uint32_t half : {at + 1, at}) {
    if (blocks()[half].size > kPostingBlockBytes) SplitBlock(half, memory);
  }
}

void PostingList::MergeIfSmall(uint32_t left, size_t* memory) {
  if (left + 1 >= count_ || size_t{blocks()[left].size} + blocks()[left + 1].size > kPostingBlockBytes * 3 / 4) return;
  Posting postings[kPostingBlockBytes];
  size_t count = blocks()[left].Decode(postings);
  count += blocks()[left + 1].Decode(postings + count);
  blocks()[left].Assign({postings, count}, memory);
  EraseBlock(left + 1, memory);
}

void PostingList::InsertBlock(uint32_t at, size_t* memory) {
  if (count_ == capacity_) SetCapacity(capacity_ * 2, memory);
  std::copy_backward(blocks() + at, blocks() + count_, blocks() + count_ + 1);
  blocks()[at] = {};
  ++count_;
}

void PostingList::EraseBlock(uint32_t at, size_t* memory) {
  blocks()[at].Splice(0, blocks()[at].size, {}, memory);
  std::copy(blocks() + at + 1, blocks() + count_, blocks() + at);
  --count_;
  if (capacity_ > 1 && (count_ == 1 || count_ <= capacity_ / 4)) SetCapacity(count_ == 1 ? 1 : capacity_ / 2, memory);
}

void PostingList::SetCapacity(uint32_t capacity, size_t* memory) {
  Block* const old = capacity_ == 1 ? nullptr : several_;
  if (old != nullptr) *memory -= AllocationSize(capacity_ * sizeof(Block));
  if (capacity == 1) {
    const Block first = *blocks();
    only_ = first;
  } else {
    auto* const moved = static_cast<Block*>(Allocate(capacity * sizeof(Block)));
    std::copy_n(blocks(), count_, moved);
    several_ = moved;
    *memory += AllocationSize(capacity * sizeof(Block));
  }
  std::free(old);
  capacity_ = capacity;
}

PostingCursor::PostingCursor(const PostingList& list) : block_(list.blocks()), blocks_end_(block_ + list.count_) {
  EnterBlock();
}

void PostingCursor::EnterBlock() {
  if (done()) return;
  posting_ = {};
  at_ = ReadPosting(block_->bytes(), &posting_);
  end_ = block_->bytes() + block_->size;
}

void PostingCursor::Next() {
  if (at_ != end_) {
    at_ = ReadPosting(at_, &posting_);
  } else {
    ++block_;
    EnterBlock();
  }
}

void PostingCursor::Seek(DocId doc) {
  if (done() || posting_.doc >= doc) return;
  const auto ends_before = [doc](const PostingList::Block& block) { return block.last_doc < doc; };
  if (ends_before(*block_)) {
    ++block_;
    if (!done() && ends_before(*block_)) block_ = std::partition_point(block_, blocks_end_, ends_before);
    if (done()) return;
    EnterBlock();
  }
  // The copies stay in registers.
  Posting posting = posting_;
  const uint8_t* at = at_;
  while (posting.doc < doc) at = ReadPosting(at, &posting);
  posting_ = posting;
  at_ = at;
}

}  // namespace skein::storage::search
