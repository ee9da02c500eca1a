#include "node/commands/connection/client_tracking.h"

#include <algorithm>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/commands/parse.h"
#include "node/pubsub/trackers.h"

namespace skein::node {
namespace {

using TrackingMode = TrackingState::Mode;

constexpr char kNoReceiver[] = "ERR The client ID you want redirect to does not exist";
constexpr char kNoReceiverOnThisNode[] =
    "ERR The client ID you want redirect to does not exist on this node: use RESP3 without REDIRECT, or open both "
    "connections to the proxy-port of the same node";

struct TrackingRequest {
  Trackers::Options options;
  bool redirects = false, optin = false, optout = false;

  TrackingMode mode() const {
    if (options.broadcast) return TrackingMode::kBroadcast;
    return optin ? TrackingMode::kOptIn : optout ? TrackingMode::kOptOut : TrackingMode::kDefault;
  }
};

// Returns the error, or null.
const char* ParseTrackingOptions(Args words, TrackingRequest* request) {
  for (size_t i = 0; i < words.size(); ++i) {
    const bool has_value = i + 1 < words.size();
    if (IsWord(words[i], "redirect") && has_value) {
      if (std::exchange(request->redirects, true)) return "ERR A client can only redirect to a single other client";
      int64_t id = 0;
      if (!ParseInt64(words[++i], &id)) return "ERR value is not an integer or out of range";
      request->options.redirect = static_cast<uint64_t>(id);
    } else if (IsWord(words[i], "prefix") && has_value) {
      request->options.prefixes.emplace_back(words[++i]);
    } else if (IsWord(words[i], "bcast")) {
      request->options.broadcast = true;
    } else if (IsWord(words[i], "optin")) {
      request->optin = true;
    } else if (IsWord(words[i], "optout")) {
      request->optout = true;
    } else if (IsWord(words[i], "noloop")) {
      request->options.noloop = true;
    } else {
      return "ERR syntax error";
    }
  }
  return nullptr;
}

// Returns the error, or null.
const char* CheckTrackingModes(const TrackingRequest& request, const TrackingState& now) {
  const bool broadcast = request.options.broadcast;
  if (!broadcast && !request.options.prefixes.empty()) return "ERR PREFIX option requires BCAST mode to be enabled";
  if (now.on() && broadcast != (now.mode == TrackingMode::kBroadcast)) {
    return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it "
           "with a different mode.";
  }
  if (broadcast && (request.optin || request.optout)) return "ERR OPTIN and OPTOUT are not compatible with BCAST";
  if (request.optin && request.optout) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if ((request.optin && now.mode == TrackingMode::kOptOut) || (request.optout && now.mode == TrackingMode::kOptIn)) {
    return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it "
           "with a different mode.";
  }
  return nullptr;
}

void StartTracking(const TrackingRequest& request, Trackers& trackers, ClientState& client, uint32_t loop,
                   ReplyWriter& reply) {
  if (const char* const error = CheckTrackingModes(request, client.tracking)) return reply.Error(error);
  // A client of sentinel-port must not learn of keys, or affect other clients.
  const absl::Status status =
      client.sentinel ? absl::OkStatus() : trackers.Enable(client.id, loop, client.account, request.options);
  if (!status.ok()) return reply.Error(std::string(status.message()));
  client.tracking = {.mode = request.mode(), .noloop = request.options.noloop, .redirect = request.options.redirect};
  client.tracking.awaits_primaries = client.proxied && request.options.broadcast;
  if (!client.tracking.awaits_primaries) reply.Ok();
}

// The receiver may be on any loop, and must stay there from now on.
void StartRedirectedTracking(Call& call, const TrackingRequest& request) {
  Trackers* const trackers = call.node->trackers();
  const auto pin = [trackers, id = request.options.redirect](Loop& loop) {
    Session* const receiver = loop.FindSession(id);
    if (receiver == nullptr) return std::string();
    receiver->state().receives_redirects = true;
    trackers->AddReceiver(id, loop.index());
    return std::string("1");
  };
  // This runs only if the session still exists.
  const auto start = [request, trackers, session = call.session, loop = call.loop->index()](
                         ReplyWriter& reply, const std::vector<std::string>& parts) {
    if (std::ranges::count(parts, "1") == 0)
      return reply.Error(session->state().proxied ? kNoReceiverOnThisNode : kNoReceiver);
    StartTracking(request, *trackers, session->state(), loop, reply);
  };
  call.loop->GatherLoops(call, pin, start);
}

}  // namespace

void StopTracking(Call& call) {
  ClientState& client = call.session->state();
  if (client.tracking.on()) call.node->trackers()->Disable(client.id);
  client.tracking = {};
}

void ClientTracking(Call& call) {
  TrackingRequest request;
  if (const char* const error = ParseTrackingOptions(call.argv.subspan(3), &request)) return call.reply->Error(error);
  if (IsWord(call.argv[2], "off")) {
    StopTracking(call);
    return call.reply->Ok();
  }
  if (!IsWord(call.argv[2], "on")) return call.reply->SyntaxError();
  if (call.session->state().proxied) request.options.role = Trackers::Role::kProxied;
  Trackers& trackers = *call.node->trackers();
  if (request.redirects && !call.session->state().sentinel && !trackers.IsReceiver(request.options.redirect))
    return StartRedirectedTracking(call, request);
  StartTracking(request, trackers, call.session->state(), call.loop->index(), *call.reply);
}

void ClientCaching(Call& call) {
  TrackingState& tracking = call.session->state().tracking;
  if (!tracking.on()) {
    return call.reply->Error(
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled");
  }
  const bool yes = IsWord(call.argv[2], "yes");
  if (!yes && !IsWord(call.argv[2], "no")) return call.reply->SyntaxError();
  if (tracking.mode != (yes ? TrackingMode::kOptIn : TrackingMode::kOptOut)) {
    return call.reply->Error(yes ? "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
                                 : "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
  }
  tracking.caching = true;
  call.reply->Ok();
}

void ClientGetRedir(Call& call) { call.reply->Integer(call.session->state().tracking.reported_redirect()); }

void ClientTrackingInfo(Call& call) {
  const TrackingState& tracking = call.session->state().tracking;
  std::vector<const char*> flags{tracking.on() ? "on" : "off"};
  if (tracking.mode == TrackingMode::kBroadcast) flags.push_back("bcast");
  if (const bool optin = tracking.mode == TrackingMode::kOptIn; optin || tracking.mode == TrackingMode::kOptOut) {
    flags.push_back(optin ? "optin" : "optout");
    if (tracking.caching) flags.push_back(optin ? "caching-yes" : "caching-no");
  }
  if (tracking.noloop) flags.push_back("noloop");
  if (tracking.broken) flags.push_back("broken_redirect");
  ReplyWriter& reply = *call.reply;
  reply.Map(3);
  reply.Bulk("flags");
  reply.Set(flags.size());
  for (const char* flag : flags) reply.Bulk(flag);
  reply.Bulk("redirect");
  reply.Integer(tracking.reported_redirect());
  reply.Bulk("prefixes");
  const std::vector<std::string> prefixes = call.node->trackers()->PrefixesOf(call.caller.client_id);
  reply.Array(prefixes.size());
  for (const std::string& prefix : prefixes) reply.Bulk(prefix);
}

}  // namespace skein::node
