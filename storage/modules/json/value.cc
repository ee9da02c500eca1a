#include "storage/modules/json/value.h"

#include <algorithm>

#include "storage/modules/json/name_index.h"
#include "storage/modules/json/sequence.h"

namespace skein::storage::json {
namespace {

// Consecutive items, which end at a closing bracket or at `limit`.
struct ItemRun {
  static ItemRun Of(const Link& block) { return {block.node->data(), block.node->data() + block.node->size}; }

  bool done() const { return at == limit || *at == ']' || *at == '}'; }
  void Skip(uint32_t items) { at = SkipItems(at, limit, &items); }
  std::string_view TakeName() {
    const char* const start = at + 1;
    at = SkipString(at, limit) + 1;
    return {start, at - 2};
  }
  std::string_view TakeValue() {
    const std::string_view text(at, SkipValue(at, limit));
    at += text.size();
    if (*at == ',') ++at;
    return text;
  }

  std::optional<Value> At(uint32_t position, bool object) {
    Skip(position);
    if (done()) return std::nullopt;
    if (object) TakeName();
    return Value::StartingAt(at, limit);
  }
  std::optional<Value> Find(std::string_view name, uint32_t* position) const {
    const char* const value = FindMember(at, limit, name, position);
    if (value == nullptr) return std::nullopt;
    return Value::StartingAt(value, limit);
  }
  bool ForEach(Value::Visit visit, uint32_t first, bool object) {
    for (Skip(first); !done();) {
      const std::string_view name = object ? TakeName() : std::string_view();
      if (!visit(name, Value(TakeValue()))) return false;
    }
    return true;
  }

  const char* at;
  const char* limit;
};

std::string_view NameOfLargeItem(const Link& leaf) {
  const std::string_view prefix = leaf.node->bytes();
  return prefix.empty() ? prefix : prefix.substr(1, prefix.size() - 3);
}

void WriteSequence(const Link& link, bool omit_last_comma, absl::FunctionRef<void(std::string_view)> write) {
  Node* const node = link.node;
  if (node->kind == NodeKind::kBranch) {
    for (const Link& child : node->links())
      WriteSequence(child, omit_last_comma && &child == &node->links().back(), write);
  } else if (node->kind == NodeKind::kBlock) {
    write(node->bytes().substr(0, node->size - (omit_last_comma ? 1 : 0)));
  } else {
    write(node->bytes());
    Value(node->links()[0]).Write(write);
    if (!omit_last_comma) write(",");
  }
}

// Different texts can be one number if they are zeros, or if one has kept more digits than a double has.
bool AreEqualNumbers(std::string_view a, std::string_view b) {
  constexpr size_t kDigitsOfDouble = 15;
  if (std::max(a.size(), b.size()) <= kDigitsOfDouble)
    return (a == "0.0" && b == "-0.0") || (a == "-0.0" && b == "0.0");
  return !IsInteger(a) && !IsInteger(b) && std::is_eq(CompareNumbers(a, b));
}

}  // namespace

Value Value::InLeaf(const Link& leaf, uint32_t position, bool object) {
  return leaf.node->kind == NodeKind::kBlock ? *ItemRun::Of(leaf).At(position, object) : Value(leaf.node->links()[0]);
}

Type Value::type() const {
  if (is_large()) {
    return head_->kind == NodeKind::kArray    ? Type::kArray
           : head_->kind == NodeKind::kObject ? Type::kObject
                                              : Type::kString;
  }
  switch (*at_) {
    case '{':
      return Type::kObject;
    case '[':
      return Type::kArray;
    case '"':
      return Type::kString;
    case 'n':
      return Type::kNull;
    case 't':
    case 'f':
      return Type::kBoolean;
    default:
      return Type::kNumber;
  }
}

uint32_t Value::size() const {
  if (is_large()) return sequence().count;
  if (*at_ == '"') return PrefixOf(Inside(text()), extent_).unescaped;
  uint32_t commas = UINT32_MAX;
  return SkipItems(at_ + 1, at_ + extent_, &commas) == at_ + 1 ? 0 : UINT32_MAX - commas + 1;
}

size_t Value::memory() const {
  if (!is_large()) return text_size();
  Link head{head_};
  Refresh(&head);
  return head.memory;
}

void Value::Write(absl::FunctionRef<void(std::string_view)> write) const {
  if (!is_large()) return write(text());
  const std::string_view ends = type() == Type::kArray ? "[]" : type() == Type::kObject ? "{}" : "\"\"";
  write(ends.substr(0, 1));
  if (sequence().node != nullptr) WriteSequence(sequence(), is_container(), write);
  write(ends.substr(1));
}

std::string Value::ToText() const {
  std::string text;
  text.reserve(text_size());
  Write([&](std::string_view part) { text.append(part); });
  return text;
}

std::string_view Value::string(std::string* buffer) const {
  buffer->clear();
  if (is_large()) {
    buffer->reserve(size());
    WriteSequence(sequence(), false, [&](std::string_view part) { AppendUnescaped(part, buffer); });
    return *buffer;
  }
  const std::string_view escaped = Inside(text());
  if (escaped.find('\\') == std::string_view::npos) return escaped;
  AppendUnescaped(escaped, buffer);
  return *buffer;
}

std::optional<Value> Value::At(uint32_t position) const {
  if (!is_large()) return ItemRun{at_ + 1, at_ + extent_}.At(position, *at_ == '{');
  if (position >= size()) return std::nullopt;
  const Leaf leaf = LeafAt(sequence(), position);
  return InLeaf(leaf, position - leaf.first, type() == Type::kObject);
}

std::optional<Value> Value::Find(std::string_view name, uint32_t* position) const {
  *position = 0;
  if (!is_large()) return ItemRun{at_ + 1, at_ + extent_}.Find(name, position);
  std::optional<Value> found;
  ForEachLabel(head_->links()[1], name, [&](uint32_t label) {
    const Leaf leaf = LeafByLabel(sequence(), label);
    *position = leaf.first;
    if (leaf.node->kind == NodeKind::kBlock) {
      found = ItemRun::Of(leaf).Find(name, position);
    } else if (NameOfLargeItem(leaf) == name) {
      found = Value(leaf.node->links()[0]);
    }
    return !found;
  });
  return found;
}

bool Value::ForEach(Visit visit, uint32_t first) const {
  const bool object = type() == Type::kObject;
  if (!is_large()) return ItemRun{at_ + 1, at_ + extent_}.ForEach(visit, first, object);
  while (first < size()) {
    const Leaf leaf = LeafAt(sequence(), first);
    const bool more = leaf.node->kind == NodeKind::kBlock ? ItemRun::Of(leaf).ForEach(visit, first - leaf.first, object)
                                                          : visit(NameOfLargeItem(leaf), Value(leaf.node->links()[0]));
    if (!more) return false;
    first = leaf.end();
  }
  return true;
}

bool Value::Equals(const Value& other) const {
  if (type() != other.type()) return false;
  if (!is_large() && !other.is_large()) {
    const std::string_view mine = text(), theirs = other.text();
    if (mine == theirs) return true;
    if (type() == Type::kNumber) return AreEqualNumbers(mine, theirs);
    if (!is_container()) return false;
  }
  if (size() != other.size()) return false;
  if (!is_container()) return ToText() == other.ToText();
  // Lookups go to this value, since `other` may be an argument of any size that has no tree.
  uint32_t position = 0;
  return other.ForEach([&](std::string_view name, const Value& theirs) {
    const std::optional<Value> mine = type() == Type::kObject ? Find(name, &position) : At(position++);
    return mine && mine->Equals(theirs);
  });
}

}  // namespace skein::storage::json
