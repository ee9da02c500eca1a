// A copy-on-write ordered map: a B+ tree with reference-counted nodes.
//
// Copying a map takes a share in its root. A change replaces the shared nodes on its path, once each, so the other
// copies keep their content. Items may contain maps themselves.
//
// An Item has a type `Key` and a method `key()`. The key may be a view of memory that the item and its copies keep
// alive. Items are moved with memmove, so they must not point into themselves.
//
// An Item may also have a method `int64_t rank()`. Each inner node then knows the lowest rank below each child, so the
// items can be visited by rank without a second index. It also knows how many items are below each child, so a range is
// counted and cut out without visiting its items.
//
// An Item may also have a type `Totals`, with `+`, `-` and a member `weight`, and methods `totals()` and `weight()`.
// Each inner node then knows the totals below each child.
//
// Thread: one thread changes a map; a copy may be read and destroyed on any other.
#ifndef SKEIN_STORAGE_VALUES_SHARED_MAP_H_
#define SKEIN_STORAGE_VALUES_SHARED_MAP_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "storage/values/shared_map_nodes.h"

namespace skein::storage {

template <typename Item>
class SharedMap : private SharedMapNodes<Item> {
  using Nodes = SharedMapNodes<Item>;
  using Node = typename Nodes::Node;
  using Ref = typename Nodes::Ref;
  using Child = typename Nodes::Child;
  using Nodes::BytesBelow, Nodes::BytesOf, Nodes::ChildFor, Nodes::ChildOf, Nodes::Children, Nodes::FirstKey,
      Nodes::Items, Nodes::LowerBound, Nodes::LowestRank, Nodes::Own, Nodes::Place, Nodes::Prefetch, Nodes::RankOf,
      Nodes::Refresh, Nodes::RemoveItems, Nodes::UpperBound;

 public:
  using Key = typename Item::Key;
  using Totals = typename Nodes::Totals;

  // ---- Reading. Pointers and references are valid until the next change.
  uint64_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // Bytes of the nodes as the allocator counts them, including shared ones.
  size_t bytes() const { return bytes_; }
  // Null if there is none.
  const Item* Find(const Key& key) const {
    const Node* node = root_.get();
    if (node == nullptr) return nullptr;
    while (node->level > 0) node = Children(node)[ChildFor(node, key)].node.get();
    const size_t at = LowerBound(node, key);
    return at < node->count && Items(node)[at].key() == key ? &Items(node)[at] : nullptr;
  }
  // How many items have a key from `first` to `last`, which is not below `first`.
  uint64_t CountBetween(const Key& first, const Key& last) const {
    return empty() ? 0 : CountBelow(last, /*or_equal=*/true) - CountBelow(first, /*or_equal=*/false);
  }
  // The map is not empty.
  const Item& front() const {
    const Node* node = root_.get();
    while (node->level > 0) node = Children(node).front().node.get();
    return Items(node).front();
  }
  int64_t lowest_rank() const { return LowestRank(root_.get(), INT64_MIN); }
  const Item& back() const {
    const Node* node = root_.get();
    while (node->level > 0) node = Children(node).back().node.get();
    return Items(node).back();
  }
  Totals totals() const { return empty() ? Totals() : Nodes::TotalsOf(root_.get()); }
  // The item at which the sum of the weights exceeds `*weight`. Subtracts the weights before it.
  const Item& AtWeight(uint64_t* weight) const {
    uint64_t left = *weight;
    const Node* node = root_.get();
    while (node->level > 0) {
      const Child* child = Children(node).data();
      for (; left >= child->totals.weight; ++child) left -= child->totals.weight;
      node = child->node.get();
    }
    const Item* item = Items(node).data();
    for (; left >= item->weight(); ++item) left -= item->weight();
    *weight = left;
    return *item;
  }
  // The last item whose key is not above `key`, or else the first; and the weight before it. The map is not empty.
  const Item& Floor(const Key& key, uint64_t* weight) const {
    uint64_t sum = 0;
    const Node* node = root_.get();
    while (node->level > 0) {
      const size_t at = ChildFor(node, key);
      for (const Child& child : Children(node).first(at)) sum += child.totals.weight;
      node = Children(node)[at].node.get();
    }
    const size_t at = std::max<size_t>(UpperBound(node, key), 1) - 1;
    for (const Item& item : Items(node).first(at)) sum += item.weight();
    *weight = sum;
    return Items(node)[at];
  }
  // Visits the items whose keys are not below `from`, in order, until `fn` returns false.
  template <typename F>
  void ForEachFrom(const Key& from, F&& fn) const {
    ForEachFrom(from, INT64_MAX, fn);
  }
  // The same, but skips the items with a rank above `highest_rank`.
  template <typename F>
  void ForEachFrom(const Key& from, int64_t highest_rank, F&& fn) const {
    if (!empty()) Visit(root_.get(), from, highest_rank, fn);
  }
  // Visits the same items of several maps, ordered by rank, and by key among equal ranks.
  template <typename F>
  static void ForEachByRank(std::span<const SharedMap* const> maps, const Key& from, int64_t highest_rank, F&& fn) {
    Frontier frontier;
    for (const SharedMap* map : maps) {
      if (map->empty() || map->lowest_rank() > highest_rank) continue;
      frontier.push_back({map->lowest_rank(), FirstKey(map->root_.get()), map->root_.get(), nullptr});
    }
    std::make_heap(frontier.begin(), frontier.end());
    while (!frontier.empty()) {
      std::pop_heap(frontier.begin(), frontier.end());
      const Candidate next = frontier.back();
      frontier.pop_back();
      if (next.item == nullptr) {
        Expand(next.node, from, highest_rank, &frontier);
      } else if (!fn(*next.item)) {
        return;
      }
    }
  }
  template <typename F>
  void ForEach(F&& fn) const {
    if (empty()) return;
    ForEachFrom(FirstKey(root_.get()), [&fn](const Item& item) {
      fn(item);
      return true;
    });
  }

