// The nodes of a SharedMap: their layout, their owners, and the operations within one node.
#ifndef SKEIN_STORAGE_VALUES_SHARED_MAP_NODES_H_
#define SKEIN_STORAGE_VALUES_SHARED_MAP_NODES_H_

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <new>
#include <span>
#include <tuple>
#include <type_traits>
#include <utility>

#include "storage/base/memory.h"
#include "storage/base/prefetch.h"
#include "storage/base/relocator.h"

namespace skein::storage {

template <typename Item>
struct SharedMapTotals {
  struct Type {};
};
template <typename Item>
requires requires { typename Item::Totals; }
struct SharedMapTotals<Item> {
  using Type = typename Item::Totals;
};

template <typename Item>
struct SharedMapNodes {
  using Key = typename Item::Key;
  static constexpr bool kRanked = requires(const Item& item) { item.rank(); };
  using Totals = typename SharedMapTotals<Item>::Type;
  static constexpr bool kTotaled = !std::is_empty_v<Totals>;

  // Its elements follow it: items in a leaf, children otherwise. Only the root can have less than the full capacity.
  struct alignas(8) Node {
    std::atomic<uint32_t> owners{1};
    uint8_t level = 0;  // 0: a leaf
    uint8_t count = 0;
    uint8_t capacity = 0;
    uint8_t resume = 0;  // 1 + the element at which relocation continues; 0 if it was not interrupted here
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
    // It is unique.
    void Relocate(Relocator* relocator) { node_ = relocator->Relocate(node_); }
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
    [[no_unique_address]] Totals totals = {};
  };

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
  static Totals TotalsOf(const Node* node) {
    Totals sum;
    for (size_t i = 0; i < node->count; ++i)
      sum = sum + (node->level == 0 ? Items(node)[i].totals() : Children(node)[i].totals);
    return sum;
  }
  // After a change below a child, which has brought no rank below `new_rank` there.
  static void Refresh(Child* child, int64_t new_rank) {
    RefreshKeyAndRank(child, new_rank);
    if constexpr (kTotaled) child->totals = TotalsOf(child->node.get());
  }
  static void RefreshKeyAndRank(Child* child, int64_t new_rank) {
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

  template <typename T>
  static Ref AllocateNode(int level, size_t capacity) {
    Node* const node = new (Allocate(sizeof(Node) + capacity * sizeof(T))) Node;
    node->level = static_cast<uint8_t>(level);
    node->capacity = static_cast<uint8_t>(capacity);
    return Ref(node);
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
    copy.get()->resume = node->resume;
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

  static void Prefetch(const Node* node) {
    for (size_t at = 0; at < kNodeBytes; at += 64) PrefetchToRead(reinterpret_cast<const char*>(node) + at);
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
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_VALUES_SHARED_MAP_NODES_H_
