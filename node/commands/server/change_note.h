// Puts a client's change of settings or users on the cluster timeline.
#ifndef SKEIN_NODE_COMMANDS_SERVER_CHANGE_NOTE_H_
#define SKEIN_NODE_COMMANDS_SERVER_CHANGE_NOTE_H_

#include <functional>
#include <string>
#include <string_view>

#include "node/api/call.h"

namespace skein::node {

// Call it, on any thread, once the change has been made. It does nothing outside a cluster.
using ChangeNote = std::function<void()>;
enum class ChangeScope : bool { kNode, kCluster };

// `words` are directives and their values. Only numbers and keywords are recorded, as other values may be secret.
ChangeNote NoteSettings(const Call& call, ChangeScope scope, Args words);
ChangeNote NoteUnsharedSettings(const Call& call, Args names);
ChangeNote NoteStandbyRole(const Call& call, std::string_view role);

// Call these two before making the change, because they read the current users. ACL rules are not recorded.
ChangeNote NoteSetUser(const Call& call, ChangeScope scope, std::string_view name);
ChangeNote NoteDeletedUsers(const Call& call, ChangeScope scope, Args names);
// `action` describes the change, for example "loaded the ACL file".
ChangeNote NoteUsers(const Call& call, ChangeScope scope, std::string action);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_CHANGE_NOTE_H_
