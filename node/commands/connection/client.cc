// CLIENT and its subcommands; what lists and kills clients is in client_list.cc.
// Source: the Redis 7.2 documentation of CLIENT; error texts compared with redis-server 7.0.15.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "fmt/format.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/peer_answers.h"
#include "node/api/session.h"
#include "node/commands/connection/client_list.h"
#include "node/commands/connection/client_tracking.h"
#include "node/commands/connection/connection.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/config/commit_modes.h"
#include "node/config/config.h"

namespace skein::node {
namespace {

// ---- Names and settings of the connection itself -------------------------------------------------------------------

void ClientId(Call& call) { call.reply->Integer(static_cast<int64_t>(call.session->state().id)); }

void ClientGetName(Call& call) {
  const std::string& name = call.session->state().name;
  if (name.empty()) return call.reply->Null();
  call.reply->Bulk(name);
}

void ClientSetName(Call& call) {
  if (!IsClientName(call.argv[2])) {
    return call.reply->Error("ERR Client names cannot contain spaces, newlines or special characters.");
  }
  call.session->state().name = call.argv[2];
  call.reply->Ok();
}

void ClientSetInfo(Call& call) {
  const bool name = IsWord(call.argv[2], "lib-name"), version = IsWord(call.argv[2], "lib-ver");
  if (!name && !version) return call.reply->Error(fmt::format("ERR Unrecognized option '{}'", call.argv[2]));
  if (!IsClientName(call.argv[3])) {
    return call.reply->Error(
        fmt::format("ERR {} cannot contain spaces, newlines or special characters.", call.argv[2]));
  }
  (name ? call.session->state().lib_name : call.session->state().lib_ver) = call.argv[3];
  call.reply->Ok();
}

// Unknown capabilities are ignored, so that clients can announce those of later versions.
void ClientCapa(Call& call) {
  for (const std::string_view word : call.argv.subspan(2)) {
    if (IsWord(word, "redirect")) call.session->state().redirect = true;
  }
  call.reply->Ok();
}

void ClientReply(Call& call) {
  ClientState& c = call.session->state();
  if (IsWord(call.argv[2], "ON")) {
    c.reply_mode = ClientReplyMode::kOn;
    call.reply->Ok();
  } else if (IsWord(call.argv[2], "OFF")) {
    c.reply_mode = ClientReplyMode::kOff;
  } else if (IsWord(call.argv[2], "SKIP")) {
    if (c.reply_mode != ClientReplyMode::kOff) c.reply_mode = ClientReplyMode::kSkipNext;
  } else {
    call.reply->SyntaxError();
  }
}

void OnOff(Call& call, bool ClientState::*field) {
  if (IsWord(call.argv[2], "ON")) {
    call.session->state().*field = true;
  } else if (IsWord(call.argv[2], "OFF")) {
    call.session->state().*field = false;
  } else {
    return call.reply->SyntaxError();
  }
  call.reply->Ok();
}

void ClientNoEvict(Call& call) { OnOff(call, &ClientState::no_evict); }
void ClientNoTouch(Call& call) { OnOff(call, &ClientState::no_touch); }

void ClientQuorumReads(Call& call) {
  std::optional<QuorumReads>& reads = call.session->state().quorum_reads;
  if (call.argv.size() == 2)
    return call.reply->Bulk(kQuorumReadsNames[static_cast<size_t>(reads.value_or(QuorumReadsOf(*call.config)))]);
  const bool one = call.argv.size() == 3;
  if (one && IsWord(call.argv[2], "LEASE")) {
    reads = QuorumReads::kLease;
  } else if (one && IsWord(call.argv[2], "LOCAL")) {
    reads = QuorumReads::kLocal;
  } else if (one && IsWord(call.argv[2], "LINEARIZABLE")) {
    reads = QuorumReads::kLinearizable;
  } else if (one && IsWord(call.argv[2], "DEFAULT")) {
    reads.reset();
  } else {
    return call.reply->Error("ERR CLIENT QUORUM-READS takes one of LEASE, LINEARIZABLE, LOCAL and DEFAULT");
  }
  call.reply->Ok();
}

// ---- PAUSE, UNPAUSE, UNBLOCK ---------------------------------------------------------------------------------------

void OnAllLoops(Call& call, std::function<void(Loop&)> change) {
  call.loop->GatherLoops(
      call,
      [change = std::move(change)](Loop& loop) {
        change(loop);
        return std::string();
      },
      [](ReplyWriter& reply, const std::vector<std::string>&) { reply.Ok(); });
}

void ClientPause(Call& call) {
  int64_t timeout;
  if (call.argv.size() > 4) return WrongArity(*call.spec, call.reply);
  bool writes_only = false;
  if (call.argv.size() == 4) {
    if (IsWord(call.argv[3], "WRITE")) {
      writes_only = true;
    } else if (!IsWord(call.argv[3], "ALL")) {
      return call.reply->Error("ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
  }
  if (!ParseInt64(call.argv[2], &timeout)) return call.reply->Error("ERR timeout is not an integer or out of range");
  if (timeout < 0) return call.reply->Error("ERR timeout is negative");
  const int64_t now = call.loop->now_mono_ms();
  if (timeout > INT64_MAX - now) return call.reply->Error("ERR timeout is out of range");
  const int64_t until = now + timeout;
  // A pause that is on is only ever extended: in time, and from writes to everything.
  OnAllLoops(call, [until, writes_only](Loop& loop) {
    PauseState& pause = loop.pause();
    const bool on = pause.until_ms > loop.now_mono_ms();
    pause.writes_only = writes_only && (!on || pause.writes_only);
    pause.until_ms = on ? std::max(pause.until_ms, until) : until;
  });
}

void ClientUnpause(Call& call) {
  OnAllLoops(call, [](Loop& loop) { loop.pause() = PauseState{}; });
}

void ClientUnblock(Call& call) {
  if (call.argv.size() > 4) return WrongArity(*call.spec, call.reply);
  if (call.argv.size() == 4 && !IsWord(call.argv[3], "TIMEOUT") && !IsWord(call.argv[3], "ERROR")) {
    return call.reply->Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  }
  int64_t id;
  if (!ParseInt64(call.argv[2], &id)) return call.reply->NotAnInteger();
  const bool with_error = call.argv.size() == 4 && IsWord(call.argv[3], "ERROR");
  call.loop->GatherLoopsWithHold(
      call,
      [client = static_cast<uint64_t>(id), with_error](Loop& loop, const Loop::ReplyHold& hold) {
        if (!loop.Unblock(client, with_error)) return std::string();
        loop.AwaitOwners(client, hold);
        return std::string("1");
      },
      [peers = PeerAnswersOf(call)](ReplyWriter& reply, const std::vector<std::string>& parts) {
        if (RefuseIncomplete(peers.get(), &reply)) return;
        if (peers != nullptr && peers->count != 0) return reply.Integer(1);
        reply.Integer(std::any_of(parts.begin(), parts.end(), [](const std::string& part) { return !part.empty(); }));
      });
}

void ClientHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "CACHING (YES|NO)",
      "    Override the OPTIN or OPTOUT tracking mode for one command.",
      "GETREDIR",
      "    Show which connection receives this one's invalidation messages.",
      "CAPA <capability> [<capability> ...]",
      "    Announce capabilities. With REDIRECT, a standalone replica redirects commands to its primary.",
      "GETNAME",
      "    Show the label set with CLIENT SETNAME.",
      "ID",
      "    Show the number that identifies this connection on the node.",
      "INFO",
      "    Print this connection's line of CLIENT LIST.",
      "KILL <ip:port>",
      "    Disconnect the client at this address.",
      "KILL <option> <value> [<option> <value> [...]]",
      "    Kill the connections that match all options: ID, TYPE, USER, ADDR, LADDR, IP, NAME, LIB-NAME, LIB-VER, DB,",
      "    FLAGS and CAPA, each of which NOT- negates, and MAXAGE, IDLE and SKIPME (default: yes).",
      "LIST [<option> <value> [...]]",
      "    Print one line per matching client. The options are those of KILL; SKIPME defaults to no.",
      "NO-EVICT (ON|OFF)",
      "    Choose whether maxmemory-clients may close this connection.",
      "NO-TOUCH (ON|OFF)",
      "    Keep this connection's commands from counting as key accesses for eviction.",
      "PAUSE <timeout> [WRITE|ALL]",
      "    Hold back all commands, or only writes, for some milliseconds.",
      "QUORUM-READS [LEASE|LINEARIZABLE|LOCAL|DEFAULT]",
      "    Override the directive quorum-reads for this connection, or show the mode in force.",
      "REPLY (ON|OFF|SKIP)",
      "    Switch replies off or on, or suppress only the next one.",
      "SETINFO <option> <value>",
      "    Record the client library's LIB-NAME or LIB-VER for CLIENT LIST.",
      "SETNAME <name>",
      "    Label this connection in CLIENT LIST and the slow log.",
      "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]",
      "    Start or stop invalidation messages for keys that this client caches.",
      "TRACKINGINFO",
      "    Show this connection's tracking mode, redirection and prefixes.",
      "UNBLOCK <clientid> [TIMEOUT|ERROR]",
      "    End another client's wait, as a timeout or with an error.",
      "UNPAUSE",
      "    End CLIENT PAUSE early.",
  };
  ReplyHelp(call, "CLIENT", kLines);
}

constexpr uint32_t kAny = kFlagNoscript | kFlagLoading | kFlagStale;
constexpr uint32_t kAdmin = kAny | kFlagAdmin;

constexpr CommandSpec kRows[] = {
    OnSession("caching", 3, kAny, kAclConnection, ClientCaching),
    OnSession("capa", -3, kAny | kFlagAllowBusy, kAclConnection, ClientCapa),
    OnSession("getname", 2, kAny, kAclConnection, ClientGetName),
    OnSession("getredir", 2, kAny, kAclConnection, ClientGetRedir),
    OnSession("help", 2, kFlagLoading | kFlagStale, kAclConnection, ClientHelp),
    OnSession("id", 2, kAny, kAclConnection, ClientId),
    OnSession("info", 2, kAny, kAclConnection, ClientInfo),
    OnSession("kill", -3, kAdmin, kAclConnection, ClientKill),
    OnSession("list", -2, kAdmin, kAclConnection, ClientList),
    OnSession("no-evict", 3, kAdmin, kAclConnection, ClientNoEvict),
    OnSession("no-touch", 3, kAny, kAclConnection, ClientNoTouch),
    OnSession("pause", -3, kAdmin, kAclConnection, ClientPause),
    OnSession("quorum-reads", -2, kAny | kFlagNoMulti, kAclConnection, ClientQuorumReads),
    OnSession("reply", 3, kAny, kAclConnection, ClientReply),
    OnSession("setinfo", 4, kAny, kAclConnection, ClientSetInfo),
    OnSession("setname", 3, kAny, kAclConnection, ClientSetName),
    OnSession("tracking", -3, kAny, kAclConnection, ClientTracking),
    OnSession("trackinginfo", 2, kAny, kAclConnection, ClientTrackingInfo),
    OnSession("unblock", -3, kAdmin, kAclConnection, ClientUnblock),
    OnSession("unpause", 2, kAdmin, kAclConnection, ClientUnpause),
};
constexpr auto kSubcommands = SubcommandsOf("client", kRows);

}  // namespace

std::span<const CommandSpec> ClientSubcommands() { return kSubcommands; }

}  // namespace skein::node
