// Assigns dense IDs to rows. It reuses the lowest free ID, and frees a page of rows as soon as it is empty.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_ID_TABLE_H_
#define SKEIN_STORAGE_SEARCH_INDEX_ID_TABLE_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "storage/search/index/doc_set.h"
#include "storage/search/index/spare_capacity.h"

namespace skein::storage::search {

// A Row converts to true if it is in use, and a value-initialized one is not.
template <typename Row>
class IdTable {
 public:
  size_t size() const { return size_; }
  size_t memory() const { return allocated_pages_ * sizeof(Rows) + pages_.capacity() * sizeof(Page); }
  const Row& operator[](uint32_t id) const { return (*pages_[id / kPageRows].rows)[id % kPageRows]; }
  Row& operator[](uint32_t id) { return (*pages_[id / kPageRows].rows)[id % kPageRows]; }

  uint32_t Add(Row row) {
    if (pages_with_room_.empty()) {
      CHECK(pages_.size() < UINT32_MAX / kPageRows - 1) << "a search index has run out of IDs";
      pages_with_room_.Add(static_cast<uint32_t>(pages_.size()));
      pages_.emplace_back();
    }
    const uint32_t number = pages_with_room_.first();
    Page& page = pages_[number];
    if (page.used == 0) {
      page.rows = std::make_unique<Rows>();
      ++allocated_pages_;
    }
    while ((*page.rows)[page.full_before]) ++page.full_before;
    (*page.rows)[page.full_before] = std::move(row);
    if (++page.used == kPageRows) pages_with_room_.Remove(number);
    ++size_;
    return number * kPageRows + page.full_before;
  }

  void Remove(uint32_t id) {
    (*this)[id] = Row();
    --size_;
    Page& page = pages_[id / kPageRows];
    page.full_before = std::min(page.full_before, id % kPageRows);
    if (page.used-- == kPageRows) pages_with_room_.Add(id / kPageRows);
    if (page.used != 0) return;
    page.rows.reset();
    --allocated_pages_;
    while (!pages_.empty() && pages_.back().used == 0) {
      pages_.pop_back();
      pages_with_room_.Remove(static_cast<uint32_t>(pages_.size()));
    }
    ReleaseSpareCapacity(&pages_);
  }

 private:
  static constexpr uint32_t kPageRows = 128;
  using Rows = std::array<Row, kPageRows>;
  struct Page {
    std::unique_ptr<Rows> rows;
    uint32_t used = 0;
    uint32_t full_before = 0;  // all earlier rows are in use
  };

  std::vector<Page> pages_;
  DocSet pages_with_room_;
  size_t size_ = 0, allocated_pages_ = 0;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_ID_TABLE_H_
