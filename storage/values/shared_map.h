// An ordered map that is shared, not copied: a B+ tree whose nodes count their owners.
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
// Thread: one thread changes a map; a copy may be read and destroyed on any other.
#ifndef SKEIN_STORAGE_VALUES_SHARED_MAP_H_
#define SKEIN_STORAGE_VALUES_SHARED_MAP_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <memory>
#include <new>
#include <span>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "storage/base/memory.h"

namespace skein::storage {

template <typename Item>
class SharedMap {
 public:
  using Key = typename Item::Key;
  static constexpr bool kRanked = requires(const Item& item) { item.rank(); };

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
  // The item with this key, which must exist. The caller may change anything but its key and its rank.
  Item& Change(const Key& key) {
    Node* node = Own(&root_);
    while (node->level > 0) node = Own(&Children(node)[ChildFor(node, key)].node);
    return Items(node)[LowerBound(node, key)];
  }
  // The same through `change`, which may also change its rank.
  template <typename F>
  void Update(const Key& key, F&& change) {
    UpdateBelow(&root_, key, change);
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
  // Erases the items with a key from `first` to `last`. Returns a map that holds what is left to be freed, and is good
  // for nothing but bytes() and dropping.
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

 private:
  // Its elements follow it: items in a leaf, children otherwise. Only the root can have less than the full capacity.
  struct alignas(8) Node {
    std::atomic<uint32_t> owners{1};
    uint8_t level = 0;  // 0: a leaf
    uint8_t count = 0;
    uint8_t capacity = 0;
  };

  // One share in a node.
  class Ref {
   public:
    Ref() = default;
    explicit Ref(Node* node) : node_(node) {}
    Ref(const Ref& other) : node_(other.node_) {
      if (node_ != nullptr) node_->owners.fetch_add(1, std::memory_order_relaxed);
    }
    Ref(Ref&& other) noexcept : node_(std::exchange(other.node_, nullptr)) {}
    Ref& operator=(Ref other) noexcept {
      std::swap(node_, other.node_);
      return *this;
    }
    ~Ref() {
      if (node_ != nullptr && node_->owners.fetch_sub(1, std::memory_order_acq_rel) == 1) Free(node_);
    }
    Node* get() const { return node_; }
    // Pairs with the release of a dropped share: its reads happen before the changes that follow this.
    bool unique() const { return node_->owners.load(std::memory_order_acquire) == 1; }

   private:
    Node* node_ = nullptr;
  };

  struct Child {
    Key first;  // always that of the first item below it, so a view never outlives its item
    Ref node;
    uint64_t size;  // of the items below it
    [[no_unique_address]] std::conditional_t<kRanked, int64_t, std::tuple<>> lowest_rank = {};
  };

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

  static constexpr size_t kNodeBytes = 1024;
  template <typename T>
  static constexpr size_t kCapacity = (kNodeBytes - sizeof(Node)) / sizeof(T);

  template <typename T>
  static std::span<T> Elements(const Node* node) {
    static_assert(alignof(T) <= alignof(Node) && kCapacity<T> >= 4 && kCapacity<T> <= UINT8_MAX);
    return {reinterpret_cast<T*>(const_cast<Node*>(node) + 1), node->count};
  }
  static std::span<Item> Items(const Node* node) { return Elements<Item>(node); }
  static std::span<Child> Children(const Node* node) { return Elements<Child>(node); }
  static Key FirstKey(const Node* node) { return node->level == 0 ? Items(node)[0].key() : Children(node)[0].first; }
  static Child ChildOf(Ref node) {
    uint64_t size = node.get()->level == 0 ? node.get()->count : 0;
    if (node.get()->level > 0) {
      for (const Child& below : Children(node.get())) size += below.size;
    }
    Child child{{}, std::move(node), size};
    Refresh(&child, INT64_MIN);
    return child;
  }
  // Without ranks, all have the lowest.
  template <typename T>
  static int64_t RankOf(const T& element) {
    if constexpr (!kRanked) {
      return INT64_MIN;
    } else if constexpr (std::is_same_v<T, Child>) {
      return element.lowest_rank;
    } else {
      return element.rank();
    }
  }
  // No rank is below `floor`, so the search ends there.
  static int64_t LowestRank(const Node* node, int64_t floor) {
    const auto lowest_of = [floor](auto elements) {
      int64_t lowest = INT64_MAX;
      for (size_t i = 0; i < elements.size() && lowest > floor; ++i) lowest = std::min(lowest, RankOf(elements[i]));
      return lowest;
    };
    return node->level == 0 ? lowest_of(Items(node)) : lowest_of(Children(node));
  }
  // After a change below a child, which has brought no rank below `new_rank` there.
  static void Refresh(Child* child, int64_t new_rank) {
    child->first = FirstKey(child->node.get());
    if constexpr (kRanked) child->lowest_rank = LowestRank(child->node.get(), std::min(child->lowest_rank, new_rank));
  }
  static size_t BytesOf(const Node* node) {
    return AllocationSize(sizeof(Node) + node->capacity * (node->level == 0 ? sizeof(Item) : sizeof(Child)));
  }

  // Of a subtree that is not the whole tree. Its leaves all have the full capacity, so they are not read.
  static size_t BytesBelow(const Node* node) {
    size_t bytes = BytesOf(node);
    if (node->level == 1) return bytes + node->count * AllocationSize(sizeof(Node) + kCapacity<Item> * sizeof(Item));
    if (node->level == 0) return bytes;
    for (const Child& child : Children(node)) bytes += BytesBelow(child.node.get());
    return bytes;
  }

  static size_t LowerBound(const Node* leaf, const Key& key) {
    const std::span<Item> items = Items(leaf);
    return std::partition_point(items.begin(), items.end(), [&key](const Item& item) { return item.key() < key; }) -
           items.begin();
  }
  static size_t ChildFor(const Node* inner, const Key& key) {
    const std::span<Child> rest = Children(inner).subspan(1);
    return std::partition_point(rest.begin(), rest.end(), [&key](const Child& child) { return child.first <= key; }) -
           rest.begin();
  }
  static size_t UpperBound(const Node* leaf, const Key& key) {
    const size_t at = LowerBound(leaf, key);
    return at < leaf->count && Items(leaf)[at].key() == key ? at + 1 : at;
  }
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
  static Ref AllocateNode(int level, size_t capacity) {
    Node* const node = new (Allocate(sizeof(Node) + capacity * sizeof(T))) Node;
    node->level = static_cast<uint8_t>(level);
    node->capacity = static_cast<uint8_t>(capacity);
    return Ref(node);
  }
  template <typename T>
  Ref NewNode(int level, size_t capacity) {
    Ref node = AllocateNode<T>(level, capacity);
    bytes_ += BytesOf(node.get());
    return node;
  }
  static void Free(Node* node) {
    node->level == 0 ? void(std::ranges::destroy(Items(node))) : void(std::ranges::destroy(Children(node)));
    std::free(node);
  }
  template <typename T>
  static Ref CopyOf(const Node* node) {
    Ref copy = AllocateNode<T>(node->level, node->capacity);
    std::uninitialized_copy_n(Elements<T>(node).data(), node->count, Elements<T>(copy.get()).data());
    copy.get()->count = node->count;
    return copy;
  }
  // Replaces a shared node with a copy, so that it may be changed.
  static Node* Own(Ref* ref) {
    if (!ref->unique()) *ref = ref->get()->level == 0 ? CopyOf<Item>(ref->get()) : CopyOf<Child>(ref->get());
    return ref->get();
  }

  template <typename T>
  static void Relocate(const T* from, size_t count, T* to) {
    std::memmove(static_cast<void*>(to), static_cast<const void*>(from), count * sizeof(T));
  }
  template <typename T>
  static void Place(Node* node, size_t at, T element) {
    T* const place = Elements<T>(node).data() + at;
    Relocate(place, node->count++ - at, place + 1);
    new (place) T(std::move(element));
  }
  template <typename T>
  static void Remove(Node* node, size_t at) {
    T* const place = Elements<T>(node).data() + at;
    std::destroy_at(place);
    Relocate(place + 1, --node->count - at, place);
  }
  // Moves the elements from `begin` on to the end of `to`.
  template <typename T>
  static void MoveTail(Node* from, size_t begin, Node* to) {
    Relocate(Elements<T>(from).data() + begin, from->count - begin, Elements<T>(to).data() + to->count);
    to->count = static_cast<uint8_t>(to->count + from->count - begin);
    from->count = static_cast<uint8_t>(begin);
  }

  // Puts an element into a node that is not shared. Returns the new right sibling if the node had to be split.
  template <typename T>
  Ref Put(Ref* ref, size_t at, T element, bool rightmost) {
    if (const size_t count = ref->get()->count; count == ref->get()->capacity && count < kCapacity<T>) {
      Ref larger = NewNode<T>(ref->get()->level, std::min(2 * count + 1, kCapacity<T>));
      MoveTail<T>(ref->get(), 0, larger.get());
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
    Ref right = NewNode<T>(node->level, kCapacity<T>);
    MoveTail<T>(node, keep, right.get());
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
  static int64_t UpdateBelow(Ref* ref, const Key& key, F& change) {
    Node* const node = Own(ref);
    if (node->level == 0) {
      Item& item = Items(node)[LowerBound(node, key)];
      change(item);
      return RankOf(item);
    }
    Child& child = Children(node)[ChildFor(node, key)];
    const int64_t rank = UpdateBelow(&child.node, key, change);
    Refresh(&child, rank);
    return rank;
  }

  static void Prefetch(const Node* node) {
    for (size_t at = 0; at < kNodeBytes; at += 64) __builtin_prefetch(reinterpret_cast<const char*>(node) + at);
  }
  static void RemoveItems(Node* leaf, std::span<const Key> keys) {
    Item* const items = Items(leaf).data();
    size_t kept = LowerBound(leaf, keys.front()), at = kept;
    for (const Key& key : keys) {
      while (items[at].key() != key) Relocate(&items[at++], 1, &items[kept++]);
      std::destroy_at(&items[at++]);
    }
    Relocate(items + at, leaf->count - at, items + kept);
    leaf->count = static_cast<uint8_t>(leaf->count - keys.size());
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
      for (size_t at = end; at > begin; --at) Remove<Item>(node, at - 1);
      return end - begin;
    }
    const size_t left = ChildFor(node, first);
    uint64_t whole = 0;
    for (size_t right = ChildFor(node, last); right > left + 1; --right) {
      const Child& between = Children(node)[right - 1];
      whole += between.size;
      bytes_ -= BytesBelow(between.node.get());
      Remove<Child>(node, right - 1);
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
    Remove<Child>(parent, at);
  }
  // Joins a child that is at most a third full with a neighbor that has room for it.
  template <typename T>
  void JoinIfSmall(Node* parent, size_t at) {
    const std::span<Child> children = Children(parent);
    if (children[at].node.get()->count > kCapacity<T> / 3) return;
    for (size_t left = at == 0 ? 0 : at - 1; left <= at && left + 1 < children.size(); ++left) {
      if (size_t{children[left].node.get()->count} + children[left + 1].node.get()->count >= kCapacity<T>) continue;
      MoveTail<T>(Own(&children[left + 1].node), 0, Own(&children[left].node));
      children[left].size += children[left + 1].size;
      Refresh(&children[left], RankOf(children[left + 1]));
      return RemoveChild(parent, left + 1);
    }
  }

  static bool DropSomeBelow(Ref* ref, size_t* budget) {
    Node* const node = ref->get();
    if (node == nullptr) return false;
    if (*budget == 0) return true;
    if (ref->unique() && node->level > 0) {
      for (; node->count > 0; Remove<Child>(node, node->count - 1)) {
        if (DropSomeBelow(&Children(node).back().node, budget)) return true;
      }
    } else if constexpr (requires(Item item) { item.DropSome(budget); }) {
      for (; ref->unique() && node->level == 0 && node->count > 0; Remove<Item>(node, node->count - 1)) {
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

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_MAP_H_
