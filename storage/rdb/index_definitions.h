// The definitions of search indexes. Logs and files treat their words as opaque; only node/search interprets them.
#ifndef SKEIN_STORAGE_RDB_INDEX_DEFINITIONS_H_
#define SKEIN_STORAGE_RDB_INDEX_DEFINITIONS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace skein::storage {

struct IndexDefinition {
  std::vector<std::string> arguments;  // of FT.CREATE, beginning with the name; never empty
  std::vector<std::string> aliases;

  const std::string& name() const { return arguments.front(); }
  bool operator==(const IndexDefinition&) const = default;
};

// Maps index names to definitions. A definition is immutable, so copies of the map share it, even across threads.
using IndexDefinitions = std::map<std::string, std::shared_ptr<const IndexDefinition>, std::less<>>;

// The record level of the effects on definitions. Commands must not define an index while the log's level is lower.
inline constexpr uint8_t kIndexLevel = 6;

// Adds a definition, or replaces the one of the same name.
void PutIndexDefinition(IndexDefinition definition, IndexDefinitions* definitions);

// The form in the effect IDXSET: the number of arguments, the arguments, and the aliases.
std::vector<std::string> IndexDefinitionWords(const IndexDefinition& definition);
// Returns nothing if the words are malformed.
std::optional<IndexDefinition> ParseIndexDefinition(std::span<const std::string_view> words);

// The form in RDB files: the same words in one string, each preceded by its length and a colon.
std::string EncodeIndexDefinition(const IndexDefinition& definition);
// Returns nothing if the bytes are malformed.
std::optional<IndexDefinition> DecodeIndexDefinition(std::string_view bytes);

namespace rdb {

// The auxiliary field that holds one definition.
inline constexpr std::string_view kIndexField = "skein-index";
// This field precedes the definitions. Version 0.4.0 cannot parse its value, so it refuses a base file and prints the
// value, instead of loading the keys without their indexes.
inline constexpr std::string_view kIndexGuardField = "skein-depends";
inline constexpr std::string_view kIndexGuardValue = "search indexes need Skein 0.5.0";

}  // namespace rdb
}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_INDEX_DEFINITIONS_H_
