#include "storage/rdb/index_definitions.h"

#include <charconv>
#include <utility>

namespace skein::storage {
namespace {

std::optional<size_t> ParseSizeUpTo(std::string_view text, size_t most) {
  size_t size = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), size);
  if (error != std::errc() || end != text.data() + text.size() || size > most) return std::nullopt;
  return size;
}

}  // namespace

void PutIndexDefinition(IndexDefinition definition, IndexDefinitions* definitions) {
  const auto shared = std::make_shared<const IndexDefinition>(std::move(definition));
  (*definitions)[shared->name()] = shared;
}

std::vector<std::string> IndexDefinitionWords(const IndexDefinition& definition) {
  std::vector<std::string> words{std::to_string(definition.arguments.size())};
  words.insert(words.end(), definition.arguments.begin(), definition.arguments.end());
  words.insert(words.end(), definition.aliases.begin(), definition.aliases.end());
  return words;
}

std::optional<IndexDefinition> ParseIndexDefinition(std::span<const std::string_view> words) {
  const size_t count = words.empty() ? 0 : ParseSizeUpTo(words[0], words.size() - 1).value_or(0);
  if (count == 0) return std::nullopt;
  IndexDefinition definition;
  for (const std::string_view word : words.subspan(1, count)) definition.arguments.emplace_back(word);
  for (const std::string_view word : words.subspan(1 + count)) definition.aliases.emplace_back(word);
  return definition;
}

std::string EncodeIndexDefinition(const IndexDefinition& definition) {
  std::string bytes;
  for (const std::string& word : IndexDefinitionWords(definition)) {
    bytes.append(std::to_string(word.size())).append(":").append(word);
  }
  return bytes;
}

std::optional<IndexDefinition> DecodeIndexDefinition(std::string_view bytes) {
  std::vector<std::string_view> words;
  while (!bytes.empty()) {
    const size_t colon = bytes.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const std::optional<size_t> size = ParseSizeUpTo(bytes.substr(0, colon), bytes.size() - colon - 1);
    if (!size) return std::nullopt;
    words.push_back(bytes.substr(colon + 1, *size));
    bytes.remove_prefix(colon + 1 + *size);
  }
  return ParseIndexDefinition(words);
}

}  // namespace skein::storage
