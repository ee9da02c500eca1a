#include "node/commands/json/json_writer.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <span>
#include <vector>

#include "node/commands/module_key.h"
#include "node/commands/working_memory.h"

namespace skein::node {

bool IsWithin(const json::Location& inner, const json::Location& outer) {
  return inner.size() >= outer.size() && std::equal(outer.begin(), outer.end(), inner.begin());
}

void KeepOutermost(json::Matches* matches) {
  if (matches->size() < 2) return;
  std::sort(matches->begin(), matches->end(), [](const auto& a, const auto& b) { return a.location < b.location; });
  auto kept = matches->begin();
  for (auto next = kept + 1; next != matches->end(); ++next) {
    if (!IsWithin(next->location, kept->location) && ++kept != next) *kept = std::move(*next);
  }
  matches->erase(kept + 1, matches->end());
  std::reverse(matches->begin(), matches->end());
}

bool JsonWriter::Open() {
  if (!original_.Open(FindToWrite(call_, key_), call_.argv.back().size())) return false;
  base_size_ = original_.root().extent();
  return true;
}

json::Value JsonWriter::root() {
  if (!edited()) return original_.root();
  if (!draft_) draft_.emplace(original_.stored());
  for (; drafted_ < edits_.size(); ++drafted_) json::EditDocument(*draft_, edits_[drafted_]);
  return draft_->root();
}

bool JsonWriter::ForEach(const json::Matches& matches, absl::FunctionRef<bool(size_t, const json::Match&)> visit) {
  if (matches.size() == 1) return visit(0, matches.front());
  std::vector<size_t> order(matches.size());
  std::iota(order.begin(), order.end(), 0);
  std::stable_sort(order.begin(), order.end(),
                   [&](size_t a, size_t b) { return matches[a].location > matches[b].location; });
  const json::Match* previous = nullptr;
  for (const size_t index : order) {
    const json::Match& match = matches[index];
    if (previous != nullptr && IsWithin(previous->location, match.location)) {
      constexpr size_t kWorkOfDraft = 16;
      if (!Spend(kWorkOfDraft) || !visit(index, {*json::Locate(root(), match.location), match.location})) return false;
    } else if (!visit(index, match)) {
      return false;
    }
    previous = &match;
    Compact();
  }
  return true;
}

bool JsonWriter::SelectEach(const json::Path& path, json::MatchVisitor visit) {
  return original_.SelectEach(path, [&](const json::Match& match) {
    Compact();
    return visit(match);
  });
}

void JsonWriter::Compact() {
  constexpr size_t kMinEdits = 4096;
  if (edits_.size() < kMinEdits || (!compacted_ && edits_.size() * sizeof(json::Edit) < base_size_)) return;
  root();
  edits_.clear();
  texts_.clear();
  drafted_ = 0;
  compacted_ = true;
}

void JsonWriter::SetRoot(std::string_view text) {
  compacted_ = false;
  edits_.clear();
  edits_.emplace_back().text = text;
  drafted_ = added_size_ = 0;
  base_size_ = text.size();
}

bool JsonWriter::Set(const json::Match& value, std::string_view text) {
  if (!value.location.empty()) return Add(json::Edit::Kind::kSet, value, text);
  SetRoot(text);
  return true;
}

bool JsonWriter::SetAll(json::Matches* values, std::string_view text) {
  KeepOutermost(values);
  for (const json::Match& value : *values) {
    if (!Set(value, text)) return false;
    Compact();
  }
  return true;
}

bool JsonWriter::Insert(const json::Match& container, uint32_t position, std::string_view items) {
  if (!Add(json::Edit::Kind::kInsert, container, items)) return false;
  edits_.back().position = position;
  return true;
}

bool JsonWriter::AddMember(const json::Match& object, std::string_view name, std::string_view text) {
  std::string member = "{\"";
  member.append(name).append("\":").append(text).push_back('}');
  return Insert(object, object.value.size(), Keep(std::move(member)));
}

void JsonWriter::Erase(json::LocationView container, uint32_t position, uint32_t count) {
  if (count == 0) return;
  if (edits_.size() > drafted_) {
    json::Edit& last = edits_.back();
    if (last.kind == json::Edit::Kind::kErase && last.position == position + count &&
        std::ranges::equal(last.location, container)) {
      last.position = position;
      last.count += count;
      return;
    }
  }
  edits_.push_back({json::Edit::Kind::kErase, json::Location(container.begin(), container.end()), {}, position, count});
}

void JsonWriter::EraseAll(const json::Matches& values) {
  for (const json::Match& value : values) {
    Erase({value.location.data(), value.location.size() - 1}, value.location.back(), 1);
    Compact();
  }
}

bool JsonWriter::Add(json::Edit::Kind kind, const json::Match& target, std::string_view text) {
  // Each level of nesting takes two bytes, which spares most texts the scan.
  const size_t max_depth = IsImported(call_) ? json::kMaxLoadedDepth : json::kMaxDepth;
  const size_t levels_left = max_depth - std::min(max_depth, target.location.size());
  if (text.size() / 2 > levels_left && json::DepthOf(text) > levels_left)
    return FailJson(call_, "ERR ", json::kTooDeep);
  added_size_ += text.size();
  const size_t replaced = kind == json::Edit::Kind::kSet && target.value.is_large() ? target.value.text_size() : 0;
  if (base_size_ + added_size_ > json::kMaxDocumentBytes + replaced) return FailJson(call_, "ERR ", json::kTooLarge);
  // Both the document and the log receive the text.
  const size_t memory = 2 * (added_size_ + edits_.size() * sizeof(json::Edit));
  if (memory > checked_memory_ && !IsImported(call_)) {
    checked_memory_ = memory + memory / 4;
    if (!CheckWorkingMemory(call_, checked_memory_)) return false;
  }
  json::Edit& edit = edits_.emplace_back();
  edit.kind = kind;
  edit.location = target.location;
  edit.text = text;
  if (edits_.size() == 1 && !compacted_ && !original_.root().is_large())
    edit.offset = target.value.start() - original_.stored().data();
  return true;
}

void JsonWriter::Commit(std::string_view event) {
  if (compacted_) SetRoot(Keep(root().ToText()));
  draft_.reset();
  std::span<const json::Edit> edits = edits_;
  if (!edits.empty() && edits.front().replaces_root()) {
    const std::string_view text = edits.front().text;
    edits = edits.subspan(1);
    ChangeModuleValue(call_, key_, storage::ModuleId::kJson, json::kSetEffect, {&text, 1},
                      edits.empty() ? event : storage::kSilentEvent,
                      [text](storage::ModuleValue& document) { json::SetDocument(document, text); });
  }
  if (edits.empty()) return;
  absl::InlinedVector<std::string_view, 2> words;
  if (call_.shard->context().RecordsEffects()) {
    for (const json::Edit& edit : edits) {
      words.push_back(Keep(json::EncodeEdit(edit)));
      words.push_back(edit.text.empty() ? "" : edit.text);
    }
  }
  ChangeModuleValue(call_, key_, storage::ModuleId::kJson, json::kEditEffect, words, event,
                    [edits](storage::ModuleValue& document) {
                      for (const json::Edit& edit : edits) json::EditDocument(document, edit);
                    });
}

void JsonWriter::DeleteKey(std::string_view event) { call_.shard->Delete(call_.caller.db, key_, event, /*lazy=*/true); }

}  // namespace skein::node
