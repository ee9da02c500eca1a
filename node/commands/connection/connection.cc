// Connection commands: AUTH ECHO HELLO PING QUIT RESET SELECT, and the rows of CLIENT (client.cc).
// Source: the Redis 7.2 documentation of each command; error texts compared with redis-server 7.0.15.
#include "node/commands/connection/connection.h"

#include <strings.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "node/acl/access_control.h"
#include "node/api/database_choice.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/connection/client_tracking.h"
#include "node/commands/families.h"
#include "node/commands/module_list.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/config/config.h"
#include "node/pubsub/trackers.h"
#include "node/replication/replication.h"
#include "node/util/version.h"

namespace skein::node {
namespace {

bool Authenticate(Call& call, std::string_view name, std::string_view password) {
  AccessControl& acl = *call.node->acl();
  const bool member = name == kMemberUser && call.node->catalog()->AcceptsMember(call.loop->topology(), password);
  UserPtr user = member ? acl.member() : acl.Authenticate(name, password, call.argv[0], call.session);
  if (user == nullptr) {
    const CatalogService* const catalog = call.node->catalog();
    const bool locked = name != kMemberUser && catalog != nullptr && catalog->report().locked;
    call.reply->Error(locked ? kAwaitsSharedUsers : "WRONGPASS invalid username-password pair or user is disabled.");
    return false;
  }
  ClientState& client = call.session->state();
  if (client.tracking.on()) call.node->trackers()->SetUser(client.id, user);
  LogIn(std::move(user), PasswordLogin(password), &client);
  return true;
}

void Auth(Call& call) {
  if (call.argv.size() > 3) return call.reply->SyntaxError();
  if (call.argv.size() == 2) {
    if (call.node->acl()->Find(kDefaultUser)->rules().nopass) {
      return call.reply->Error(
          "ERR AUTH <password> called without any password configured for the default user. Are you sure your "
          "configuration is correct?");
    }
    if (Authenticate(call, "default", call.argv[1])) call.reply->Ok();
    return;
  }
  if (Authenticate(call, call.argv[1], call.argv[2])) call.reply->Ok();
}

void Echo(Call& call) { call.reply->Bulk(call.argv[1]); }

// Redis Sentinel replaces a primary, and passes over a replica, that answers PING with MISCONF. A server that is alone
// answers PONG, so that connection pools keep using it for reads.
std::string DiskErrorForSentinel(const Call& call) {
  const Replication* const replication = call.node->replication();
  if (call.config->cluster_enabled || call.caller.scripted || replication == nullptr) return "";
  const DiskStatus disk = call.node->disk_status();
  const std::string& error = disk.log_error.empty() ? disk.save_error : disk.log_error;
  if (error.empty() || replication->following()) return error;
  const ReplicationInfo info = replication->Info();
  const auto online = [](const auto& replica) { return replica.state == "online"; };
  return std::ranges::any_of(info.replicas, online) || std::ranges::any_of(info.sync_replicas, online) ? error : "";
}

void Ping(Call& call) {
  if (call.argv.size() > 2) return WrongArity(*call.spec, call.reply);
  if (!call.caller.scripted && call.caller.resp == 2 && call.session->state().subscribed()) {
    // What a client can tell from messages.
    call.reply->Array(2);
    call.reply->Bulk("pong");
    return call.reply->Bulk(call.argv.size() == 2 ? call.argv[1] : std::string_view());
  }
  if (const std::string error = DiskErrorForSentinel(call); !error.empty()) return call.reply->Error(error);
  if (call.argv.size() == 2) return call.reply->Bulk(call.argv[1]);
  call.reply->Status("PONG");
}

// As INFO and ROLE have it.
bool IsReplica(const Node& node) {
  const Replication* const replication = node.replication();
  return replication != nullptr && replication->following() && !replication->catching_up();
}

void Hello(Call& call) {
  int64_t version = call.session->state().resp;
  size_t next = 1;
  if (call.argv.size() >= 2) {
    if (!ParseInt64(call.argv[1], &version)) {
      return call.reply->Error("ERR Protocol version is not an integer or out of range");
    }
    if (version < 2 || version > 3) return call.reply->Error("NOPROTO unsupported protocol version");
    next = 2;
  }
  std::optional<std::string_view> user, password, name;
  for (size_t i = next; i < call.argv.size();) {
    const size_t more = call.argv.size() - i - 1;
    if (IsWord(call.argv[i], "AUTH") && more >= 2) {
      user = call.argv[i + 1];
      password = call.argv[i + 2];
      i += 3;
    } else if (IsWord(call.argv[i], "SETNAME") && more >= 1) {
      name = call.argv[i + 1];
      if (!IsClientName(*name)) {
        return call.reply->Error("ERR Client names cannot contain spaces, newlines or special characters.");
      }
      i += 2;
    } else {
      return call.reply->Error("ERR Syntax error in HELLO option '" + std::string(call.argv[i]) + "'");
    }
  }
  if (user.has_value() && !Authenticate(call, *user, *password)) return;
  ClientState& client = call.session->state();
  if (!client.authenticated && (!client.sentinel || call.config->sentinel_auth)) {
    return call.reply->Error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> "
        "<pass> option can be used to authenticate the client and select the RESP protocol version at the same time");
  }
  if (name.has_value()) client.name = *name;
  client.resp = static_cast<uint8_t>(version);
  call.reply->set_resp(static_cast<int>(version));

