// Publish and subscribe. The work is done by node/replies/publisher.h and node/pubsub/broker.h.
// Source: the Redis 7.2 documentation of each command; replies compared with redis-server 7.0.15.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/acl/visibility.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/peer_answers.h"
#include "node/commands/families.h"
#include "node/commands/help.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/config/config.h"
#include "node/pubsub/registry.h"
#include "node/util/glob.h"
#include "storage/base/slot.h"

namespace skein::node {
namespace {

using Kind = SubscriptionKind;

template <Kind kKind>
void Subscribe(Call& call) {
  call.loop->Subscribe(*call.session, kKind, call.argv.subspan(1));
}

template <Kind kKind>
void Unsubscribe(Call& call) {
  call.loop->Unsubscribe(*call.session, kKind, call.argv.subspan(1));
}

// Whether shard channels of these names are this node's to serve; else the error has been written.
bool MayUse(Call& call, Args channels) {
  if (!Sharded(*call.config) || channels.empty()) return true;
  if (call.session != nullptr && call.session->state().proxied) return true;  // see node/forward/remote_subscribers.h
  const uint16_t slot = storage::KeySlot(channels[0]);
  for (const std::string_view channel : channels.subspan(1)) {
    if (storage::KeySlot(channel) != slot) {
      call.reply->Error("CROSSSLOT Keys in request don't hash to the same slot");
      return false;
    }
  }
  return call.loop->ServesChannels(slot, call.caller, call.reply);
}

void SSubscribe(Call& call) {
  if (MayUse(call, call.argv.subspan(1))) Subscribe<Kind::kShardChannel>(call);
}

void SUnsubscribe(Call& call) {
  if (MayUse(call, call.argv.subspan(1))) Unsubscribe<Kind::kShardChannel>(call);
}

void Publish(Call& call) { call.loop->Publish(call, /*sharded=*/false); }

void SPublish(Call& call) {
  if (MayUse(call, call.argv.subspan(1, 1))) call.loop->Publish(call, /*sharded=*/true);
}

// ---- PUBSUB --------------------------------------------------------------------------------------------------------

// What somebody on any loop, or on a node that was asked, is subscribed to, each once.
std::set<std::string> NamesOf(const Call& call, Kind kind, std::string_view pattern = {}) {
  std::set<std::string> names;
  if (const auto peers = PeerAnswersOf(call)) names = peers->names;
  call.loop->ForEachRegistry([&](const Registry& registry) {
    registry.ForEach(kind, [&](const Channel& channel) {
      if (pattern.data() == nullptr || GlobMatch(pattern, channel.name)) names.insert(channel.name);
    });
  });
  return names;
}

template <Kind kKind>
void Channels(Call& call) {
  if (call.argv.size() > 3) {
    std::string text = "ERR unknown subcommand or wrong number of arguments for '";
    text.append(call.argv[1]).append("'. Try PUBSUB HELP.");
    return call.reply->Error(text);
  }
  if (RefuseIncomplete(PeerAnswersOf(call).get(), call.reply)) return;
  std::set<std::string> names = NamesOf(call, kKind, call.argv.size() == 3 ? call.argv[2] : std::string_view());
  const Visibility visibility = Visibility::Of(call);
  std::erase_if(names, [&](const std::string& name) { return !visibility.ShowsChannel(name); });
  call.reply->Array(names.size());
  for (const std::string& name : names) call.reply->Bulk(name);
}

void NumPat(Call& call) {
  const auto peers = PeerAnswersOf(call);
  if (RefuseIncomplete(peers.get(), call.reply)) return;
  call.reply->Integer(static_cast<int64_t>(NamesOf(call, Kind::kPattern).size()));
}

template <Kind kKind>
void NumSub(Call& call) {
  const auto peers = PeerAnswersOf(call);
  if (RefuseIncomplete(peers.get(), call.reply)) return;
  const bool for_cluster = IsForProxyPort(call);
  const Args names = call.argv.subspan(2);
  call.reply->Array(names.size() * 2);
  for (const std::string_view name : names) {
    size_t subscribers = 0;
    call.loop->ForEachRegistry([&](const Registry& registry) {
      subscribers += for_cluster ? registry.CountClients(kKind, name) : registry.subscribers(kKind, name);
    });
    if (peers != nullptr && peers->subscribers.contains(name)) subscribers += peers->subscribers.find(name)->second;
    call.reply->Bulk(name);
    call.reply->Integer(static_cast<int64_t>(subscribers));
  }
}

void PubsubHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "CHANNELS [<pattern>]",
      "    List the channels that have a subscriber on this node.",
      "NUMPAT",
      "    Count the distinct patterns in use by PSUBSCRIBE on this node.",
      "NUMSUB [<channel> ...]",
      "    Count this node's SUBSCRIBE clients for each named channel.",
      "SHARDCHANNELS [<pattern>]",
      "    List the shard channels that have a subscriber on this node.",
      "SHARDNUMSUB [<shardchannel> ...]",
      "    Count this node's SSUBSCRIBE clients for each named channel.",
  };
  ReplyHelp(call, "PUBSUB", kLines);
}

// ---- Rows ----------------------------------------------------------------------------------------------------------

constexpr uint32_t kSubscribing = kFlagPubsub | kFlagNoscript | kFlagLoading | kFlagStale | kFlagLocksAll;
constexpr uint32_t kPublishing = kFlagPubsub | kFlagLoading | kFlagStale | kFlagFast;
constexpr uint32_t kLooking = kFlagPubsub | kFlagLoading | kFlagStale;

constexpr KeySpec kShardChannels[] = {{.flags = KeySpec::kNotKey, .last_key = -1}};
constexpr KeySpec kShardChannel[] = {{.flags = KeySpec::kNotKey}};

constexpr CommandSpec kSubcommandRows[] = {
    OnSession("channels", -2, kLooking, 0, Channels<Kind::kChannel>),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, PubsubHelp),
    OnSession("numpat", 2, kLooking, 0, NumPat),
    OnSession("numsub", -2, kLooking, 0, NumSub<Kind::kChannel>),
    OnSession("shardchannels", -2, kLooking, 0, Channels<Kind::kShardChannel>),
    OnSession("shardnumsub", -2, kLooking, 0, NumSub<Kind::kShardChannel>),
};
constexpr auto kSubcommands = SubcommandsOf("pubsub", kSubcommandRows);

constexpr CommandSpec kRows[] = {
    OnSession("psubscribe", -2, kSubscribing, 0, Subscribe<Kind::kPattern>),
    OnSession("publish", 3, kPublishing, 0, Publish),
    Container("pubsub", kSubcommands),
    OnSession("punsubscribe", -1, kSubscribing, 0, Unsubscribe<Kind::kPattern>),
    OnSession("spublish", 3, kPublishing, 0, SPublish, kShardChannel),
    OnSession("ssubscribe", -2, kSubscribing, 0, SSubscribe, kShardChannels),
    OnSession("subscribe", -2, kSubscribing, 0, Subscribe<Kind::kChannel>),
    OnSession("sunsubscribe", -1, kSubscribing, 0, SUnsubscribe, kShardChannels),
    OnSession("unsubscribe", -1, kSubscribing, 0, Unsubscribe<Kind::kChannel>),
};

}  // namespace

std::span<const CommandSpec> PubsubCommands() { return kRows; }

}  // namespace skein::node
