// Reads and writes the definitions of search indexes, for `restore` and `import`.
#ifndef SKEIN_OPS_ADMIN_DATA_SEARCH_INDEXES_H_
#define SKEIN_OPS_ADMIN_DATA_SEARCH_INDEXES_H_

#include <string>
#include <vector>

#include "ops/admin/data/primaries.h"
#include "storage/rdb/index_definitions.h"

namespace skein::admin {

// What happens to the target's indexes whose names are not among the wanted ones.
enum class OtherIndexes : uint8_t { kKeep, kDrop };

// Neither function finds an index on a server other than Skein. The user needs no search permission as long as there is
// no index.
absl::StatusOr<bool> HasSearchIndexes(Primaries& servers);
absl::StatusOr<storage::IndexDefinitions> ReadSearchIndexes(Primaries& servers);

// FailedPrecondition if the target cannot have indexes.
absl::Status CheckSupportsSearch(Primaries& target);

// The commands that give a server with the `present` indexes the `wanted` ones. They delete no key, and do not rebuild
// an index whose arguments are unchanged.
std::vector<std::vector<std::string>> PlanIndexCommands(const storage::IndexDefinitions& present,
                                                        const storage::IndexDefinitions& wanted, OtherIndexes others);
// Runs the commands from PlanIndexCommands on the target. The call is idempotent.
absl::Status WriteSearchIndexes(Primaries& target, const storage::IndexDefinitions& wanted, OtherIndexes others);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_SEARCH_INDEXES_H_
