#include "node/commands/search/search_call.h"

#include "node/acl/access_control.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/refusals.h"
#include "node/api/session.h"
#include "node/api/unsupported_commands.h"
#include "node/commands/search/running_job.h"
#include "storage/base/address_space.h"

namespace skein::node {

void SearchCall::Run(Call& call, absl::Status (*command)(SearchCall&)) {
  if (Sharded(*call.config)) return call.reply->Error(kSearchNeedsOneShard);
  if (call.caller.db != 0) return call.reply->Error("ERR Search indexes exist only in database 0: use SELECT 0");
  Session* const client = call.session != nullptr ? call.session : call.loop->FindSession(call.caller.client_id);
  if (client == nullptr) return call.reply->Error("ERR The client of this script has been closed");
  SearchService& service = *call.node->search();
  SearchCall context{call, service, *client, service.indexes()};
  if (ContinueJob(context)) return;
  service.CatchUp(*call.config);
  if (const absl::Status status = command(context); !status.ok()) call.reply->Error(TextOf(status));
}

absl::StatusOr<FoundIndex> SearchCall::Find(std::string_view name, KeyAccess access) const {
  const absl::StatusOr<search::RegisteredIndex> index = indexes->registry().Find(name);
  if (!index.ok()) return index.status();
  if (absl::Status allowed = CheckKeyAccess(*index->definition, access); !allowed.ok()) return allowed;
  return FoundIndex{*index, indexes->live().at(index->id)};
}

absl::Status SearchCall::CheckKeyAccess(const search::Definition& definition, KeyAccess access) const {
  const bool writes = access == KeyAccess::kReadAndWrite;
  const AclContext context = call.caller.scripted ? AclContext::kScript
                             : call.caller.queued ? AclContext::kExec
                                                  : AclContext::kTopLevel;
  if (call.node->acl()->AuthorizePrefixes(*call.spec, call.argv, definition.prefixes, writes, context, &client))
    return absl::OkStatus();
  return absl::PermissionDeniedError(std::string("NOPERM No permissions to ") + (writes ? "read and write" : "read") +
                                     " all keys with the prefixes of this index");
}

absl::Status SearchCall::RequireWorkers() const {
  const absl::Status started = service.workers().threads() != 0 ? absl::OkStatus() : service.workers().Start();
  return started.ok() ? started : absl::UnavailableError("ERR " + std::string(started.message()));
}

void SearchCall::CountQuery(const FoundIndex& index, int dialect) const {
  if (restarted) return;
  service.CountQuery();
  index.live->CountQuery(dialect);
}

const std::string& SearchCall::user_name() const { return client.state().account->name(); }

SearchJob::Options SearchCall::JobOptions() const {
  // The allocations of a query cannot fail, so all that may run at once must fit, with buffers that double.
  const size_t copies = size_t{4} * service.workers().parallel_queries();
  size_t memory = call.config->search_query_memory;
  while (memory > storage::kLargeAllocation && storage::IsAddressSpaceLimited() &&
         !storage::CanMap(copies * memory + storage::kAddressSpaceMargin))
    memory /= 2;
  const int resp = call.reply->resp();
  return {call.loop->now_unix_ms(), memory, resp,
          search::reply::FormFor(resp, call.caller.scripted ? "" : client.state().lib_name)};
}

}  // namespace skein::node
