// The entries of a tag field are the IDs of its tags, as varints in ascending order.
#include "storage/search/index/tag_index.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "storage/search/index/packing.h"

namespace skein::storage::search {

void TagIndex::AddDocuments(TermId tag, DocSetBuilder* docs) const {
  if (const auto bitmap = bitmaps_.find(tag); bitmap != bitmaps_.end()) return docs->Add(bitmap->second);
  tags_[tag].postings.AddDocuments(nullptr, docs);
}

std::string TagIndex::Encode(const PreparedField& prepared) {
  std::vector<TermId> ids;
  ids.reserve(prepared.terms.size());
  for (const std::string& tag : prepared.terms) ids.push_back(tags_.Intern(tag));
  std::sort(ids.begin(), ids.end());
  std::string entries;
  for (const TermId id : ids) packing::AppendVarint(id, &entries);
  return entries;
}

void TagIndex::Update(DocId doc, std::string_view before, std::string_view after) {
  const auto take = [](std::string_view* entries) {
    return entries->empty() ? kNoTerm : static_cast<TermId>(packing::TakeVarint(entries));
  };
  for (TermId old_tag = take(&before), new_tag = take(&after); old_tag != kNoTerm || new_tag != kNoTerm;) {
    const TermId tag = std::min(old_tag, new_tag);
    if (tag != new_tag) Remove(tag, doc);
    if (tag != old_tag) Add(tag, doc);
    if (tag == old_tag) old_tag = take(&before);
    if (tag == new_tag) new_tag = take(&after);
  }
}

void TagIndex::Add(TermId id, DocId doc) {
  DictionaryTerm& tag = tags_[id];
  ++tag.documents;
  ++postings_;
  if (tag.documents < kBitmapFrom && !bitmaps_.contains(id)) return tag.postings.Insert({doc}, &posting_bytes_);
  DocSet& bitmap = bitmaps_[id];
  posting_bytes_ -= bitmap.memory();
  for (PostingCursor posting(tag.postings); !posting.done(); posting.Next()) bitmap.Add(posting->doc);
  tag.postings.Clear(&posting_bytes_);
  bitmap.Add(doc);
  posting_bytes_ += bitmap.memory();
}

void TagIndex::Remove(TermId id, DocId doc) {
  DictionaryTerm& tag = tags_[id];
  --tag.documents;
  --postings_;
  const auto found = bitmaps_.find(id);
  if (found == bitmaps_.end()) {
    tag.postings.Erase(doc, 0, &posting_bytes_);
    if (tag.documents == 0) tags_.Erase(id);
    return;
  }
  DocSet& bitmap = found->second;
  posting_bytes_ -= bitmap.memory();
  bitmap.Remove(doc);
  if (tag.documents < kListBelow) {
    for (const DocId other : bitmap.ToVector()) tag.postings.Insert({other}, &posting_bytes_);
    bitmaps_.erase(found);
    return;
  }
  if (tag.documents % kListBelow == 0) bitmap.ShrinkToFit();
  posting_bytes_ += bitmap.memory();
}

}  // namespace skein::storage::search
