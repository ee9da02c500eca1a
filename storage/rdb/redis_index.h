// A search index as Redis describes it, and its translation into a definition of Skein. The tools need this too, so it
// does not use storage/search.
#ifndef SKEIN_STORAGE_RDB_REDIS_INDEX_H_
#define SKEIN_STORAGE_RDB_REDIS_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "storage/rdb/index_definitions.h"

namespace skein::storage {

// Types, algorithms and the like are the words of FT.CREATE.
struct RedisIndex {
  struct Vector {
    std::string algorithm, type, metric;
    uint64_t dimension = 0, m = 16, ef_construction = 200, ef_runtime = 100;
    double epsilon = 0.01;
  };
  struct Field {
    std::string identifier, name, type;
    std::set<std::string_view> flags;  // from kRedisFieldFlags
    double weight = 1;
    std::string separator;  // empty if tags are not split
    Vector vector;
  };

  std::string name, key_type, language = "english";
  double score = 1;
  std::vector<std::string> prefixes, aliases;
  std::optional<std::vector<std::string>> stop_words;
  std::vector<Field> fields;
  std::set<std::string> unsupported;  // the features that the index uses and Skein lacks
};

// The options of a field that take no argument, in the order of search::CanonicalArguments.
inline constexpr std::string_view kRedisFieldFlags[] = {
    "NOSTEM", "CASESENSITIVE", "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING", "SORTABLE", "UNF", "NOINDEX"};

// The indexes of one server or file.
struct RedisIndexes {
  // Adds the index to `usable` or to `left_out`. The arguments of its definition match search::CanonicalArguments,
  // except that stop words keep the case folding of Redis.
  void Add(RedisIndex index);

  IndexDefinitions usable;
  std::map<std::string, std::string> left_out;  // the reason, by the name of the index
};

enum class RedisIndexCommand : uint8_t { kNone, kCreate, kAlter, kDrop, kSetAlias, kDeleteAlias, kAddSynonyms };

// Classifies a command of Redis's AOF or replication stream, such as "_FT._CREATEIFNX", by its name.
RedisIndexCommand ClassifyRedisIndexCommand(std::string_view name);

// Redis adds this argument to the command that drops an index, because it logs any deletions of documents separately.
inline constexpr std::string_view kRedisKeepsDocuments = "_FORCEKEEPDOCS";

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_RDB_REDIS_INDEX_H_
