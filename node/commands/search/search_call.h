// The steps that all FT.* commands share. A command holds the locks of all storage shards.
#ifndef SKEIN_NODE_COMMANDS_SEARCH_SEARCH_CALL_H_
#define SKEIN_NODE_COMMANDS_SEARCH_SEARCH_CALL_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/api/call.h"
#include "node/search/search_service.h"

namespace skein::node {

struct FoundIndex : search::RegisteredIndex {
  LiveIndexPtr live;
};

// The message of every error here is the complete reply to the client.
class SearchCall {
 public:
  enum class KeyAccess : uint8_t { kRead, kReadAndWrite };

  // Runs `command`, unless search is unavailable, and writes its error. If the command has started a job in an earlier
  // run, this continues the job instead.
  static void Run(Call& call, absl::Status (*command)(SearchCall&));

  // Finds an index by its name or an alias, and checks the client's permissions for its keys.
  absl::StatusOr<FoundIndex> Find(std::string_view name, KeyAccess access = KeyAccess::kRead) const;
  absl::Status CheckKeyAccess(const search::Definition& definition, KeyAccess access = KeyAccess::kRead) const;
  // Fails unless at least one search thread runs.
  absl::Status RequireWorkers() const;
  void CountQuery(const FoundIndex& index, int dialect) const;
  const std::string& user_name() const;
  SearchJob::Options JobOptions() const;
  // Whether the command has to answer at once, because it is part of a transaction or script.
  bool immediate() const { return call.caller.queued || call.caller.scripted; }

  Call& call;
  SearchService& service;
  Session& client;
  const IndexSetPtr indexes;
  SearchClock::time_point began = SearchClock::now();  // of the command's first run
  bool restarted = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SEARCH_SEARCH_CALL_H_
