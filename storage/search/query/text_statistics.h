// What BM25 needs to know about all documents. The statistics of disjoint sets of documents add up exactly.
#ifndef SKEIN_STORAGE_SEARCH_QUERY_TEXT_STATISTICS_H_
#define SKEIN_STORAGE_SEARCH_QUERY_TEXT_STATISTICS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein::storage::search {

struct TextStatistics {
  // For each term of one query, the number of documents that contain it. Terms without a document are left out.
  using Counts = std::map<std::string, uint64_t, std::less<>>;

  void Add(const TextStatistics& other);
  std::string Encode() const;
  static absl::StatusOr<TextStatistics> Decode(std::string_view bytes);

  bool operator==(const TextStatistics&) const = default;

  uint64_t documents = 0;
  uint64_t total_length = 0;  // in kLengthUnit
  Counts words, stems;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_QUERY_TEXT_STATISTICS_H_
