// HIGHLIGHT and SUMMARIZE. They need only the query and the text, so the node that replies can apply them.
#ifndef SKEIN_STORAGE_SEARCH_REPLY_EXCERPT_H_
#define SKEIN_STORAGE_SEARCH_REPLY_EXCERPT_H_

#include <string>
#include <string_view>

#include "storage/search/query/query_budget.h"
#include "storage/search/query/search_request.h"

namespace skein::storage::search::reply {

// Whether either option of the request applies to the field.
bool IsExcerpted(const Definition& definition, const SearchRequest& request, FieldId field);

// Returns the value of a TEXT field as the request wants it. `language` is that of the document. The result is charged
// to `memory`, which belongs to `budget`.
std::string ExcerptOf(std::string_view text, Language language, const Definition& definition,
                      const SearchRequest& request, FieldId field, QueryBudget& budget, QueryMemory& memory);

}  // namespace skein::storage::search::reply

#endif  // SKEIN_STORAGE_SEARCH_REPLY_EXCERPT_H_