  // ---- Changing
  // The item with this key, which must exist. The caller may change anything but its key, rank and totals.
  Item& Change(const Key& key) {
    Node* node = Own(&root_);
    while (node->level > 0) node = Own(&Children(node)[ChildFor(node, key)].node);
    return Items(node)[LowerBound(node, key)];
  }
  // The same through `change`, which may also change its rank and totals, and its key if the order stays.
  template <typename F>
  void Update(const Key& key, F&& change) {
    Totals growth;
    UpdateBelow(&root_, key, change, &growth);
  }
  // No item has its key.
  void Insert(Item item) {
    if (size_++ == 0) root_ = NewNode<Item>(0, 1);
    Ref right = InsertBelow(&root_, std::move(item), /*rightmost=*/true);
    if (right.get() == nullptr) return;
    Ref root = NewNode<Child>(root_.get()->level + 1, 2);
    Place(root.get(), 0, ChildOf(std::move(root_)));
    Place(root.get(), 1, ChildOf(std::move(right)));
    root_ = std::move(root);
  }
  // An item has this key. `key` may be a view of that item.
  void Erase(const Key& key) { EraseAll({&key, 1}); }
  // The same for one or more keys in ascending order. Those in one leaf are erased together.
  void EraseAll(std::span<const Key> keys) {
    EraseBelow(&root_, keys);
    Shrunk(keys.size());
  }
  // Erases the items with a key from `first` to `last`. Returns them as a map that supports only bytes() and freeing.
  SharedMap Cut(const Key& first, const Key& last) {
    const uint64_t count = CountBetween(first, last);
    if (count == 0) return {};
    // While a copy holds the subtrees, removing them frees nothing.
    SharedMap remains = *this;
    if (count < size_) CutBelow(&root_, first, last);
    Shrunk(count);
    remains.bytes_ -= bytes_;
    return remains;
  }
  // Gives up about `*budget` nodes, which it subtracts; true if more is left. The map can then only be dropped further
  // or destroyed. Items that have a DropSome method are dropped in steps too.
  bool DropSome(size_t* budget) { return DropSomeBelow(&root_, budget); }

