#include "storage/search/index/document_table.h"

#include <algorithm>
#include <utility>

#include "storage/base/memory.h"

namespace skein::storage::search {

static_assert(kMaxIndexedBytes * kMaxFieldWeight * kLengthUnit < 0x1p48, "a length must fit into its row");

DocSet ExpiryOrder::Expired(UnixMillis now) const {
  if (times_.size() == 0 || KeyOfTime(now) == 0) return {};
  DocSetBuilder docs;
  times_.AddRange(0, KeyOfTime(now) - 1, &docs);
  return std::move(docs).Build();
}

void ExpiryOrder::Update(DocId doc, UnixMillis before, UnixMillis after) {
  if (before == after) return;
  if (before != kNoExpiry) times_.Erase(KeyOfTime(before), doc);
  if (after != kNoExpiry) times_.Insert(KeyOfTime(after), doc);
}

size_t DocumentTable::Record::memory() const { return AllocationSize(sizeof(Record) + key_size + fields_size); }

size_t DocumentTable::memory() const {
  return record_bytes_ + rows_.memory() + all_.memory() + by_slot_.memory() + by_expiry_.memory();
}

std::optional<DocId> DocumentTable::Find(std::string_view key) const {
  return ids_.Find(HashKey(key), [&](DocId doc) { return KeyOf(doc) == key; });
}

DocSet DocumentTable::Hidden(const SlotMask& slots, UnixMillis now) const {
  DocSetBuilder docs;
  docs.Add(by_expiry_.Expired(now));
  if (const SlotMask others = used_slots_ & ~slots; others.any()) {
    for (uint32_t slot = 0; slot < kSlots; ++slot) {
      if (!others[slot]) continue;
      const uint32_t first = slot;
      while (slot + 1 < kSlots && !slots[slot + 1]) ++slot;
      by_slot_.AddRange(first, slot, &docs);
    }
  }
  return std::move(docs).Build();
}

std::vector<DocId> DocumentTable::SomeOfSlots(const SlotMask& slots, size_t most) {
  std::vector<DocId> docs;
  for (uint32_t slot = 0; slot < kSlots && docs.size() < most; ++slot) {
    if (!slots[slot] || !used_slots_[slot]) continue;
    const size_t before = docs.size();
    by_slot_.AppendSome(slot, most, &docs);
    used_slots_[slot] = docs.size() > before;
  }
  return docs;
}

DocumentTable::Row DocumentTable::NewRow(std::string_view key, const DocumentHeader& header, std::string_view fields,
                                         uint64_t length) {
  CHECK(header.slot < kSlots);
  const Record head{header.expire_at, static_cast<uint32_t>(key.size()), static_cast<uint32_t>(fields.size())};
  Record* const record = std::construct_at(static_cast<Record*>(Allocate(head.memory())), head);
  std::copy(fields.begin(), fields.end(), std::copy(key.begin(), key.end(), reinterpret_cast<char*>(record + 1)));
  record_bytes_ += head.memory();
  total_length_ += length;
  used_slots_[header.slot] = true;
  return {std::unique_ptr<Record, Deleter>(record), length, header.slot};
}

void DocumentTable::Uncount(const Row& row) {
  record_bytes_ -= row.record->memory();
  total_length_ -= row.length;
}

DocId DocumentTable::Add(std::string_view key, const DocumentHeader& header, std::string_view fields, uint64_t length) {
  const DocId doc = rows_.Add(NewRow(key, header, fields, length));
  ids_.Insert(HashKey(key), doc);
  all_.Add(doc);
  by_slot_.Insert(header.slot, doc);
  by_expiry_.Update(doc, kNoExpiry, header.expire_at);
  most_documents_ = std::max<uint64_t>(most_documents_, size());
  return doc;
}

void DocumentTable::Replace(DocId doc, const DocumentHeader& header, std::string_view fields, uint64_t length) {
  Row& row = rows_[doc];
  if (row.slot != header.slot) {
    by_slot_.Erase(row.slot, doc);
    by_slot_.Insert(header.slot, doc);
  }
  by_expiry_.Update(doc, row.record->expire_at, header.expire_at);
  Uncount(row);
  row = NewRow(row.record->key(), header, fields, length);
}

void DocumentTable::Remove(DocId doc) {
  const Row& row = rows_[doc];
  ids_.Erase(HashKey(row.record->key()), doc);
  all_.Remove(doc);
  by_slot_.Erase(row.slot, doc);
  by_expiry_.Update(doc, row.record->expire_at, kNoExpiry);
  Uncount(row);
  rows_.Remove(doc);
}

}  // namespace skein::storage::search
