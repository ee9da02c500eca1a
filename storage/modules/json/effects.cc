#include "storage/modules/json/effects.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "glog/logging.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/parse.h"

namespace skein::storage::json {
namespace {

// Empty if it is invalid.
std::string_view ParseLogged(std::string_view text, std::string* buffer) {
  const Parsed parsed = Parse(text, buffer, kStoredText);
  CHECK(parsed.error != kNoParseMemory) << kNoParseMemory;  // skipping the effect would lose data
  return parsed.text;
}

// Reads the first two words. False if the edit does not fit the document.
bool ReadEdit(ModuleWords words, std::string_view stored, Edit* edit, std::string* buffer) {
  if (stored.empty() || !DecodeEdit(words[0], edit)) return false;
  if (edit->kind != Edit::Kind::kErase) {
    edit->text = ParseLogged(words[1], buffer);
    if (edit->text.empty()) return false;
  }
  return CanApply(RootOf(stored), *edit);
}

void ApplyJsonSet(ModuleValue& document, ModuleWords words) {
  std::string buffer;
  if (const std::string_view text = ParseLogged(words[0], &buffer); !text.empty()) SetDocument(document, text);
}

const char* CheckJsonEdit(ModuleWords words) {
  if (words.size() % 2 != 0) return "a JSON edit has no text";
  for (Edit edit; !words.empty(); words = words.subspan(2)) {
    if (!DecodeEdit(words[0], &edit)) return "a JSON edit is malformed";
  }
  return nullptr;
}

void ApplyJsonEdit(ModuleValue& document, ModuleWords words) {
  std::string buffer;
  for (Edit edit; !words.empty() && ReadEdit(words, document.view(), &edit, &buffer); words = words.subspan(2)) {
    EditDocument(document, edit);
  }
}

constexpr ModuleEffect kJsonEffects[] = {
    {"JSONSET", "json.set", 1, 1, nullptr, ApplyJsonSet},
    {"JSONEDIT", "json.set", 2, ModuleEffect::kAny, CheckJsonEdit, ApplyJsonEdit},
};

// A larger value is created empty and then filled.
constexpr size_t kRebuildBytes = size_t{32} << 10;

std::string InitialText(const Value& value) {
  if (value.text_size() <= kRebuildBytes) return value.ToText();
  return value.type() == Type::kArray ? "[]" : value.type() == Type::kObject ? "{}" : "\"\"";
}

void FillByEffects(const Value& value, const Location& location, ModuleType::EffectSink emit) {
  const std::string ends = InitialText(value);
  Edit edit{value.is_container() ? Edit::Kind::kInsert : Edit::Kind::kAppend, location};
  std::string pending;
  uint32_t count = 0;
  const auto flush = [&] {
    if (pending.empty()) return;
    const std::string word = EncodeEdit(edit), text = ends.front() + std::exchange(pending, {}) + ends.back();
    const std::string_view words[] = {word, text};
    emit(kEditEffect, words);
    edit.position = count;
  };
  if (!value.is_container()) {
    value.Write([&](std::string_view part) {
      if (part != "\"") pending.append(part);
      if (pending.size() > kRebuildBytes) flush();
    });
    return flush();
  }
  value.ForEach([&](std::string_view name, const Value& item) {
    if (!pending.empty()) pending.push_back(',');
    if (value.type() == Type::kObject) pending.append("\"").append(name).append("\":");
    pending.append(InitialText(item));
    ++count;
    const bool unfilled = item.text_size() > kRebuildBytes;
    if (unfilled || pending.size() > kRebuildBytes) flush();
    if (unfilled) {
      Location below = location;
      below.push_back(count - 1);
      FillByEffects(item, below, emit);
    }
    return true;
  });
  flush();
}

// Whether the replica's module is known to read this escaped name, in quotes, as one member. valkey-json turns the path
// of a new member into a JSON pointer, in which '/' and '~' have a meaning.
bool IsPortableName(std::string_view name, bool valkey) {
  const std::string_view punctuation = valkey ? " _-.:@$#+=" : " _-.:@$#+=/~";
  return !name.empty() && std::ranges::all_of(name, [punctuation](unsigned char c) {
    return c >= 0x80 || absl::ascii_isalnum(c) || punctuation.find(c) != std::string_view::npos;
  });
}

bool HasNulCharacter(const Value& string) {
  bool found = false;
  string.Write([&found](std::string_view part) { found = found || part.find("\\u0000") != std::string_view::npos; });
  return found;
}

// Expresses edits as commands that are known to give the same document in the replica's module.
class EditTranslator {
 public:
  // Each command repeats its path, so many of them can be far larger than the document.
  EditTranslator(size_t document_bytes, bool valkey)
      : valkey_(valkey), max_path_bytes_(document_bytes + (size_t{64} << 10)) {}

