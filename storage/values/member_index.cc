#include "storage/values/member_index.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <new>

#include "glog/logging.h"
#include "storage/base/memory.h"

namespace skein::storage {
namespace {

// The order of a scan: that of the address bits from the lowest on, in which what two pages share stays together.
uint32_t Reverse24(uint32_t bits) {
  bits = ((bits >> 1) & 0x555555) | ((bits & 0x555555) << 1);
  bits = ((bits >> 2) & 0x333333) | ((bits & 0x333333) << 2);
  bits = ((bits >> 4) & 0x0f0f0f) | ((bits & 0x0f0f0f) << 4);
  return ((bits >> 16) & 0xff) | (bits & 0xff00) | ((bits & 0xff) << 16);
}

}  // namespace

// ---- Pages ---------------------------------------------------------------------------------------------------------

void MemberIndex::Owners::Drop(uint64_t word) {
  Page* const page = PageOf(word);
  if (page->owners.fetch_sub(1, std::memory_order_acq_rel) == 1) std::free(page);
}

size_t MemberIndex::BytesOf(const Page& page) { return AllocationSize(Page::BytesFor(page.capacity)); }

MemberIndex::Page* MemberIndex::NewPage(size_t members) {
  const size_t bytes = AllocationSize(Page::BytesFor(members));
  auto* const page = new (Allocate(bytes)) Page;
  const size_t capacity = (bytes - Page::BytesFor(0)) / (Page::BytesFor(1) - Page::BytesFor(0));
  CHECK_LE(members, UINT16_MAX) << "too many members of one hash";
  page->capacity = static_cast<uint16_t>(std::min<size_t>(capacity, UINT16_MAX));
  return page;
}

void MemberIndex::Replace(size_t at, Page* page) {
  uint64_t* const place = pages_.Own(at);
  bytes_ += BytesOf(*page) - BytesOf(*Owners::PageOf(*place));
  Owners::Drop(std::exchange(*place, reinterpret_cast<uint64_t>(page)));
}

MemberIndex::Page* MemberIndex::OwnPage(size_t at, size_t room) {
  // First the segment: while others have it, its pages count fewer owners than there are.
  Page* const page = Owners::PageOf(*pages_.Own(at));
  const uint32_t count = page->count;
  if (page->owners.load(std::memory_order_acquire) == 1 && count + room <= page->capacity) [[likely]] {
    return page;
  }
  Page* const fresh = NewPage(count + room);
  std::memcpy(fresh->bytes, page->bytes, count);
  std::memcpy(fresh->WordPlace(0), page->WordPlace(0), count * Page::kWord);
  fresh->count = page->count;
  Replace(at, fresh);
  return fresh;
}

// ---- Changing ------------------------------------------------------------------------------------------------------

void MemberIndex::Insert(uint64_t hash, uint32_t number) {
  DCHECK_LE(number, kMostNumber);
  if (pages_.size() == 0) {
    Page* const first = NewPage(1);
    bytes_ += BytesOf(*first);
    pages_.Push(reinterpret_cast<uint64_t>(first));
  }
  Page* const page = OwnPage(AddressOf(hash), 1);
  page->Put(page->count++, TagOf(hash), WordOf(hash, number));
  if (++size_ > pages_.size() * kMembers && pages_.size() < size_t{1} << kAddressBits) Split();
}

void MemberIndex::Erase(uint64_t hash, uint32_t number) {
  Page* const page = OwnPage(AddressOf(hash), 0);
  const int place = page->Find(hash, [number](uint32_t, uint32_t other) { return other == number; });
  CHECK_GE(place, 0) << "a member that is not in the index";
  const uint32_t last = --page->count;
  page->Put(static_cast<uint32_t>(place), static_cast<uint8_t>(page->bytes[last]), page->WordAt(last));
  if (--size_ < pages_.size() * kMembers * 3 / 4 && pages_.size() > 1) Join();
}

void MemberIndex::Move(uint64_t hash, uint32_t from, uint32_t to) {
  Page* const page = OwnPage(AddressOf(hash), 0);
  const int place = page->Find(hash, [from](uint32_t, uint32_t other) { return other == from; });
  CHECK_GE(place, 0) << "a member that is not in the index";
  page->Put(static_cast<uint32_t>(place), TagOf(hash), WordOf(hash, to));
}

void MemberIndex::SetMask() { mask_ = std::bit_ceil(pages_.size()) - 1; }

// A page more: it takes its members from the one whose number has one bit less.
void MemberIndex::Split() {
  const size_t added = pages_.size();
  const size_t from = added - std::bit_floor(added);
  const Page& page = *PageAt(from);
  const uint64_t mask = std::bit_ceil(added + 1) - 1;
  const auto moves = [&](uint32_t place) { return (page.WordAt(place) >> kAddressBits & mask) == added; };
  uint32_t moved = 0;
  for (uint32_t i = 0; i < page.count; ++i) moved += moves(i) ? 1 : 0;
  Page* const left = NewPage(page.count - moved + 1u);
  Page* const right = NewPage(moved + 1);
  for (uint32_t i = 0; i < page.count; ++i) {
    Page* const to = moves(i) ? right : left;
    to->Put(to->count++, static_cast<uint8_t>(page.bytes[i]), page.WordAt(i));
  }
  Replace(from, left);
  bytes_ += BytesOf(*right);
  pages_.Push(reinterpret_cast<uint64_t>(right));
  SetMask();
}

// A page less: the one that it came from takes its members back.
void MemberIndex::Join() {
  const uint64_t word = pages_.Pop();
  const size_t gone = pages_.size();
  const Page& page = *Owners::PageOf(word);
  Page* const to = OwnPage(gone - std::bit_floor(gone), page.count);
  for (uint32_t i = 0; i < page.count; ++i) {
    to->Put(to->count++, static_cast<uint8_t>(page.bytes[i]), page.WordAt(i));
  }
  bytes_ -= BytesOf(page);
  Owners::Drop(word);
  SetMask();
}

// ---- All of it -----------------------------------------------------------------------------------------------------

uint64_t MemberIndex::Scan(uint64_t cursor, absl::FunctionRef<void(uint32_t, uint32_t)> fn) const {
  constexpr uint64_t kEnd = uint64_t{1} << kAddressBits;
  if (cursor >= kEnd || pages_.size() == 0) return 0;
  const size_t at = PageOf(Reverse24(static_cast<uint32_t>(cursor)));
  const Page& page = *PageAt(at);
  for (uint32_t i = 0; i < page.count; ++i) {
    const uint64_t word = page.WordAt(i);
    fn(static_cast<uint32_t>(word >> kAddressBits << 8 | static_cast<uint8_t>(page.bytes[i])),
       static_cast<uint32_t>(word & kMostNumber));
  }
  // As many bits say that a member is in this page.
  const size_t half = (mask_ + 1) / 2;
  const int bits = std::bit_width(mask_) - (at < half && at + half >= pages_.size() ? 1 : 0);
  const int rest = kAddressBits - bits;
  const uint64_t next = ((cursor >> rest) + 1) << rest;
  return next == kEnd ? 0 : next;
}

size_t MemberIndex::Relocate(size_t first, Relocator* relocator) {
  for (size_t at = first; at < pages_.size(); ++at) {
    if (at != first && relocator->spent()) return at;
    pages_.RelocateAt(at, relocator);
    uint64_t* const place = pages_.Own(at);
    Page* const page = Owners::PageOf(*place);
    *place = reinterpret_cast<uint64_t>(relocator->RelocateOwned(page, page->owners));
  }
  return 0;
}

bool MemberIndex::DropSome() { return pages_.DropLast(); }

}  // namespace skein::storage
