#include "storage/modules/json/edit.h"

#include <charconv>
#include <iterator>

namespace skein::storage::json {

std::optional<Value> Locate(Value root, LocationView location) {
  for (const uint32_t position : location) {
    const std::optional<Value> item = root.is_container() ? root.At(position) : std::nullopt;
    if (!item) return std::nullopt;
    root = *item;
  }
  return root;
}

std::optional<Value> LocateByNames(Value from, LocationView location, Value to, Location* found) {
  found->clear();
  for (const uint32_t position : location) {
    if (to.type() != from.type()) return std::nullopt;
    std::optional<Value> item;
    found->push_back(position);
    const auto find = [&](std::string_view name, const Value&) {
      item = to.type() == Type::kObject ? to.Find(name, &found->back()) : to.At(position);
      return false;
    };
    from.ForEach(find, position);
    if (!item) return std::nullopt;
    from = *from.At(position);
    to = *item;
  }
  return to;
}

bool CanApply(const Value& root, const Edit& edit) {
  const std::optional<Value> target = Locate(root, edit.location);
  if (!target) return false;
  if (edit.kind == Edit::Kind::kErase) {
    return target->is_container() && edit.count > 0 && uint64_t{edit.position} + edit.count <= target->size();
  }
  const size_t replaced = edit.kind == Edit::Kind::kSet      ? target->text_size()
                          : edit.kind == Edit::Kind::kAppend ? 2
                                                             : 1;
  if (root.text_size() + edit.text.size() - replaced > kMaxDocumentBytes) return false;
  if (edit.location.size() + DepthOf(edit.text) > kMaxLoadedDepth) return false;
  if (edit.kind == Edit::Kind::kSet) return true;
  const Value added(edit.text);
  if (added.type() != target->type()) return false;
  if (edit.kind == Edit::Kind::kAppend) return added.type() == Type::kString;
  if (!added.is_container() || Inside(edit.text).empty()) return false;
  if (added.type() == Type::kArray) return edit.position <= target->size();
  uint32_t unused;
  return edit.position == target->size() &&
         added.ForEach([&](std::string_view name, const Value&) { return !target->Find(name, &unused); });
}

TextChange ChangeOf(const Value& target, const Edit& edit, std::string* buffer) {
  if (edit.kind == Edit::Kind::kSet) return {target.text(), edit.text};
  const std::string_view inside = Inside(target.text());
  const char* const limit = inside.data() + inside.size();
  if (edit.kind == Edit::Kind::kAppend || inside.empty()) return {{limit, limit}, Inside(edit.text)};
  uint32_t commas = edit.position;
  const char* const start = SkipItems(inside.data(), limit, &commas);
  if (edit.kind == Edit::Kind::kInsert) {
    buffer->assign(start == limit ? "," : "").append(Inside(edit.text)).append(start == limit ? "" : ",");
    return {{start, start}, *buffer};
  }
  commas = edit.count;
  const char* const end = SkipItems(start, limit, &commas);
  return {{end == limit && edit.position > 0 ? start - 1 : start, end}, {}};
}

std::string EncodeEdit(const Edit& edit) {
  std::string word(1, static_cast<char>(edit.kind));
  const auto add = [&word](uint32_t number) {
    char text[11] = {'/'};
    word.append(text, std::to_chars(text + 1, std::end(text), number).ptr - text);
  };
  for (const uint32_t position : edit.location) add(position);
  if (edit.kind == Edit::Kind::kInsert || edit.kind == Edit::Kind::kErase) add(edit.position);
  if (edit.kind == Edit::Kind::kErase) add(edit.count);
  return word;
}

bool DecodeEdit(std::string_view word, Edit* edit) {
  if (word.empty()) return false;
  edit->kind = static_cast<Edit::Kind>(word.front());
  Location& numbers = edit->location;
  numbers.clear();
  const char* const end = word.data() + word.size();
  for (const char* at = word.data() + 1; at != end;) {
    const auto read = std::from_chars(at + 1, end, numbers.emplace_back());
    if (*at != '/' || read.ec != std::errc() || numbers.size() > kMaxLoadedDepth + 1) return false;
    at = read.ptr;
  }
  const auto take_last = [&numbers](uint32_t* number) {
    if (numbers.empty()) return false;
    *number = numbers.back();
    numbers.pop_back();
    return true;
  };
  if (edit->kind == Edit::Kind::kErase) return take_last(&edit->count) && take_last(&edit->position);
  if (edit->kind == Edit::Kind::kInsert) return take_last(&edit->position);
  return edit->kind == Edit::Kind::kSet || edit->kind == Edit::Kind::kAppend;
}

}  // namespace skein::storage::json
