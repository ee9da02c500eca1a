// The replies of FT.AGGREGATE and FT.CURSOR READ.
#ifndef SKEIN_STORAGE_SEARCH_REPLY_AGGREGATE_REPLY_H_
#define SKEIN_STORAGE_SEARCH_REPLY_AGGREGATE_REPLY_H_

#include <optional>
#include <span>

#include "storage/search/aggregate/cursor_table.h"
#include "storage/search/reply/sink.h"

namespace skein::storage::search::reply {

// Unless Output::content is empty, `contents` has what ReadContent gave for the document of each row. A row without
// content is left out, because its key has been deleted since the aggregation ran.
void WriteAggregate(const aggregate::Result& result, std::span<const std::optional<aggregate::Content>> contents,
                    Sink& out);
void WriteCursorPage(const aggregate::CursorPage& page, std::span<const std::optional<aggregate::Content>> contents,
                     Sink& out);

}  // namespace skein::storage::search::reply

#endif  // SKEIN_STORAGE_SEARCH_REPLY_AGGREGATE_REPLY_H_
