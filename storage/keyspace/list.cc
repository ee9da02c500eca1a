#include "storage/keyspace/list.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "glog/logging.h"
#include "storage/keyspace/packed_value.h"

namespace skein::storage {
namespace {

// What takes more stands in a tree, whose leaves have this room; what has shrunk by a quarter comes back.
constexpr size_t kMostPackedList = 1016;

using ListValue = PackedOrTree<PackedElements, ListTree>;

// Of a listpack, around its elements.
constexpr uint64_t kListpackHead = 7;

struct Most {
  uint64_t elements, bytes;
  bool Holds(uint64_t count, uint64_t size) const { return count <= elements && size <= bytes; }
};

// Up to what a list is a listpack; after it has shrunk, only up to half of that.
Most MostOf(const ListLimits& limits, bool shrunk) {
  constexpr uint64_t kBytes[] = {4096, 8192, 16384, 32768, 65536};
  const uint64_t part = shrunk ? 2 : 1;
  // A limit of elements leaves no more room than this to them.
  if (limits.size >= 0) return {static_cast<uint64_t>(std::max<int64_t>(limits.size, 1)) / part, kBytes[1]};
  return {UINT64_MAX, kBytes[-(std::max<int64_t>(limits.size, -5) + 1)] / part};
}

}  // namespace

// ---- Reading -------------------------------------------------------------------------------------------------------

List::List(const Entry& entry) : tree_(ListValue::TreeOf(entry)), elements_(ListOps::Value(&entry)) {
  DCHECK(entry.type() == ValueType::kList);
}

void List::ForEach(uint64_t first, uint64_t last, Visit fn) const {
  if (tree_ != nullptr) return tree_->ForEach(first, last, fn);
  elements_.ForEach(static_cast<uint32_t>(first), static_cast<uint32_t>(last), fn);
}

void List::ForEachBackwards(uint64_t first, uint64_t last, Visit fn) const {
  if (tree_ != nullptr) return tree_->ForEachBackwards(first, last, fn);
  elements_.ForEachBackwards(static_cast<uint32_t>(first), static_cast<uint32_t>(last), fn);
}

uint64_t List::listpack_bytes() const {
  return kListpackHead + (tree_ != nullptr ? tree_->listpack_bytes() : elements_.ListpackBytes());
}

// ---- Names ---------------------------------------------------------------------------------------------------------

bool ListOps::IsListpack(const Entry& entry) {
  return entry.form() == Entry::kFormPacked || entry.form() == Entry::kFormTreeListpack;
}

void ListOps::SetListpack(Entry* entry, bool listpack) {
  if (ListValue::TreeOf(*entry) != nullptr) {
    EntryOps::SetForm(entry, listpack ? Entry::kFormTreeListpack : Entry::kFormTree);
  } else {
    EntryOps::SetForm(entry, listpack ? Entry::kFormPacked : Entry::kFormPackedTable);
  }
}

void ListOps::Grow(Entry* entry, uint64_t elements, uint64_t bytes, const ListLimits& limits) {
  if (!IsListpack(*entry)) return;
  const List list(*entry);
  const bool stays = MostOf(limits, /*shrunk=*/false).Holds(list.size() + elements, list.listpack_bytes() + bytes);
  if (!stays) SetListpack(entry, false);
}

void ListOps::Shrink(Entry* entry, const ListLimits& limits) {
  if (IsListpack(*entry)) return;
  const List list(*entry);
  if (MostOf(limits, /*shrunk=*/true).Holds(list.size(), list.listpack_bytes())) SetListpack(entry, true);
}

Entry* ListOps::ApplyLimits(Entry* entry, const ListLimits& limits) {
  const List list(*entry);
  SetListpack(entry, MostOf(limits, /*shrunk=*/false).Holds(list.size(), list.listpack_bytes()));
  return entry;
}

// ---- Changing ------------------------------------------------------------------------------------------------------

Entry* ListOps::NewPacked(std::string_view key, UnixMillis expire_at, uint32_t access, size_t room) {
  return ListValue::New(key, expire_at, access, ValueType::kList, Entry::kFormPacked, room);
}

Entry* ListOps::New(std::string_view key, UnixMillis expire_at, uint32_t access,
                    std::span<const std::string_view> elements) {
  size_t bytes = 0;
  for (size_t i = 0; i < elements.size() && bytes <= kMostPackedList; ++i) {
    bytes += PackedElements::SizeOf(ListElement::Of(elements[i]));
  }
  // What is for a tree begins small.
  const size_t room = PackedElements::RoomFor(bytes);
  return NewPacked(key, expire_at, access, room <= kMostPackedList ? room : PackedElements::RoomFor(0));
}

Entry* ListOps::TryPack(std::span<const ListElement> elements) {
  const size_t room = PackedElements::RoomToFill(elements);
  if (room > kMostPackedList) return nullptr;
  Entry* const entry = NewPacked({}, kNoExpiry, 0, room);
  ListValue::PieceOf(*entry).Fill(elements);
  return entry;
}

Entry* ListOps::MakeRoom(Entry* entry, size_t bytes) {
  const PackedElements elements(Value(entry));
  const size_t wanted = PackedElements::RoomFor(elements.bytes() + bytes);
  if (wanted <= kMostPackedList) return ListValue::Resize(entry, wanted);
  Entry* const fresh = ListValue::NewTree(*entry, ListTree::Of(elements));
  SetListpack(fresh, IsListpack(*entry));
  std::free(entry);
  return fresh;
}

Entry* ListOps::Compact(Entry* entry) {
  PackedElements elements(Value(entry));
  ListTree* const tree = ListValue::TreeOf(*entry);
  if (tree == nullptr) return ListValue::ShrinkAfterErase(entry);
  if (!tree->InOnePiece(&elements)) return entry;
  const size_t wanted = elements.RoomNeeded();
  if (wanted > kMostPackedList * 3 / 4) return entry;
  Entry* const fresh = NewPacked(entry->key(), entry->expire_at(), entry->access(), wanted);
  PackedElements(Value(fresh)).Take(elements, 0, elements.size());
  SetListpack(fresh, IsListpack(*entry));
  elements.ShareOutside();
  ListTree::Drop(tree);
  std::free(entry);
  return fresh;
}

Entry* ListOps::InsertElement(Entry* entry, uint64_t index, const ListElement& element) {
  while (entry->form() < Entry::kFormTree) {
    if (PackedElements(Value(entry)).Insert(static_cast<uint32_t>(index), element)) return entry;
    entry = MakeRoom(entry, PackedElements::SizeOf(element));
  }
  ListValue::OwnTree(entry)->Insert(index, element, ListTree::Leaves::kLarge);
  return entry;
}

Entry* ListOps::Push(Entry* entry, ListEnd end, std::span<const std::string_view> elements, const ListLimits& limits) {
  uint64_t bytes = 0;
  for (const std::string_view element : elements) bytes += element.size();
  Grow(entry, elements.size(), bytes, limits);
  uint64_t size = List(*entry).size();
  for (const std::string_view element : elements) {
    entry = InsertElement(entry, end == ListEnd::kLeft ? 0 : size, ListElement::Of(element));
    ++size;
  }
  return entry;
}

Entry* ListOps::Insert(Entry* entry, uint64_t index, std::string_view element, const ListLimits& limits) {
  Grow(entry, 1, element.size(), limits);
  return InsertElement(entry, index, ListElement::Of(element));
}

Entry* ListOps::Set(Entry* entry, uint64_t index, std::string_view text, const ListLimits& limits) {
  Grow(entry, 1, text.size(), limits);
  const ListElement element = ListElement::Of(text);
  while (entry->form() < Entry::kFormTree && !PackedElements(Value(entry)).Set(static_cast<uint32_t>(index), element)) {
    entry = MakeRoom(entry, PackedElements::SizeOf(element));
  }
  if (entry->form() >= Entry::kFormTree) ListValue::OwnTree(entry)->Set(index, element);
  Shrink(entry, limits);
  return Compact(entry);
}

Entry* ListOps::Erase(Entry* entry, uint64_t first, uint64_t last, const ListLimits& limits, Free free) {
  if (entry->form() < Entry::kFormTree) {
    PackedElements(Value(entry)).Erase(static_cast<uint32_t>(first), static_cast<uint32_t>(last));
  } else {
    ListTree* const tree = ListValue::OwnTree(entry);
    if (last - first == 1) {
      tree->Erase(first);
    } else if (ListTree* const gone = tree->Cut(first, last)) {
      free(ListValue::NewTree(*entry, gone));
    }
  }
  Shrink(entry, limits);
  return Compact(entry);
}

Entry* ListOps::Remove(Entry* entry, int64_t count, std::string_view text, const ListLimits& limits, Free free,
                       uint64_t* removed) {
  // Found, and taken out, so many at a time.
  constexpr size_t kMostFound = 1024;
  std::vector<uint64_t> found;
  const ListElement element = ListElement::Of(text);
  const bool backwards = count < 0;
  uint64_t left = count == 0 ? UINT64_MAX : backwards ? 0 - static_cast<uint64_t>(count) : static_cast<uint64_t>(count);
  uint64_t begin = 0, end = List(*entry).size();  // where to look
  *removed = 0;
  while (left > 0) {
    found.clear();
    const uint64_t most = std::min<uint64_t>(left, kMostFound);
    uint64_t at = backwards ? end : begin;
    const auto look = [&](const ListElement& shown) {
      if (backwards) --at;
      if (shown == element) found.push_back(at);
      if (!backwards) ++at;
      return found.size() < most;
    };
    const List list(*entry);
    backwards ? list.ForEachBackwards(begin, end, look) : list.ForEach(begin, end, look);
    // From the last one on, so that the others stay where they are; neighbours at once.
    if (!backwards) std::reverse(found.begin(), found.end());
    for (size_t i = 0; i < found.size();) {
      const uint64_t last = found[i] + 1;
      uint64_t first = found[i];
      while (++i < found.size() && found[i] + 1 == first) first = found[i];
      entry = Erase(entry, first, last, limits, free);
    }
    *removed += found.size();
    if (found.size() < most) break;
    left -= found.size();
    end = backwards ? at : end - found.size();
    if (!backwards) begin = at - found.size();
  }
  return entry;
}

// ---- The row -------------------------------------------------------------------------------------------------------

const ValueTypeRow ListOps::kRow = {
    .name = "list",
    .encoding = [](const Entry& entry) { return IsListpack(entry) ? Encoding::kListPack : Encoding::kQuickList; },
    .size = [](const Entry& entry) { return List(entry).size(); },
    .outside_bytes = ListValue::OutsideBytes,
    .share = ListValue::Share,
    .drop = ListValue::Drop,
    .drop_some = ListValue::DropSome,
    .read_once = ListValue::ReadOnce,
    .relocate = ListValue::Relocate,
    .repack = ListValue::Repack,
    .apply_limits = [](Entry* entry, const ValueLimits& limits) { return ApplyLimits(entry, limits.list); },
    .digest =
        [](const Entry& entry, uint64_t seed) {
          // Each element is hashed under what came before it.
          ValueDigest digest{seed, 0};
          const List list(entry);
          list.ForEach(0, list.size(), [&](const ListElement& element) {
            ListElement::Scratch scratch;
            const std::string_view text = element.text(&scratch);
            const XXH128_hash_t hash = XXH3_128bits_withSeed(text.data(), text.size(), digest.low ^ digest.high);
            digest = {hash.low64, hash.high64};
            return true;
          });
          return digest;
        },
};

}  // namespace skein::storage
