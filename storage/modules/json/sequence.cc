#include "storage/modules/json/sequence.h"

#include <algorithm>
#include <utility>

namespace skein::storage::json {
namespace {

// A full branch takes 512 bytes.
constexpr size_t kMaxBranchWidth = 15, kMinBranchWidth = 4;

bool IsBranch(const Link& link) { return link.node->kind == NodeKind::kBranch; }

// Makes *position relative to the child that it returns.
Link* ChildAt(Node* branch, uint32_t* position) {
  Link* child = branch->links().data();
  for (const Link* const last = &branch->links().back(); child != last && *position >= child->count; ++child) {
    *position -= child->count;
  }
  return child;
}

// As few branches as possible, of about equal width.
Links BranchesOver(std::span<const Link> children) {
  Links branches;
  for (size_t left = (children.size() + kMaxBranchWidth - 1) / kMaxBranchWidth; left > 0; --left) {
    const size_t width = children.size() / left;
    branches.push_back(NewNode(NodeKind::kBranch, children.first(width)));
    children = children.subspan(width);
  }
  return branches;
}

// Replaces a range below `row`, whose nodes are siblings.
void ReplaceInRow(Links* row, uint32_t first, uint32_t last, Links leaves, Links* removed) {
  const bool branches = IsBranch(row->front());
  // The range touches the nodes from `begin` up to `end`. Among branches, that is at least one.
  auto begin = row->begin();
  for (; begin != row->end() - (branches ? 1 : 0) && first >= begin->count; ++begin) {
    first -= begin->count;
    last -= begin->count;
  }
  auto end = begin;
  for (uint32_t covered = 0; covered < last || (branches && end == begin); ++end) covered += end->count;
  if (!branches) {
    removed->insert(removed->end(), begin, end);
    row->insert(row->erase(begin, end), leaves.begin(), leaves.end());
    return;
  }
  Links children;
  for (auto at = begin; at != end; ++at) {
    if (at == begin || at + 1 == end) {
      TakeLinks(*at, &children);
    } else {
      last -= at->count;
      removed->push_back(*at);
    }
  }
  ReplaceInRow(&children, first, last, std::move(leaves), removed);
  if (children.size() < kMinBranchWidth && end != row->end()) {
    TakeLinks(*end++, &children);
  } else if (const size_t own = children.size(); own < kMinBranchWidth && begin != row->begin()) {
    TakeLinks(*--begin, &children);
    std::rotate(children.begin(), children.begin() + own, children.end());
  }
  const Links rebuilt = BranchesOver(children);
  row->insert(row->erase(begin, end), rebuilt.begin(), rebuilt.end());
}

}  // namespace

Leaf LeafAt(const Link& root, uint32_t position) {
  const Link* link = &root;
  uint32_t within = position;
  while (IsBranch(*link)) link = ChildAt(link->node, &within);
  return {*link, position - within};
}

Leaf LeafByLabel(const Link& root, uint64_t label) {
  const Link* link = &root;
  uint32_t first = 0;
  while (IsBranch(*link)) {
    const std::span<const Link> children = link->node->links();
    for (link = children.data(); link != &children.back() && link[1].label <= label; ++link) first += link->count;
  }
  return {*link, first};
}

Link NewSequence(Links leaves) {
  while (leaves.size() > 1) leaves = BranchesOver(leaves);
  return leaves.empty() ? Link() : leaves.front();
}

void ChangeLeaf(Link* root, uint32_t position, absl::FunctionRef<void(Link*)> change) {
  if (!IsBranch(*root)) return change(root);
  Link* const child = ChildAt(Own(root), &position);
  const Link before = *child;
  ChangeLeaf(child, position, change);
  root->label = root->node->links().front().label;
  root->memory += child->memory - before.memory;
  root->count += child->count - before.count;
  root->text_size += child->text_size - before.text_size;
}

void ReplaceLeaves(Link* root, uint32_t first, uint32_t last, Links leaves, Links* removed) {
  if (root->node == nullptr) {
    *root = NewSequence(std::move(leaves));
    return;
  }
  if (leaves.size() == 1 && first < last && LeafAt(*root, first).end() == last) {
    return ChangeLeaf(root, first, [&](Link* leaf) { removed->push_back(std::exchange(*leaf, leaves.front())); });
  }
  Links row = {*root};
  ReplaceInRow(&row, first, last, std::move(leaves), removed);
  while (row.size() == 1 && IsBranch(row.front()) && row.front().node->width == 1) {
    const Link only = row.front();
    row.clear();
    TakeLinks(only, &row);
  }
  *root = NewSequence(std::move(row));
}

}  // namespace skein::storage::json
