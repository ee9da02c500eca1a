// The reason for an ACL denial, and its text in error replies and ACL LOG.
#ifndef SKEIN_NODE_ACL_DENIAL_H_
#define SKEIN_NODE_ACL_DENIAL_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "node/api/command.h"

namespace skein::node {

// Where a command is checked.
enum class AclContext : uint8_t {
  kTopLevel,
  kQueued,  // after MULTI, before it is queued
  kExec,    // again, when the transaction runs
  kScript,
};

struct Denial {
  // If no selector allows a command, the reason that comes last in this list is reported.
  enum class Reason : uint8_t { kNone, kDatabase, kCommand, kKey, kSortPattern, kChannel, kPassword, kCertificate };

  Reason reason = Reason::kNone;
  uint32_t position = 0;  // of the offending argument; 0 with kKey: the command needs all keys

  explicit operator bool() const { return reason != Reason::kNone; }
  auto operator<=>(const Denial&) const = default;

  // The command, key, channel or database that was denied.
  std::string Object(const CommandSpec& spec, Args argv) const;
  // For ACL DRYRUN. Unlike the error, it names the key or channel.
  std::string Explain(std::string_view user, const CommandSpec& spec, Args argv) const;
  // The error reply.
  std::string Error(std::string_view user, const CommandSpec& spec, Args argv, AclContext context) const;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_DENIAL_H_
