// Commands that change the whole cluster with cluster-shared-state.
#ifndef SKEIN_NODE_COMMANDS_SERVER_SHARED_CHANGE_H_
#define SKEIN_NODE_COMMANDS_SERVER_SHARED_CHANGE_H_

#include <functional>
#include <string_view>

#include "node/api/call.h"
#include "node/catalog/edits.h"
#include "node/commands/server/change_note.h"

namespace skein::node {

bool SharesState(const Call& call);
bool SharesUser(const Call& call, std::string_view name);
// Replies with an error and returns false while the node has lost its users, so that no file is overwritten without
// them.
bool MaySaveUsers(Call& call);

// An error of an edit that reaches the client without the prefix ERR.
absl::Status VerbatimRefusal(std::string_view reply);

// Replies once the cluster has made the change: by `write`, on the client's loop, or with the error.
void ChangeSharedState(Call& call, CatalogEdit edit, std::function<void(ReplyWriter&)> write = &ReplyWriter::Ok,
                       ChangeNote note = nullptr);
// The same without a reply. `done` runs once, on any thread. An error's message is the whole reply.
void SubmitSharedChange(const Call& call, CatalogEdit edit, std::function<void(const absl::Status&)> done);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_SHARED_CHANGE_H_
