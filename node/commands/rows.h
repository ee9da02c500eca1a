// Builds rows of the command table, with one function for each place where a command can run. The other fields of
// CommandSpec keep their defaults.
#ifndef SKEIN_NODE_COMMANDS_ROWS_H_
#define SKEIN_NODE_COMMANDS_ROWS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "node/api/command.h"

namespace skein::node {

// On the shard of its keys.
constexpr CommandSpec OnKeys(const char* name, int arity, uint32_t flags, uint32_t acl, void (*run)(Call&),
                             std::span<const KeySpec> keys) {
  return {name, arity, flags, acl, Scope::kShard, run, keys};
}

// On the client's session, without a shard. `keys` only tell clients which node to use (SPUBLISH).
constexpr CommandSpec OnSession(const char* name, int arity, uint32_t flags, uint32_t acl, void (*run)(Call&),
                                std::span<const KeySpec> keys = {}) {
  return {name, arity, flags, acl, Scope::kSession, run, keys};
}

// On the shard of the slot that `route` finds in the arguments.
constexpr CommandSpec OnSlot(const char* name, int arity, uint32_t flags, uint32_t acl, void (*run)(Call&),
                             std::optional<uint16_t> (*route)(Args)) {
  return {.name = name, .arity = arity, .flags = flags, .acl = acl, .scope = Scope::kShard, .run = run, .route = route};
}

// On every shard; `merge` combines the replies. `route` finds the slot, if any, to which the arguments restrict it.
constexpr CommandSpec OnAllShards(const char* name, int arity, uint32_t flags, uint32_t acl, void (*run)(Call&),
                                  void (*merge)(Call&, std::span<const std::string_view>),
                                  std::optional<uint16_t> (*route)(Args) = nullptr) {
  return {name, arity, flags, acl, Scope::kAllShards, run, {}, {}, merge, route};
}

// Marks the arguments that must never be shown.
constexpr CommandSpec WithSecrets(Secrets secrets, CommandSpec row) {
  row.secrets = secrets;
  return row;
}

// Does nothing but hold subcommands.
constexpr CommandSpec Container(const char* name, std::span<const CommandSpec> subcommands) {
  return {.name = name,
          .arity = -2,
          .flags = 0,
          .acl = 0,
          .scope = Scope::kSession,
          .run = nullptr,
          .subcommands = subcommands};
}

// Marks the rows as subcommands of the container.
template <size_t N>
constexpr std::array<CommandSpec, N> SubcommandsOf(const char* container, const CommandSpec (&rows)[N]) {
  std::array<CommandSpec, N> subcommands{};
  for (size_t i = 0; i < N; ++i) {
    subcommands[i] = rows[i];
    subcommands[i].parent = container;
  }
  return subcommands;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_ROWS_H_
