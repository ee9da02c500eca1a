// The keys or channels that a command has named, and the user that has sent it. The command logs and MONITOR keep a
// footprint with each command, so that the current rules of each reader can decide what that reader is shown.
#ifndef SKEIN_NODE_ACL_COMMAND_FOOTPRINT_H_
#define SKEIN_NODE_ACL_COMMAND_FOOTPRINT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/acl/user.h"
#include "node/api/command.h"

namespace skein::node {

// A view of the bytes that Encode has returned. They are valid only within the process.
class CommandFootprint {
 public:
  // What the command's arguments are about.
  enum class Kind : uint8_t {
    kKeys,      // the named keys, and nothing else
    kAnything,  // the named keys, if any, and perhaps other data, as in a script or in KEYS
    kChannels,
    kPatterns,  // of channels
  };

  // `user` is null if it is unknown. Only names among the first `shown` arguments are kept.
  static std::string Encode(const CommandSpec& spec, Args argv, uint32_t db, const User* user, size_t shown = SIZE_MAX);
  explicit CommandFootprint(std::string_view encoded);

  Kind kind() const { return header_.kind; }
  uint32_t db() const { return header_.db; }
  // User::id, or else a value that no user has.
  uint64_t user_id() const { return header_.user_id; }
  // Whether every name satisfies the predicate. It is false if a name could not be kept.
  bool AllNames(absl::FunctionRef<bool(std::string_view)> predicate) const;

 private:
  struct Header {
    uint64_t user_id;
    uint32_t db;
    Kind kind;
    bool complete;
    uint16_t unused;  // leaves no padding uninitialized
  };

  Header header_{};
  std::string_view names_;  // each follows its length, which has two bytes
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_COMMAND_FOOTPRINT_H_
