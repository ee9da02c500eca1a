// A client session: one connection, on one loop. This is the part that connection commands (CLIENT, HELLO, AUTH,
// SELECT, RESET, …) work with; the I/O half is in node/net/client_session.h and private to the loop.
#ifndef SKEIN_NODE_API_SESSION_H_
#define SKEIN_NODE_API_SESSION_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/api/call.h"
#include "node/api/login.h"

namespace skein::node {

enum class ClientReplyMode : uint8_t { kOn, kOff, kSkipNext, kSkipThis };
// SCRIPT DEBUG NO, YES, SYNC; and once the EVAL has come.
enum class ScriptDebug : uint8_t { kNo, kOnCopies, kOnData, kRunning };
enum class QuorumReads : uint8_t;  // node/config/config.h

struct PeerAnswers;  // node/api/peer_answers.h
class Subscriber;    // node/pubsub/registry.h
class User;          // node/acl/user.h

// CLIENT TRACKING.
struct TrackingState {
  enum class Mode : uint8_t { kOff, kDefault, kOptIn, kOptOut, kBroadcast };

  Mode mode = Mode::kOff;
  bool noloop = false;
  bool caching = false;   // CLIENT CACHING applies to the next command or transaction
  bool broken = false;    // the receiver has disconnected
  uint64_t redirect = 0;  // the receiver of its invalidations; 0: itself
  // On proxy-port, BCAST is answered by node/forward once the primaries have the prefixes.
  bool awaits_primaries = false;

  bool on() const { return mode != Mode::kOff; }
  // As GETREDIR and CLIENT LIST show it.
  int64_t reported_redirect() const { return on() ? static_cast<int64_t>(redirect) : -1; }
  bool tracks_reads() const {
    return on() && (mode == Mode::kDefault || mode == (caching ? Mode::kOptIn : Mode::kOptOut));
  }
};

// What CLIENT LIST and CLIENT KILL look at, on the session's loop.
struct ClientState {
  uint64_t id = 0;
  std::string addr, laddr;  // "ip:port", IPv6 in brackets
  int fd = -1;
  std::string name, lib_name, lib_ver;
  std::shared_ptr<const User> account;         // may be outdated: see AccessControl::Refresh
  Login login;                                 // as `account`
  int64_t created_ms = 0, last_active_ms = 0;  // CLOCK_MONOTONIC
  uint32_t db = 0;
  uint8_t resp = 2;
  bool authenticated = false;
  bool readonly = false, asking = false, no_evict = false, no_touch = false;
  std::optional<QuorumReads> quorum_reads;  // CLIENT QUORUM-READS; none: the directive decides
  bool tls = false, ipv6 = false;
  bool sentinel = false;                                    // it came by sentinel-port
  bool proxied = false;                                     // it came by proxy-port
  bool forwarded = false;                                   // it runs the commands of such a client, on any node
  bool unix_socket = false;                                 // then both addresses are "/path:0"
  bool redirect = false;                                    // CLIENT CAPA redirect
  uint32_t channels = 0, patterns = 0, shard_channels = 0;  // subscribed to
  bool subscribed() const { return channels + patterns + shard_channels != 0; }
  bool sent_sentinel_hello = false;
  // Redis Sentinel gives its connections such names, unless the node was busy when it connected.
  bool from_redis_sentinel() const { return sent_sentinel_hello || name.starts_with("sentinel-"); }
  bool monitor = false;
  // It is sent what it has not asked for one by one.
  bool listens() const { return subscribed() || monitor; }
  TrackingState tracking;
  bool receives_redirects = false;  // a CLIENT TRACKING has named it
  // Messages for it arrive in its loop's inbox, so it cannot move to another loop.
  bool receives_pushes() const { return listens() || tracking.on() || receives_redirects; }
  ScriptDebug script_debug = ScriptDebug::kNo;
  bool blocked = false;  // waits in WAIT or WAITAOF
  int32_t queued = -1;   // commands since MULTI; -1: there was none
  bool close_after_reply = false, close_now = false;
  bool closed_plain_port = false;  // Its last CONFIG SET has done so.
  ClientReplyMode reply_mode = ClientReplyMode::kOn;
  std::string last_command;  // "client|list"
  uint64_t total_commands = 0, net_in = 0, net_out = 0;
  std::shared_ptr<const PeerAnswers> peer_answers;  // to the current command; usually null
};

// What a command keeps while it waits for other threads.
class Continuation {
 public:
  virtual ~Continuation() = default;
};

class Session {
 public:
  virtual ~Session() = default;
  virtual ClientState& state() = 0;
  // CLIENT LIST figures that live in the I/O half.
  virtual size_t query_buffer_used() const = 0;
  virtual size_t query_buffer_free() const = 0;
  virtual size_t output_bytes() const = 0;   // not yet sent, "oll"/"omem"
  virtual size_t queued_memory() const = 0;  // what has come since MULTI
  virtual size_t memory_usage() const = 0;
  virtual const Subscriber* subscriptions() const = 0;  // null: none
  virtual size_t watched_keys() const = 0;
  virtual bool paused() const = 0;  // its next command waits for the end of CLIENT PAUSE
  // If a command without keys leaves this set, it has not replied, and runs again after Connections::Continue. The
  // continuation is destroyed if that run is refused. A transaction or script must not use this.
  virtual std::unique_ptr<Continuation>& continuation() = 0;
  // Closes once what is queued has been sent (QUIT, CLIENT KILL of oneself), or at once.
  virtual void Close(bool after_replies) = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_API_SESSION_H_
