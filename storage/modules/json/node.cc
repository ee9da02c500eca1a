#include "storage/modules/json/node.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>

#include "storage/base/memory.h"

namespace skein::storage::json {
namespace {

size_t NodeSize(size_t width, size_t size) { return sizeof(Node) + width * sizeof(Link) + size; }

}  // namespace

Link NewNode(NodeKind kind, std::span<const Link> links, std::initializer_list<std::string_view> bytes) {
  uint32_t size = 0;
  for (const std::string_view part : bytes) size += part.size();
  Link link{new (Allocate(NodeSize(links.size(), size))) Node{{1}, static_cast<uint32_t>(links.size()), size, kind}};
  std::copy(links.begin(), links.end(), link.node->links().begin());
  char* to = link.node->data();
  for (const std::string_view part : bytes) to = std::copy(part.begin(), part.end(), to);
  Refresh(&link);
  return link;
}

Link NewBlock(uint32_t count, std::initializer_list<std::string_view> bytes, uint64_t label) {
  Link block = NewNode(NodeKind::kBlock, {}, bytes);
  block.count = count;
  block.label = label;
  return block;
}

void SpliceBlock(Link* block, size_t offset, size_t erased, std::string_view inserted) {
  Node* const node = block->node;
  const std::string_view tail = node->bytes().substr(offset + erased);
  const size_t size = offset + inserted.size() + tail.size();
  if (!node->unique() || (size != node->size && FootprintOf(NodeSize(0, size)) != block->memory)) {
    const Link old = *block;
    *block = NewBlock(old.count, {node->bytes().substr(0, offset), inserted, tail}, old.label);
    return Drop(old);
  }
  if (size != node->size) std::memmove(node->data() + offset + inserted.size(), tail.data(), tail.size());
  std::copy(inserted.begin(), inserted.end(), node->data() + offset);
  block->text_size = node->size = size;
}

void Refresh(Link* link) {
  Node* const node = link->node;
  const std::span<const Link> links = node->links();
  Link sum{node, link->label, FootprintOf(NodeSize(node->width, node->size)), 0, node->size};
  for (const Link& child : links) {
    sum.memory += child.memory;
    sum.count += child.count;
    sum.text_size += child.text_size;
  }
  if (node->kind == NodeKind::kBranch) {
    sum.label = links[0].label;
  } else if (node->kind == NodeKind::kBlock) {
    sum.count = link->count;
  } else if (node->kind == NodeKind::kLargeItem) {
    sum.count = 1;
    ++sum.text_size;
  } else {
    // A closing bracket takes the place of the last comma.
    sum.count = links[0].count;
    sum.text_size = links[0].text_size + (node->kind == NodeKind::kString || sum.count == 0 ? 2 : 1);
  }
  *link = sum;
}

Node* Own(Link* link) {
  if (link->node->unique()) return link->node;
  const Link shared = *link;
  for (const Link& child : shared.node->links()) Share(child);
  link->node = NewNode(shared.node->kind, shared.node->links(), {shared.node->bytes()}).node;
  Drop(shared);
  return link->node;
}

void TakeLinks(const Link& link, Links* out) {
  const std::span<const Link> links = link.node->links();
  out->insert(out->end(), links.begin(), links.end());
  if (link.node->unique()) return std::free(link.node);
  for (const Link& child : links) Share(child);
  Drop(link);
}

void Share(const Link& link) {
  if (link.node != nullptr) link.node->owners.fetch_add(1, std::memory_order_relaxed);
}

void Drop(const Link& link) {
  if (link.node == nullptr || link.node->owners.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  for (const Link& child : link.node->links()) Drop(child);
  std::free(link.node);
}

bool DropSome(const Link& link, size_t* budget) {
  if (*budget == 0) return true;
  if (link.node != nullptr && link.node->unique()) {
    for (; link.node->width > 0; --link.node->width) {
      if (DropSome(link.node->links().back(), budget)) return true;
    }
  }
  Drop(link);
  if (*budget > 0) --*budget;
  return false;
}

// The cursor counts the memory of the nodes that come earlier in preorder.
uint64_t Relocate(Link* link, uint64_t cursor, Relocator* relocator) {
  if (link->node == nullptr || !link->node->unique()) return 0;
  if (cursor == 0) link->node = relocator->Relocate(link->node);
  uint64_t start = FootprintOf(NodeSize(link->node->width, link->node->size));
  for (Link& child : link->node->links()) {
    if (cursor < start + child.memory) {
      if (start > cursor && relocator->spent()) return start;
      if (const uint64_t next = Relocate(&child, cursor - std::min(cursor, start), relocator)) return start + next;
    }
    start += child.memory;
  }
  return 0;
}

}  // namespace skein::storage::json
