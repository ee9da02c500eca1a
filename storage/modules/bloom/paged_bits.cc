#include "storage/modules/bloom/paged_bits.h"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <cstring>
#include <new>
#include <span>
#include <utility>

#include "storage/base/memory.h"

namespace skein::storage {

// Followed by `links` pointers and `size` bytes. A table has only pointers and a page only bytes; what lies beyond
// either counts as zeros. A patch has one pointer, to its page, and the 16-bit positions of further bits.
struct alignas(void*) BitsNode {
  std::span<BitsNode*> children() { return {reinterpret_cast<BitsNode**>(this + 1), links}; }
  char* bytes() { return reinterpret_cast<char*>(children().data() + links); }
  std::span<uint16_t> positions() { return {reinterpret_cast<uint16_t*>(bytes()), size / sizeof(uint16_t)}; }
  bool unique() const { return owners.load(std::memory_order_acquire) == 1; }
  // Of a page or a patch.
  bool is_patch() const { return links != 0; }
  BitsNode* page() { return is_patch() ? children()[0] : this; }

  std::atomic<uint32_t> owners{1};
  uint16_t links = 0, size = 0;
};

namespace {

constexpr uint64_t kPageBytes = 7168 - sizeof(BitsNode);  // a size class whose bit positions fit 16 bits
constexpr uint64_t kPageBits = kPageBytes * 8;
constexpr uint64_t kTablePages = 127;
constexpr size_t kMaxPatchBytes = 1008;
static_assert(PagedBits::kMaxBytes / kPageBytes / kTablePages < UINT16_MAX);

constexpr uint64_t DivideUp(uint64_t n, uint64_t by) { return (n + by - 1) / by; }

size_t NodeBytes(size_t links, size_t size) { return AllocationSize(sizeof(BitsNode) + links * sizeof(void*) + size); }

void ShareNode(BitsNode* node) {
  if (node != nullptr) node->owners.fetch_add(1, std::memory_order_relaxed);
}

void DropNode(BitsNode* node) {
  if (node == nullptr || node->owners.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  for (BitsNode* const child : node->children()) DropNode(child);
  std::free(node);
}

[[gnu::noinline]] BitsNode* CopyOrGrowNode(BitsNode* old, size_t links, size_t size) {
  const size_t old_links = old == nullptr ? 0 : old->links, old_size = old == nullptr ? 0 : old->size;
  links = std::max(links, old_links);
  size = std::max(size, old_size);
  const size_t kept = old_links * sizeof(void*) + old_size;
  BitsNode* node = old;
  if (old == nullptr || !old->unique()) {
    node = new (Allocate(NodeBytes(links, size))) BitsNode;
    if (old != nullptr) {
      std::memcpy(static_cast<void*>(node + 1), old + 1, kept);
      std::ranges::for_each(old->children(), ShareNode);
      DropNode(old);
    }
  } else if (NodeBytes(links, size) != NodeBytes(old_links, old_size)) {
    node = static_cast<BitsNode*>(Reallocate(old, NodeBytes(links, size)));
  }
  node->links = static_cast<uint16_t>(links);
  node->size = static_cast<uint16_t>(size);
  std::memset(reinterpret_cast<char*>(node + 1) + kept, 0, links * sizeof(void*) + size - kept);
  return node;
}

// Makes *place an unshared node of at least these dimensions. A node that has bytes never gains links.
BitsNode* OwnNode(BitsNode** place, size_t links, size_t size) {
  BitsNode* const node = *place;
  if (node != nullptr && node->unique() && node->links >= links && node->size >= size) return node;
  return *place = CopyOrGrowNode(node, links, size);
}

void SetPosition(char* bytes, size_t position) { bytes[position / 8] |= static_cast<char>(1 << position % 8); }

bool HasPosition(BitsNode* node, size_t position) {
  if (node == nullptr) return false;
  if (!node->is_patch()) return position / 8 < node->size && (node->bytes()[position / 8] >> position % 8 & 1) != 0;
  return HasPosition(node->page(), position) ||
         std::ranges::count(node->positions(), static_cast<uint16_t>(position)) != 0;
}

// Makes *place an unshared page without a patch.
char* OwnPage(BitsNode** place, size_t size) {
  if (*place == nullptr || !(*place)->is_patch()) return OwnNode(place, 0, size)->bytes();
  BitsNode* const patch = OwnNode(place, 1, 0);
  *place = patch->page();
  char* const bytes = OwnNode(place, 0, size)->bytes();
  for (const uint16_t position : patch->positions()) SetPosition(bytes, position);
  std::free(patch);
  return bytes;
}

// False if the page should be written instead.
bool AddToPatch(BitsNode** place, size_t position) {
  BitsNode* const node = *place;
  if (node == nullptr || (node->unique() && node->page()->unique())) return false;
  if (HasPosition(node, position)) return true;
  if (!node->is_patch()) {
    *place = CopyOrGrowNode(nullptr, 1, 0);
    (*place)->children()[0] = node;
  }
  if ((*place)->size >= kMaxPatchBytes) return false;
  OwnNode(place, 1, (*place)->size + sizeof(uint16_t))->positions().back() = static_cast<uint16_t>(position);
  return true;
}

size_t SizeOfPage(uint64_t page, uint64_t size) { return std::min(kPageBytes, size - page * kPageBytes); }

// False if the node is absent or shared.
bool RelocateNode(BitsNode** place, Relocator* relocator) {
  if (*place == nullptr || !(*place)->unique()) return false;
  *place = relocator->Relocate(*place);
  return true;
}

}  // namespace

size_t PagedBits::FullFootprint(uint64_t size) {
  const uint64_t pages = DivideUp(size, kPageBytes), tables = DivideUp(pages, kTablePages);
  return size + (pages + tables + 1) * (sizeof(BitsNode) + sizeof(void*));
}

void PagedBits::Share() const { ShareNode(root_); }

bool PagedBits::DropSome() {
  if (root_ != nullptr && root_->unique() && root_->links > 1) {
    DropNode(root_->children().back());
    --root_->links;
    return true;
  }
  DropNode(std::exchange(root_, nullptr));
  return false;
}

// The cursor is the number of a page.
uint64_t PagedBits::Relocate(uint64_t cursor, Relocator* relocator) {
  if (!RelocateNode(&root_, relocator)) return 0;
  for (uint64_t t = cursor / kTablePages, p = cursor % kTablePages; t < root_->links; ++t, p = 0) {
    BitsNode*& table = root_->children()[t];
    if (!RelocateNode(&table, relocator)) continue;
    for (; p < table->links; ++p) {
      BitsNode*& node = table->children()[p];
      if (RelocateNode(&node, relocator) && node->is_patch()) RelocateNode(node->children().data(), relocator);
      if (relocator->spent()) return t * kTablePages + p + 1;
    }
  }
  return 0;
}

BitsNode* PagedBits::Find(uint64_t page) const {
  const auto child = [](BitsNode* table, uint64_t i) {
    return table != nullptr && i < table->links ? table->children()[i] : nullptr;
  };
  return child(child(root_, page / kTablePages), page % kTablePages);
}

BitsNode** PagedBits::OwnPlace(uint64_t page, uint64_t size) {
  const uint64_t pages = DivideUp(size, kPageBytes), t = page / kTablePages;
  BitsNode** const table = &OwnNode(&root_, DivideUp(pages, kTablePages), 0)->children()[t];
  return &OwnNode(table, std::min(kTablePages, pages - t * kTablePages), 0)->children()[page % kTablePages];
}

bool PagedBits::Test(uint64_t bit) const { return HasPosition(Find(bit / kPageBits), bit % kPageBits); }

void PagedBits::Set(uint64_t bit, uint64_t size) {
  const uint64_t page = bit / kPageBits, position = bit % kPageBits;
  BitsNode** const place = OwnPlace(page, size);
  if (!AddToPatch(place, position)) SetPosition(OwnPage(place, SizeOfPage(page, size)), position);
}

void PagedBits::Read(uint64_t offset, uint64_t count, absl::FunctionRef<void(std::string_view)> part) const {
  for (const uint64_t end = offset + count; offset < end;) {
    const uint64_t at = offset % kPageBytes, length = std::min(end - offset, kPageBytes - at);
    BitsNode* const node = Find(offset / kPageBytes);
    offset += length;
    if (node != nullptr && !node->is_patch() && at + length <= node->size) {
      part({node->bytes() + at, length});
      continue;
    }
    char merged[kPageBytes] = {};
    if (node != nullptr) std::memcpy(merged, node->page()->bytes(), node->page()->size);
    if (node != nullptr && node->is_patch()) {
      for (const uint16_t position : node->positions()) SetPosition(merged, position);
    }
    part({merged + at, length});
  }
}

void PagedBits::Write(uint64_t offset, std::string_view bytes, uint64_t size) {
  while (!bytes.empty()) {
    const uint64_t page = offset / kPageBytes, at = offset % kPageBytes;
    const std::string_view part = bytes.substr(0, kPageBytes - at);
    if (Find(page) != nullptr || part.find_first_not_of('\0') != std::string_view::npos) {
      std::memcpy(OwnPage(OwnPlace(page, size), SizeOfPage(page, size)) + at, part.data(), part.size());
    }
    offset += part.size();
    bytes.remove_prefix(part.size());
  }
}

}  // namespace skein::storage
