#include "node/forward/index_drop.h"

#include <memory>
#include <string_view>

#include "node/acl/digest.h"
#include "node/catalog/catalog_service.h"
#include "node/catalog/edits.h"
#include "node/catalog/standby_state.h"

namespace skein::node {

std::future<absl::Status> DropFlushedIndexes(const ForwardContext& context, const ClientSession& s,
                                             const CommandSpec& flush) {
  CatalogService* const catalog = context.node->catalog();
  const IndexCatalogPtr indexes = catalog != nullptr ? catalog->applier().indexes() : nullptr;
  const bool covers_indexes = s.st.db == 0 || std::string_view(flush.name) == "flushall";
  if (!covers_indexes || indexes == nullptr || indexes->definitions().empty()) return {};
  const auto result = std::make_shared<std::promise<absl::Status>>();
  std::future<absl::Status> future = result->get_future();
  const auto edit = [indexes](const CatalogEntries& entries, bool) { return indexes->DropFrom(entries); };
  catalog->Submit({.client_id = s.st.id,
                   .fingerprint = Digest64(flush.name),
                   .edit = AuthorizedEdit(EditInGeneration(0, edit), &context.loop->loops().acl(), s.st),
                   .done = [result](const absl::Status& status) { result->set_value(status); }});
  return future;
}

}  // namespace skein::node