  // ---- Defragmenting
  // Relocates the unshared nodes, and the items that have a method like this one. False if the budget was spent first:
  // the nodes remember where the next call continues, so maps can be nested to any depth. A map that changes between
  // calls may have nodes skipped or visited twice.
  bool Relocate(Relocator* relocator) {
    if constexpr (requires(Item item) { item.Relocate(relocator); }) {
      return Relocate(relocator, [relocator](Item& item) { return item.Relocate(relocator); });
    } else {
      return Relocate(relocator, nullptr);
    }
  }
  // The same with a function in place of the items' method. It may move what a key is a view of.
  template <typename F>
  bool Relocate(Relocator* relocator, const F& relocate_item) {
    return empty() || RelocateBelow(&root_, relocator, relocate_item);
  }
  // Whether the last call was interrupted.
  bool relocating() const { return !empty() && root_.unique() && root_.get()->resume != 0; }

 private:
  // An item, or a subtree with a lower bound of its items, that ForEachByRank has yet to visit.
  struct Candidate {
    // The top of a heap is its greatest element.
    bool operator<(const Candidate& other) const { return std::tie(other.rank, other.key) < std::tie(rank, key); }
    int64_t rank;
    Key key;
    const Node* node;
    const Item* item;
  };
  using Frontier = absl::InlinedVector<Candidate, 128>;

  uint64_t CountBelow(const Key& key, bool or_equal) const {
    uint64_t count = 0;
    const Node* node = root_.get();
    while (node->level > 0) {
      const size_t at = ChildFor(node, key);
      for (const Child& child : Children(node).first(at)) count += child.size;
      node = Children(node)[at].node.get();
    }
    return count + (or_equal ? UpperBound(node, key) : LowerBound(node, key));
  }
  template <typename F>
  static bool Visit(const Node* node, const Key& from, int64_t highest_rank, F& fn) {
    if (node->level == 0) {
      return std::ranges::all_of(Items(node).subspan(LowerBound(node, from)),
                                 [&](const Item& item) { return RankOf(item) > highest_rank || fn(item); });
    }
    for (const Child& child : Children(node).subspan(ChildFor(node, from))) {
      if (RankOf(child) <= highest_rank && !Visit(child.node.get(), from, highest_rank, fn)) return false;
    }
    return true;
  }
  static void Expand(const Node* node, const Key& from, int64_t highest_rank, Frontier* frontier) {
    const auto add = [&](const Candidate& candidate) {
      if (candidate.rank > highest_rank) return;
      frontier->push_back(candidate);
      std::push_heap(frontier->begin(), frontier->end());
    };
    if (node->level == 0) {
      for (const Item& item : Items(node).subspan(LowerBound(node, from))) {
        add({item.rank(), item.key(), nullptr, &item});
      }
      return;
    }
    for (const Child& child : Children(node).subspan(ChildFor(node, from))) {
      add({child.lowest_rank, child.first, child.node.get(), nullptr});
    }
  }

  template <typename T>
  Ref NewNode(int level, size_t capacity) {
    Ref node = Nodes::template AllocateNode<T>(level, capacity);
    bytes_ += BytesOf(node.get());
    return node;
  }
  // Puts an element into a node that is not shared. Returns the new right sibling if the node had to be split.
  template <typename T>
  Ref Put(Ref* ref, size_t at, T element, bool rightmost) {
    if (const size_t count = ref->get()->count; count == ref->get()->capacity && count < Nodes::template kCapacity<T>) {
      Ref larger = NewNode<T>(ref->get()->level, std::min(2 * count + 1, Nodes::template kCapacity<T>));
      Nodes::template MoveTail<T>(ref->get(), 0, larger.get());
      bytes_ -= BytesOf(ref->get());
      *ref = std::move(larger);
    }
    Node* const node = ref->get();
    if (node->count < node->capacity) {
      Place(node, at, std::move(element));
      return Ref();
    }
    // Ascending keys leave full nodes behind.
    const size_t keep = rightmost && at == node->count ? at : node->count / 2;
    Ref right = NewNode<T>(node->level, Nodes::template kCapacity<T>);
    Nodes::template MoveTail<T>(node, keep, right.get());
    at < keep ? Place(node, at, std::move(element)) : Place(right.get(), at - keep, std::move(element));
    return right;
  }
  Ref InsertBelow(Ref* ref, Item&& item, bool rightmost) {
    Node* const node = Own(ref);
    if (node->level == 0) {
      const size_t at = LowerBound(node, item.key());
      return Put(ref, at, std::move(item), rightmost);
    }
    const size_t at = ChildFor(node, item.key());
    Child& child = Children(node)[at];
    const int64_t rank = RankOf(item);
    Ref right = InsertBelow(&child.node, std::move(item), rightmost && at + 1 == node->count);
    Refresh(&child, rank);
    ++child.size;
    if (right.get() == nullptr) return Ref();
    Child sibling = ChildOf(std::move(right));
    child.size -= sibling.size;
    return Put(ref, at + 1, std::move(sibling), rightmost);
  }

