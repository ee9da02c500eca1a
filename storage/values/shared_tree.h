// The head of a tree of SharedNodes. Like the nodes, it counts its owners and never changes while it has several.
//
// `Tree` derives from this and makes it a friend. Its copy constructor makes another head over the same nodes.
#ifndef SKEIN_STORAGE_VALUES_SHARED_TREE_H_
#define SKEIN_STORAGE_VALUES_SHARED_TREE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>

#include "storage/base/memory.h"
#include "storage/base/relocator.h"
#include "storage/values/shared_nodes.h"

namespace skein::storage {

template <typename Tree>
class SharedTree {
 public:
  // Each share is given up with Drop.
  Tree* Share() {
    owners_.fetch_add(1, std::memory_order_relaxed);
    return static_cast<Tree*>(this);
  }
  static void Drop(Tree* tree) {
    if (tree->owners_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    if (tree->root_ != nullptr) Tree::Nodes::Drop(tree->root_);
    tree->~Tree();
    std::free(tree);
  }
  // The same in steps of about `leaves` leaves; true if more is left. What is left is not a usable tree.
  static bool DropSome(Tree* tree, size_t leaves) {
    if (!tree->is_shared() && tree->DropNodes(&leaves)) return true;
    Drop(tree);
    return false;
  }
  // Exchanges a share for the only one in a tree of the same content, which may then be changed.
  static Tree* Own(Tree* tree) {
    if (!tree->is_shared()) return tree;
    auto* const own = new (Allocate(sizeof(Tree))) Tree(*tree);
    Tree::Drop(tree);
    return own;
  }
  // Relocates the unshared parts from `*cursor` on, until the budget is spent. The cursor is 0 at the start and at the
  // end. Returns the tree, which may have moved.
  [[nodiscard]] static Tree* Relocate(Tree* tree, uint64_t* cursor, Relocator* relocator) {
    tree = relocator->RelocateOwned(tree, tree->owners_);
    if (tree->is_shared() || Tree::Nodes::Relocate(&tree->root_, cursor, relocator, [](SharedNode*) {})) *cursor = 0;
    return tree;
  }
  // For a tree from Own that one more ForEach will read completely. That drops each leaf as soon as it has been shown,
  // so a concurrent writer copies only the leaves that have not been read.
  void ReadOnce() { read_once_ = true; }

 protected:
  SharedTree() = default;
  SharedTree(const SharedTree& other) : root_(other.root_) { root_->owners.fetch_add(1, std::memory_order_relaxed); }

  bool is_shared() const { return owners_.load(std::memory_order_acquire) != 1; }
  // Drops up to *leaves leaves; true if more are left.
  bool DropNodes(size_t* leaves) {
    if (root_ != nullptr && Tree::Nodes::DropSome(root_, leaves)) return true;
    root_ = nullptr;
    return false;
  }

  mutable SharedNode* root_ = nullptr;  // null after it has been read once
  std::atomic<uint32_t> owners_{1};
  bool read_once_ = false;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_TREE_H_
