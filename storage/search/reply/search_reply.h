// The reply of FT.SEARCH.
#ifndef SKEIN_STORAGE_SEARCH_REPLY_SEARCH_REPLY_H_
#define SKEIN_STORAGE_SEARCH_REPLY_SEARCH_REPLY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/search/aggregate/content.h"
#include "storage/search/query/search.h"
#include "storage/search/reply/sink.h"

namespace skein::storage::search::reply {

class SearchReply {
 public:
  // Resolves RETURN. It can fail, so the caller does this before it runs the query.
  static absl::StatusOr<SearchReply> For(const Definition& definition, const SearchRequest& request);

  // What the caller must read from the key of each hit. If it is empty, the reply needs no access to the tables.
  const aggregate::ContentRequest& content() const { return content_; }

  // Whether HIGHLIGHT or SUMMARIZE applies. The caller must then pass the content of each hit to Excerpt, which may
  // take long.
  bool has_excerpts() const { return !excerpted_.empty(); }
  void Excerpt(const Definition& definition, const SearchRequest& request, aggregate::Content& content,
               QueryBudget& budget, QueryMemory& memory) const;

  // `contents` has one element for each hit, unless content() is empty.
  void Write(const SearchResult& result, std::span<const aggregate::Content> contents, Sink& out) const;

 private:
  struct Attribute {
    // Redis returns a sortable number in a normal form, such as 1.5 for 1.50.
    enum class Kind : uint8_t { kDistance, kStored, kSortableNumber };

    std::string name;
    Kind kind;
    size_t position;  // in SearchHit::distances or Content::values
  };

  absl::Status Add(const Definition& definition, const Query& query, const std::string& source,
                   const std::string& name);
  void WriteSortKey(const HitSortKey& key, Sink& out) const;
  void WriteContent(const SearchHit& hit, const aggregate::Content& content, Sink& out) const;

  bool with_scores_ = false, with_sort_keys_ = false, with_content_ = false;
  char number_mark_ = '#';  // precedes a numeric sort key
  std::vector<Attribute> attributes_;
  aggregate::ContentRequest content_;
  std::map<std::string, FieldId, std::less<>> excerpted_;  // by identifier
  std::optional<size_t> language_position_;                // of LANGUAGE_FIELD in Content::values
};

}  // namespace skein::storage::search::reply

#endif  // SKEIN_STORAGE_SEARCH_REPLY_SEARCH_REPLY_H_