  // Returns the item's new rank.
  template <typename F>
  static int64_t UpdateBelow(Ref* ref, const Key& key, F& change, Totals* growth) {
    Node* const node = Own(ref);
    if (node->level == 0) {
      Item& item = Items(node)[LowerBound(node, key)];
      if constexpr (Nodes::kTotaled) *growth = item.totals();
      change(item);
      if constexpr (Nodes::kTotaled) *growth = item.totals() - *growth;
      return RankOf(item);
    }
    Child& child = Children(node)[ChildFor(node, key)];
    const int64_t rank = UpdateBelow(&child.node, key, change, growth);
    Nodes::RefreshKeyAndRank(&child, rank);
    if constexpr (Nodes::kTotaled) child.totals = child.totals + *growth;
    return rank;
  }

  void EraseBelow(Ref* ref, std::span<const Key> keys) {
    Node* const node = Own(ref);
    if (node->level == 0) return RemoveItems(node, keys);
    while (!keys.empty()) {
      const size_t at = ChildFor(node, keys.back());
      Child& child = Children(node)[at];
      const size_t before = std::lower_bound(keys.begin(), keys.end() - 1, child.first) - keys.begin();
      if (before > 0) Prefetch(Children(node)[at - 1].node.get());
      EraseBelow(&child.node, keys.subspan(before));
      if (Recount(node, at, keys.size() - before)) Join(node, at);
      keys = keys.first(before);
    }
  }
  // Returns how many items it has erased.
  uint64_t CutBelow(Ref* ref, const Key& first, const Key& last) {
    Node* const node = Own(ref);
    if (node->level == 0) {
      const size_t begin = LowerBound(node, first), end = UpperBound(node, last);
      for (size_t at = end; at > begin; --at) Nodes::template Remove<Item>(node, at - 1);
      return end - begin;
    }
    const size_t left = ChildFor(node, first);
    uint64_t whole = 0;
    for (size_t right = ChildFor(node, last); right > left + 1; --right) {
      const Child& between = Children(node)[right - 1];
      whole += between.size;
      bytes_ -= BytesBelow(between.node.get());
      Nodes::template Remove<Child>(node, right - 1);
    }
    // Both ends are cut before either is joined with a neighbor.
    const bool two = ChildFor(node, last) > left;
    const uint64_t from_right = two ? CutBelow(&Children(node)[left + 1].node, first, last) : 0;
    const uint64_t from_left = CutBelow(&Children(node)[left].node, first, last);
    const bool right_stays = two && Recount(node, left + 1, from_right);
    const bool left_stays = Recount(node, left, from_left);
    if (right_stays) Join(node, left_stays ? left + 1 : left);
    if (left_stays && left < node->count) Join(node, left);
    return whole + from_left + from_right;
  }
  // After `erased` items have gone from below a child. Returns false if that has removed the child.
  bool Recount(Node* parent, size_t at, uint64_t erased) {
    Child& child = Children(parent)[at];
    child.size -= erased;
    const bool stays = child.size > 0;
    stays ? Refresh(&child, INT64_MAX) : RemoveChild(parent, at);
    return stays;
  }
  void Join(Node* parent, size_t at) {
    parent->level == 1 ? JoinIfSmall<Item>(parent, at) : JoinIfSmall<Child>(parent, at);
  }
  // After `erased` items have gone from the tree.
  void Shrunk(uint64_t erased) {
    size_ -= erased;
    if (size_ == 0) {
      *this = SharedMap();
      return;
    }
    while (root_.get()->level > 0 && root_.get()->count == 1) {
      bytes_ -= BytesOf(root_.get());
      root_ = Ref(Children(root_.get())[0].node);
    }
  }
  void RemoveChild(Node* parent, size_t at) {
    bytes_ -= BytesOf(Children(parent)[at].node.get());
    Nodes::template Remove<Child>(parent, at);
  }
  // Joins a child that is at most a third full with a neighbor that has room for it.
  template <typename T>
  void JoinIfSmall(Node* parent, size_t at) {
    const std::span<Child> children = Children(parent);
    if (children[at].node.get()->count > Nodes::template kCapacity<T> / 3) return;
    for (size_t left = at == 0 ? 0 : at - 1; left <= at && left + 1 < children.size(); ++left) {
      if (size_t{children[left].node.get()->count} + children[left + 1].node.get()->count >=
          Nodes::template kCapacity<T>)
        continue;
      Nodes::template MoveTail<T>(Own(&children[left + 1].node), 0, Own(&children[left].node));
      children[left].size += children[left + 1].size;
      Refresh(&children[left], RankOf(children[left + 1]));
      return RemoveChild(parent, left + 1);
    }
  }

