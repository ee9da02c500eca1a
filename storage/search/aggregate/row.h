// The rows that flow through an aggregation pipeline.
#ifndef SKEIN_STORAGE_SEARCH_AGGREGATE_ROW_H_
#define SKEIN_STORAGE_SEARCH_AGGREGATE_ROW_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "storage/search/aggregate/value.h"

namespace skein::storage::search::aggregate {

struct DocumentRef {
  std::string key;
  uint16_t slot = 0;
};

struct Row {
  size_t memory() const;
  void Encode(PartEncoder& out) const;
  static Row Decode(PartDecoder& in, size_t columns);

  // Rows are ordered by these bytes, which are unique. README.md explains how steps build them.
  std::string rank;
  std::vector<Value> values;
  DocumentRef document;  // set only if the request loads content for this row
};

}  // namespace skein::storage::search::aggregate

#endif  // SKEIN_STORAGE_SEARCH_AGGREGATE_ROW_H_
