// The FT.* commands. The message of an error is the complete reply to the client.
#ifndef SKEIN_NODE_COMMANDS_SEARCH_SEARCH_H_
#define SKEIN_NODE_COMMANDS_SEARCH_SEARCH_H_

#include "absl/status/status.h"
#include "node/commands/search/search_call.h"

namespace skein::node {

// search_definitions.cc
absl::Status FtCreate(SearchCall& context);
absl::Status FtAlter(SearchCall& context);
absl::Status FtDropIndex(SearchCall& context);
absl::Status FtAliasAdd(SearchCall& context);
absl::Status FtAliasUpdate(SearchCall& context);
absl::Status FtAliasDel(SearchCall& context);
// search_info.cc
absl::Status FtList(SearchCall& context);
absl::Status FtDump(SearchCall& context);
absl::Status FtInfo(SearchCall& context);
absl::Status FtTagVals(SearchCall& context);
// search_query.cc
absl::Status FtSearch(SearchCall& context);
// search_aggregate.cc
absl::Status FtAggregate(SearchCall& context);
absl::Status FtCursor(SearchCall& context);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SEARCH_SEARCH_H_
