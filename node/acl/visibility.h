// What a user may learn from replies and messages that name keys, channels or the commands of other clients.
#ifndef SKEIN_NODE_ACL_VISIBILITY_H_
#define SKEIN_NODE_ACL_VISIBILITY_H_

#include <cstdint>
#include <string_view>

#include "node/acl/command_footprint.h"
#include "node/acl/user.h"
#include "node/api/call.h"

namespace skein::node {

// How much of a command is shown.
enum class Disclosure : uint8_t {
  kNothing,
  kArguments,  // without the address and the name of its client
  kEverything,
};

// A key is visible if any selector of the user allows reading it, whichever commands that selector allows.
class Visibility {
 public:
  // Shows nothing.
  Visibility() = default;
  // `user` must outlive the object.
  explicit Visibility(const User& user);
  // Of the user that runs the command, also inside a script. It is valid until the command returns.
  static Visibility Of(const Call& call);

  // Whether every key of every database is visible.
  bool all_keys() const { return all_keys_; }
  bool ShowsKey(uint32_t db, std::string_view key) const {
    return all_keys_ || (user_ != nullptr && user_->AllowsReading(db, key));
  }
  // Whether the rules show every possible key that matches the glob pattern. This errs towards false.
  bool ShowsMatches(uint32_t db, std::string_view pattern) const;
  // The channel of a keyspace notification is visible only together with its key.
  bool ShowsChannel(std::string_view channel, bool is_pattern = false) const;
  bool ShowsKeyspaceEvent(std::string_view channel, std::string_view message) const;
  Disclosure OfCommand(CommandFootprint footprint) const;

 private:
  const User* user_ = nullptr;
  bool unrestricted_ = false, all_keys_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_VISIBILITY_H_
