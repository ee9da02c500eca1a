// Reads the input as CBOR, as JSON text, and as the lines of a logged edit. Every resulting document must be canonical.
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "glog/logging.h"
#include "storage/modules/json/cbor.h"
#include "storage/modules/json/document.h"
#include "storage/modules/json/effects.h"
#include "storage/modules/json/parse.h"

namespace skein::storage::json {
namespace {

void CheckCanonical(const Value& value) {
  const std::string text = value.ToText();
  std::string buffer;
  CHECK(Parse(text, &buffer, kStoredText).text == text);
  if (value.type() == Type::kString) CHECK_EQ(value.string(&buffer).size(), value.size());
  if (!value.is_container()) return;
  uint32_t position = 0, found = 0;
  value.ForEach([&](std::string_view name, const Value&) {
    if (value.type() == Type::kObject) CHECK(value.Find(name, &found) && found == position);
    CheckCanonical(*value.At(position++));
    return true;
  });
  CHECK_EQ(position, value.size());
}

void FuzzDocument(std::string_view input) {
  std::string decoded, buffer;
  if (!CborToJson(input, &decoded).empty()) decoded.clear();
  for (const std::string_view text : {input, std::string_view(decoded)}) {
    for (const ParseOptions& options :
         {ParseOptions(), kStoredText, ParseOptions{.max_depth = 3, .float_arrays = kFloat16}}) {
      if (const Parsed parsed = Parse(text, &buffer, options); parsed.error.empty()) CheckCanonical(Value(parsed.text));
    }
  }
  std::vector<std::string_view> words;
  for (size_t end; (end = input.find('\n')) != std::string_view::npos; input.remove_prefix(end + 1))
    words.push_back(input.substr(0, end));
  const ModuleEffect& edit = Effects()[kEditEffect];
  if (words.empty() || edit.check(words) != nullptr) return;
  Draft document;
  SetDocument(document, R"({"a":[1,{"b":2},")" + std::string(kBlockBytes, 'x') + R"("],"c":"d"})");
  EffectToCommands(kEditEffect, words, document.view(), false, [](std::string_view, ModuleWords) {});
  edit.apply(document, words);
  CheckCanonical(document.root());
}

}  // namespace
}  // namespace skein::storage::json

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::storage::json::FuzzDocument({reinterpret_cast<const char*>(data), size});
  return 0;
}
