// What FT.INFO and the metrics report about an index. Counts include the documents of all slots, and expired ones
// that have not been deleted yet. IndexReader::all gives the exact `num_docs`.
#ifndef SKEIN_STORAGE_SEARCH_INDEX_STATISTICS_H_
#define SKEIN_STORAGE_SEARCH_INDEX_STATISTICS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace skein::storage::search {

struct IndexingFailures {
  uint64_t count = 0;
  std::string last_error, last_key;  // both are empty while `count` is 0
};

struct FieldStatistics {
  IndexingFailures failures;
  size_t memory = 0;                                 // Text fields share one dictionary, which is not included.
  size_t unlinked_vectors = 0, deleted_vectors = 0;  // These wait for Index::Maintain.
};

struct IndexStatistics {
  uint64_t documents = 0;
  uint64_t max_doc_id = 0;  // IDs are reused, so this is the largest number of documents so far.
  uint64_t terms = 0;       // distinct words and stems
  uint64_t records = 0;     // entries in the text, tag, numeric and geo indexes
  uint64_t words = 0;       // occurrences of words

  // The next seven sizes add up to `total_bytes`.
  size_t document_bytes = 0;  // the definition, keys, stored values, word positions, slots and expiration times
  size_t key_table_bytes = 0;
  size_t text_bytes = 0, tag_bytes = 0, numeric_bytes = 0, geo_bytes = 0, vector_bytes = 0;
  size_t total_bytes = 0;
  size_t reclaimable_bytes = 0;  // Index::Maintain will free this part, so eviction should not count it.

  IndexingFailures failures;
  std::vector<FieldStatistics> fields;
};

}  // namespace skein::storage::search

#endif  // SKEIN_STORAGE_SEARCH_INDEX_STATISTICS_H_
