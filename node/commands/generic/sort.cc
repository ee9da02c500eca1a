// SORT and SORT_RO.
//
// A pattern names, for each element, a key that has it in the place of '*', or a field of that key's hash behind "->".
// BY sorts by what stands there, GET replies with it.
#include "storage/algebra/sort.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "node/api/allocation_check.h"
#include "node/commands/generic/generic.h"
#include "node/commands/hash/hash_lookup.h"
#include "node/commands/lookup.h"
#include "node/commands/parse.h"
#include "node/commands/working_memory.h"
#include "node/config/config.h"
#include "storage/shard/formulas.h"
#include "storage/values/kept_texts.h"

namespace skein::node {
namespace {

using storage::Entry;
using storage::IntText;
using storage::Key;
using storage::SortItem;
using storage::ValueType;

// Texts that stand nowhere else, such as those of numbers.
struct Texts {
  size_t refused_bytes = 0;  // not 0 if a value was left out because there was no memory to copy it
  storage::KeptTexts elements;
  std::unordered_map<const Entry*, std::string> values;  // one copy of each, however often a pattern names it
  std::unordered_set<std::string> numbers;               // of hash fields, likewise
};

class Pattern {
 public:
  explicit Pattern(std::string_view text) : text_(text), star_(text.find('*')) {
    if (star_ == std::string_view::npos) return;
    after_ = text.substr(star_ + 1);
    const size_t arrow = after_.find("->");
    if (arrow == std::string_view::npos || arrow + 2 == after_.size()) return;
    field_ = after_.substr(arrow + 2);
    after_ = after_.substr(0, arrow);
  }
  // "#": the element itself.
  bool is_element() const { return text_ == "#"; }
  // It names the same for all.
  bool is_constant() const { return star_ == std::string_view::npos; }
  // Whether its hash tag is of this slot. An element in front of the tag may bring a tag of its own; the shard's slot
  // guard refuses such a key.
  bool StaysIn(uint16_t slot) const {
    const size_t open = text_.find('{');
    const size_t close = open == std::string_view::npos ? open : text_.find('}', open + 1);
    if (close == std::string_view::npos || close == open + 1) return false;
    return (star_ < open || star_ > close) && storage::KeySlot(text_) == slot;
  }
  // What it stands for; nothing: there is none. A view of what the shard holds, or of *texts.
  std::optional<std::string_view> LookUp(Call& call, std::string_view element, Texts* texts) const {
    if (is_element()) return element;
    if (is_constant()) return std::nullopt;
    std::string key(text_.substr(0, star_));
    key.append(element).append(after_);
    const Entry* const entry = FindToRead(call, Key(key));
    if (entry == nullptr || entry->type() != (field_.empty() ? ValueType::kString : ValueType::kHash)) {
      return std::nullopt;
    }
    if (!field_.empty()) {
      storage::FoundField found;
      if (!LiveHash(call, *entry).Find(field_, &found)) return std::nullopt;
      if (found.value.data() != found.value_text.bytes) return found.value;
      return *texts->numbers.emplace(found.value).first;
    }
    if (const auto it = texts->values.find(entry); it != texts->values.end()) return it->second;
    if (const size_t bytes = 2 * entry->string_size(); entry->in_pieces() && !storage::CanAllocate(bytes)) {
      texts->refused_bytes = bytes;
      return std::nullopt;
    }
    IntText scratch;
    const std::string_view value = entry->string(&scratch);
    const bool stands = scratch.whole == nullptr && entry->encoding() != storage::Encoding::kInt;
    return stands ? value : texts->values.emplace(entry, value).first->second;
  }

