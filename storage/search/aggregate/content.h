// Copies parts of a stored key, for LOAD and for the content in replies of FT.SEARCH.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_CONTENT_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_CONTENT_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/base/types.h"
#include "storage/search/aggregate/value.h"
#include "storage/search/query/query_budget.h"
#include "storage/search/schema/definition.h"

namespace skein::storage {
class Entry;
}

namespace skein::storage::search::aggregate {

struct ContentField {
  // The numbers are part of the protocol between nodes.
  enum class Form : uint8_t {
    kText = 0,       // the first match of a path; a number keeps its text
    kValues = 1,     // all matches; a JSON number, or a hash value that spells a number, is converted
    kElements = 2,   // like kValues, but an array stands for its elements and null is skipped, as in the index
    kJsonArray = 3,  // the text of a JSON array of all matches
  };

  // `source` is the name of a field in the schema, or else a hash field or a JSON path. Fails for an invalid path.
  static absl::StatusOr<ContentField> Resolve(const Definition& definition, std::string_view source);

  std::string identifier;
  std::shared_ptr<const json::Path> path;  // If it is null, a JSON document has no such field.
  Form form = Form::kText;
};

struct ContentRequest {
  bool empty() const { return fields.empty() && !whole; }
  // Selects the form of dialect 3, in which each value from a JSON document is an array.
  void UseJsonArrays();
  std::string Encode() const;
  // Another node requests only values that it shows.
  static absl::StatusOr<ContentRequest> Decode(std::string_view bytes, KeyType key_type);

  KeyType key_type = KeyType::kHash;
  std::vector<ContentField> fields;
  bool whole = false, whole_in_array = false;
  // No step computes with the values, so an integer that a double would round is kept as text.
  bool only_shown = false;
};

struct Content {
  size_t memory() const;
  void Encode(PartEncoder& out) const;
  static Content Decode(PartDecoder& in, const ContentRequest& request);

  std::vector<Value> values;  // one for each requested field
  // If the whole document was requested: the fields of a hash, or `$` with the text of a JSON document.
  std::vector<std::pair<std::string, std::string>> whole;
};

// The caller holds the lock of the entry's storage shard. The copy leaves out expired hash fields.
// It is charged to `memory`, which belongs to `budget`, before it is made.
// Returns nothing if the entry has another type, or if the budget has failed.
std::optional<Content> ReadContent(const ContentRequest& request, const Entry& entry, UnixMillis now,
                                   QueryBudget& budget, QueryMemory& memory);

// Like ReadContent, for a JSON document.
Content ReadJsonContent(const ContentRequest& request, std::string_view stored, QueryBudget& budget,
                        QueryMemory& memory);

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_CONTENT_H_