  // False if the replica should get the whole document instead.
  bool usable() const { return portable_ && path_bytes_ <= max_path_bytes_; }

  void Add(Value target, const Edit& edit) {
    std::string path = "$";
    for (const uint32_t position : edit.location) {
      path += StepTo(target, position);
      target = *target.At(position);
    }
    path_bytes_ += path.size();
    // The JSON.STRAPPEND of valkey-json cuts both strings at a NUL.
    if (valkey_ && edit.kind == Edit::Kind::kAppend && (HasNulCharacter(Value(edit.text)) || HasNulCharacter(target)))
      portable_ = false;
    if (edit.kind == Edit::Kind::kErase) return AddErase(target, path, edit.position, edit.position + edit.count);
    if (edit.kind != Edit::Kind::kInsert) {
      return commands_.push_back(
          {edit.kind == Edit::Kind::kSet ? "JSON.SET" : "JSON.STRAPPEND", path, std::string(edit.text)});
    }
    const bool array = target.type() == Type::kArray;
    if (array && edit.position == target.size()) {
      commands_.push_back({"JSON.ARRAPPEND", path});
    } else if (array) {
      commands_.push_back({"JSON.ARRINSERT", path, std::to_string(edit.position)});
    }
    Value(edit.text).ForEach([&](std::string_view name, const Value& item) {
      if (!array) AddForItem("JSON.SET", path + StepTo(name));
      commands_.back().emplace_back(item.text());
      return usable();
    });
  }

  void Emit(ModuleType::CommandSink emit) const {
    for (const auto& words : commands_)
      emit(words.front(), std::vector<std::string_view>(words.begin() + 1, words.end()));
  }

 private:
  void AddForItem(const char* command, const std::string& path) {
    constexpr size_t kCommandOverhead = 32;
    path_bytes_ += path.size() + kCommandOverhead;
    commands_.push_back({command, path});
  }

  std::string StepTo(std::string_view name) {
    // Keeps the deepest path below the 128 KiB that valkey-json accepts.
    constexpr size_t kMaxNameBytes = 1000;
    if (name.size() > kMaxNameBytes || !IsPortableName(name, valkey_)) portable_ = false;
    return std::string("[\"").append(name).append("\"]");
  }
  std::string StepTo(const Value& container, uint32_t position) {
    if (container.type() == Type::kArray) return std::string("[").append(std::to_string(position)).append("]");
    std::string step;
    const auto take_name = [&](std::string_view name, const Value&) {
      step = StepTo(name);
      return false;
    };
    container.ForEach(take_name, position);
    return step;
  }

  void AddErase(const Value& container, const std::string& path, uint32_t first, uint32_t end) {
    const uint32_t size = container.size();
    // In Redis, JSON.DEL of the root's last item would delete the key.
    if (end - first == size) return commands_.push_back({"JSON.CLEAR", path});
    if (container.type() == Type::kArray && end - first > 1 && (first == 0 || end == size)) {
      return commands_.push_back({"JSON.ARRTRIM", path, std::to_string(first == 0 ? end : 0),
                                  std::to_string((first == 0 ? size : first) - 1)});
    }
    while (end > first && usable()) AddForItem("JSON.DEL", path + StepTo(container, --end));
  }

  std::vector<std::vector<std::string>> commands_;
  const bool valkey_;
  const size_t max_path_bytes_;
  size_t path_bytes_ = 0;
  bool portable_ = true;
};

}  // namespace

std::span<const ModuleEffect> Effects() { return kJsonEffects; }

void RebuildByEffects(const Value& root, ModuleType::EffectSink emit) {
  const std::string text = InitialText(root);
  const std::string_view words[] = {text};
  emit(kSetEffect, words);
  if (root.text_size() > kRebuildBytes) FillByEffects(root, {}, emit);
}

bool EffectToCommands(size_t effect, ModuleWords words, std::string_view before, bool valkey,
                      ModuleType::CommandSink emit) {
  if (effect == kSetEffect) {
    if (valkey && !before.empty()) return false;  // its JSON.SET would remove the TTL
    const std::string_view arguments[] = {"$", words[0]};
    emit("JSON.SET", arguments);
    return true;
  }
  EditTranslator translator(RootOf(before).extent(), valkey);
  Draft draft(before);
  std::string buffer;
  for (Edit edit; !words.empty(); words = words.subspan(2)) {
    if (!ReadEdit(words, draft.view(), &edit, &buffer) || edit.replaces_root()) return false;
    translator.Add(draft.root(), edit);
    if (!translator.usable()) return false;
    if (words.size() > 2) EditDocument(draft, edit);
  }
  translator.Emit(emit);
  return true;
}

}  // namespace skein::storage::json