 private:
  const std::string_view text_;
  const size_t star_;
  std::string_view after_, field_;
};

struct SortOptions {
  std::optional<Pattern> by;
  std::vector<Pattern> get;
  storage::SortOrder order;
  int64_t offset = 0, count = -1;
  std::string_view store;  // data() null: the reply is the result
};

// False: the error has been written.
bool TakePattern(Call& call, std::string_view option, const Pattern& pattern, uint16_t slot) {
  if (!Sharded(*call.config) || storage::IsWhole(call.caller.db) || pattern.is_element() ||
      (option == "BY" && pattern.is_constant()) || pattern.StaysIn(slot)) {
    return true;
  }
  call.reply->Error(std::string("ERR ").append(option).append(
      " option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots."));
  return false;
}

bool ParseSortOptions(Call& call, SortOptions* o) {
  const uint16_t slot = call.key(1).slot;
  for (size_t i = 2; i < call.argv.size(); ++i) {
    const std::string_view word = call.argv[i];
    const size_t left = call.argv.size() - i - 1;
    if (IsWord(word, "asc")) {
      o->order.descending = false;
    } else if (IsWord(word, "desc")) {
      o->order.descending = true;
    } else if (IsWord(word, "alpha")) {
      o->order.alphabetic = true;
    } else if (IsWord(word, "limit") && left >= 2) {
      if (!ParseInt64(call.argv[i + 1], &o->offset) || !ParseInt64(call.argv[i + 2], &o->count)) {
        call.reply->NotAnInteger();
        return false;
      }
      i += 2;
    } else if (IsWord(word, "store") && left >= 1 && (call.spec->flags & kFlagWrite) != 0) {
      o->store = call.argv[++i];
    } else if (IsWord(word, "by") && left >= 1) {
      o->by.emplace(call.argv[++i]);
      if (!TakePattern(call, "BY", *o->by, slot)) return false;
    } else if (IsWord(word, "get") && left >= 1) {
      o->get.emplace_back(call.argv[++i]);
      if (!TakePattern(call, "GET", o->get.back(), slot)) return false;
    } else {
      call.reply->SyntaxError();
      return false;
    }
  }
  return true;
}

// Puts the items [begin, end) of the order in their places. False: one of them has no number to be sorted by.
bool Sort(Call& call, const SortOptions& o, size_t begin, size_t end, Texts* texts, std::vector<SortItem>* items) {
  for (SortItem& item : *items) {
    std::optional<std::string_view> weight = o.by.has_value() ? o.by->LookUp(call, item.element, texts) : item.element;
    // Redis compares up to a zero byte, but for what it stores.
    if (weight.has_value() && o.order.alphabetic && o.store.data() == nullptr)
      weight = weight->substr(0, weight->find('\0'));
    if (!item.SetWeight(weight, o.order)) return false;
  }
  storage::SortItems(o.order, begin, end, items);
  return true;
}

// The part of so many that LIMIT means, as Redis bounds it.
std::pair<size_t, size_t> Limit(const SortOptions& o, size_t size) {
  const auto all = static_cast<int64_t>(size);
  const int64_t begin = std::clamp<int64_t>(o.offset, 0, all);
  const int64_t count = o.count < 0 ? all : std::min(o.count, all);
  return {static_cast<size_t>(begin), static_cast<size_t>(std::min(begin + count, all))};
}

// `items` start at position `first` of the order.
void Store(Call& call, const SortOptions& o, size_t first, std::span<const SortItem> items, Texts* texts) {
  const size_t count = items.size() * std::max<size_t>(o.get.size(), 1);
  size_t bytes = count * sizeof(std::string_view);
  if (!CheckWorkingMemory(call, bytes)) return;
  std::vector<std::string_view> elements;
  elements.reserve(count);
  for (const SortItem& item : items) {
    if (o.get.empty()) elements.push_back(item.element);
    for (const Pattern& pattern : o.get) {
      elements.push_back(pattern.LookUp(call, item.element, texts).value_or(std::string_view()));
    }
  }
  if (texts->refused_bytes != 0) return call.reply->Error(AllocationError(texts->refused_bytes));
  for (const std::string_view element : elements) bytes += element.size();
  if (!CheckWorkingMemory(call, bytes) || !CheckAddressSpace(call, MemoryToWrite(bytes, 0))) return;
  // Patterns name keys that may expire, and equal weights leave the order open.
  const storage::SortedRange range{call.argv[1], o.order, first};
  const bool plain = !o.by.has_value() && o.get.empty();
  storage::StoreSortedList(*call.shard, {call.caller.db, Key(o.store)}, elements, plain ? &range : nullptr);
  call.reply->Integer(static_cast<int64_t>(elements.size()));
}

}  // namespace

void RunSort(Call& call) {
  SortOptions o;
  if (!ParseSortOptions(call, &o)) return;
  const bool stores = o.store.data() != nullptr;
  const Entry* const entry = FindToRead(call, call.key(1));
  if (entry != nullptr && !storage::IsSortable(*entry)) {
    return call.reply->WrongType();
  }
  Texts texts;
  const size_t size = entry == nullptr ? 0 : storage::CountSortItems(*entry);
  const auto [begin, end] = Limit(o, size);
  bool sorts = !o.by.has_value() || !o.by->is_constant();
  if (!sorts && (stores || call.caller.scripted) && entry != nullptr && entry->type() == ValueType::kSet) {
    // What is stored, or what a script sees, is the same wherever it is done again.
    o.by.reset();
    o.order.alphabetic = sorts = true;
  }
  // An order that stays needs only the elements within the limit.
  const bool slices = !sorts && entry != nullptr && entry->type() != ValueType::kSet;
  const size_t first = !slices ? 0 : o.order.descending ? size - end : begin;
  if (!CheckAddressSpace(call, (slices ? end - begin : size) * kMemoryPerElement)) return;
  std::vector<SortItem> items =
      storage::ReadSortItems(entry, first, slices ? first + end - begin : size, &texts.elements);
  if (slices && o.order.descending) std::reverse(items.begin(), items.end());
  if (sorts && !Sort(call, o, begin, end, &texts, &items)) {
    return call.reply->Error("ERR One or more scores can't be converted into double");
  }
  if (texts.refused_bytes != 0) return call.reply->Error(AllocationError(texts.refused_bytes));
  const std::span<const SortItem> chosen(items.data() + (slices ? 0 : begin), end - begin);
  if (stores) return Store(call, o, begin, chosen, &texts);
  call.reply->Array(chosen.size() * std::max<size_t>(o.get.size(), 1));
  for (const SortItem& item : chosen) {
    if (call.reply->overflowed()) return;
    if (o.get.empty()) call.reply->Bulk(item.element);
    for (const Pattern& pattern : o.get) {
      const std::optional<std::string_view> value = pattern.LookUp(call, item.element, &texts);
      if (value.has_value()) {
        call.reply->Bulk(*value);
      } else if (texts.refused_bytes != 0) {
        call.reply->Error(AllocationError(std::exchange(texts.refused_bytes, 0)));
      } else {
        call.reply->Null();
      }
    }
  }
}

}  // namespace skein::node