  template <typename F>
  static bool RelocateBelow(Ref* ref, Relocator* relocator, const F& relocate_item) {
    if (!ref->unique()) return true;
    if (ref->get()->resume == 0) ref->Relocate(relocator);
    Node* const node = ref->get();
    if (node->level == 0 && std::is_null_pointer_v<F>) return true;
    for (size_t at = std::max<size_t>(std::exchange(node->resume, 0), 1) - 1; at < node->count;) {
      bool finished = true;
      if (node->level > 0) {
        Child& child = Children(node)[at];
        finished = RelocateBelow(&child.node, relocator, relocate_item);
        child.first = FirstKey(child.node.get());
      } else if constexpr (!std::is_null_pointer_v<F>) {
        finished = relocate_item(Items(node)[at]);
      }
      if (finished) ++at;
      if (at < node->count && (!finished || relocator->spent())) {
        node->resume = static_cast<uint8_t>(at + 1);
        return false;
      }
    }
    return true;
  }

  static bool DropSomeBelow(Ref* ref, size_t* budget) {
    Node* const node = ref->get();
    if (node == nullptr) return false;
    if (*budget == 0) return true;
    if (ref->unique() && node->level > 0) {
      for (; node->count > 0; Nodes::template Remove<Child>(node, node->count - 1)) {
        if (DropSomeBelow(&Children(node).back().node, budget)) return true;
      }
    } else if constexpr (requires(Item item) { item.DropSome(budget); }) {
      for (; ref->unique() && node->level == 0 && node->count > 0;
           Nodes::template Remove<Item>(node, node->count - 1)) {
        if (Items(node).back().DropSome(budget)) return true;
      }
    }
    *ref = Ref();
    *budget -= std::min<size_t>(*budget, 1);
    return false;
  }

  Ref root_;
  uint64_t size_ = 0;
  size_t bytes_ = 0;
};

// SharedMap::relocating and Relocate for an object that consists of several parts with these methods.
template <typename... Parts>
bool AnyRelocating(const Parts&... parts) {
  return (parts.relocating() || ...);
}
template <typename First, typename... Rest>
bool RelocateInTurn(Relocator* relocator, First& first, Rest&... rest) {
  if constexpr (sizeof...(rest) == 0) {
    return first.Relocate(relocator);
  } else {
    return (AnyRelocating(rest...) || first.Relocate(relocator)) && RelocateInTurn(relocator, rest...);
  }
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_MAP_H_