  ReplyWriter& r = *call.reply;
  const std::string& zone = call.config->availability_zone;
  r.Map((client.sentinel ? 6 : 7) + (zone.empty() ? 0 : 1));
  r.Bulk("server");
  r.Bulk("redis");
  r.Bulk("version");
  r.Bulk(kRedisVersion);
  r.Bulk("proto");
  r.Integer(version);
  r.Bulk("id");
  r.Integer(static_cast<int64_t>(client.id));
  r.Bulk("mode");
  if (client.sentinel) {
    r.Bulk("sentinel");
  } else {
    r.Bulk(Sharded(*call.config) && !client.proxied ? "cluster" : "standalone");
    r.Bulk("role");
    r.Bulk(IsReplica(*call.node) && !client.proxied ? "replica" : "master");
  }
  r.Bulk("modules");
  client.sentinel ? r.Array(0) : ReplyModuleList(r, *call.config);
  if (!zone.empty()) {
    r.Bulk("availability_zone");
    r.Bulk(zone);
  }
}

void Quit(Call& call) {
  call.reply->Ok();
  call.session->Close(/*after_replies=*/true);
}

void Reset(Call& call) {
  ClientState& client = call.session->state();
  call.loop->DiscardTransaction(*call.session);
  call.loop->UnsubscribeAll(*call.session);
  call.loop->SetMonitor(*call.session, false);
  client.script_debug = ScriptDebug::kNo;
  client.name.clear();
  client.db = 0;
  client.resp = 2;
  call.node->acl()->Reset(&client);
  StopTracking(call);
  client.readonly = client.asking = client.no_evict = client.no_touch = false;
  client.quorum_reads.reset();
  client.reply_mode = ClientReplyMode::kOn;
  call.reply->set_resp(2);
  call.reply->Status("RESET");
}

// The cases of SELECT in a sharded cluster that involve a whole database. Returns whether it has replied.
bool SelectWhole(Call& call, uint32_t db) {
  const bus::Topology* const topology = call.loop != nullptr ? call.loop->topology() : nullptr;
  if (call.caller.scripted || call.caller.queued) {
    const char* const error = CheckDatabaseChange(topology, call.caller.db, db);
    if (error == nullptr && !storage::IsWhole(call.caller.db)) return false;
    error != nullptr ? call.reply->Error(error) : call.reply->Ok();
    return true;
  }
  if (!storage::IsDatabaseId(db, call.config->databases)) return false;
  auto& client = call.session->state();
  const uint32_t id = CurrentDatabaseId(topology, db);
  // On the ordinary port, tools select a whole database by its ID.
  if (storage::IsWhole(id) && client.proxied != storage::IsWhole(db)) {
    client.db = id;
    call.reply->Ok();
    return true;
  }
  if (storage::IsWhole(db) || db < call.config->cluster_databases) return false;
  if (storage::IsWhole(id)) {
    call.reply->Error(ClosedDatabaseError(topology, db));
  } else if (client.proxied) {
    // Until it has heard from the others, this node may not know that the database is whole.
    call.reply->Error(topology != nullptr && topology->ok ? UnavailableDatabaseError(db)
                                                          : "CLUSTERDOWN The cluster is down");
  }
  return storage::IsWhole(id) || client.proxied;
}

void Select(Call& call) {
  int64_t db;
  if (!ParseInt64(call.argv[1], &db)) return call.reply->NotAnInteger();
  if (db < std::numeric_limits<int32_t>::min() || db > std::numeric_limits<int32_t>::max()) {
    return call.reply->Error("ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  if (Sharded(*call.config) && db >= 0 && SelectWhole(call, static_cast<uint32_t>(db))) return;
  const bool proxied = call.session != nullptr && call.session->state().proxied;
  if (Sharded(*call.config) && call.config->cluster_databases == 1 && db != 0 && !proxied)
    return call.reply->Error("ERR SELECT is not allowed in cluster mode");
  if (db < 0 || db >= int64_t{UsableDatabases(*call.config)}) {
    return call.reply->Error("ERR DB index is out of range");
  }
  (call.caller.scripted ? call.caller.db : call.session->state().db) = static_cast<uint32_t>(db);
  call.reply->Ok();
}

constexpr uint32_t kEarly = kFlagNoscript | kFlagLoading | kFlagStale | kFlagFast | kFlagNoAuth | kFlagAllowBusy;

}  // namespace

std::span<const CommandSpec> ConnectionCommands() {
  static const CommandSpec kRows[] = {
      WithSecrets(Secrets::kAll, OnSession("auth", -2, kEarly, kAclConnection, Auth)),
      Container("client", ClientSubcommands()),
      OnSession("echo", 2, kFlagLoading | kFlagStale | kFlagFast, kAclConnection, Echo),
      WithSecrets(Secrets::kHelloAuth, OnSession("hello", -1, kEarly, kAclConnection, Hello)),
      OnSession("ping", -1, kFlagFast, kAclConnection, Ping),
      OnSession("quit", -1, kEarly, kAclConnection, Quit),
      OnSession("reset", 1, kEarly, kAclConnection, Reset),
      OnSession("select", 2, kFlagLoading | kFlagStale | kFlagFast, kAclConnection, Select),
  };
  return kRows;
}

}  // namespace skein::node
