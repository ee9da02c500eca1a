// The filters of CLIENT LIST and CLIENT KILL: those of Redis 8.8 and of Valkey 9.1.
#ifndef SKEIN_NODE_COMMANDS_CONNECTION_CLIENT_FILTER_H_
#define SKEIN_NODE_COMMANDS_CONNECTION_CLIENT_FILTER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/call.h"

namespace skein::node {

enum class ClientType : uint8_t { kNormal, kPrimary, kReplica, kPubsub };

// A client or a replication connection, as CLIENT LIST shows it. It has views of their state. Sizes are bytes.
struct ListedClient {
  uint64_t id = 0;
  ClientType type = ClientType::kNormal;
  std::string_view addr, laddr;
  int fd = -1;
  std::string_view name;
  int64_t age = 0, idle = 0;  // seconds
  std::string flags;
  std::string_view capabilities;
  uint32_t db = 0;
  size_t channels = 0, patterns = 0, shard_channels = 0;
  int32_t queued = -1;  // commands since MULTI; -1: there was none
  size_t watched_keys = 0, queued_memory = 0;
  size_t query_used = 0, query_free = 0, output = 0, memory = 0;
  std::string_view command, user;
  int64_t redirect = -1;  // of CLIENT TRACKING; -1: it is off
  int resp = 2;
  std::string_view lib_name, lib_ver;
  uint64_t net_in = 0, net_out = 0, commands = 0;
};

// It owns its values, so any thread may use it after the command has returned.
class ClientFilter {
 public:
  enum class Use : uint8_t { kList, kKill };
  using Condition = std::function<bool(const ListedClient&)>;

  // Reads the options after the subcommand. Writes the error if it returns nothing.
  static std::optional<ClientFilter> Parse(Call& call, Use use);
  static ClientFilter OfAddress(std::string_view addr);

  bool Matches(const ListedClient& client) const;

 private:
  std::vector<Condition> conditions_;  // all must hold
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_CONNECTION_CLIENT_FILTER_H_
