#include "node/commands/server/server.h"

#include <sys/time.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/catalog/catalog_service.h"
#include "node/commands/families.h"
#include "node/commands/help.h"
#include "node/commands/module_list.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "node/commands/server/server_figures.h"
#include "node/config/check.h"
#include "node/config/config.h"
#include "node/util/version.h"

namespace skein::node {
namespace {

void Time(Call& call) {
  timeval now;
  gettimeofday(&now, nullptr);
  call.reply->Array(2);
  call.reply->BulkInteger(now.tv_sec);
  call.reply->BulkInteger(now.tv_usec);
}

void Lolwut(Call& call) {
  if (call.argv.size() >= 3 && IsWord(call.argv[1], "VERSION")) {
    int64_t version;
    if (!ParseInt64(call.argv[2], &version)) return call.reply->NotAnInteger();
  }
  // A skein over the water.
  std::string art =
      "                 v\n"
      "              v     v\n"
      "           v           v\n"
      "        v                 v\n"
      "     v                       v\n"
      "                                v\n"
      "~~~~ ~~ ~~~~~~ ~ ~~~~~ ~~~ ~~~~~~~~ ~~\n\n"
      "Skein ver. ";
  art.append(kSkeinVersion).append(", Redis ver. ").append(kRedisVersion).append("\n");
  call.reply->Verbatim("txt", art);
}

void Monitor(Call& call) {
  if (call.session->state().monitor) return;  // as in Redis, without a reply
  // The users of a node that has just started may include revoked ones.
  const CatalogService* const catalog = call.node->catalog();
  if (catalog != nullptr && !catalog->MayForward() && catalog->current_until_ms() == 0)
    return call.reply->Error(kAwaitsSharedUsers);
  call.loop->SetMonitor(*call.session, true);
  call.reply->Ok();
}

// On success nothing is answered: the connection closes when the node has ended.
void Shutdown(Call& call) {
  ShutdownRequest request;
  ShutdownOptions& options = request.options;
  bool abort = false;
  for (const std::string_view word : call.argv.subspan(1)) {
    if (IsWord(word, "ABORT")) {
      abort = true;
    } else if (!options.Set(word)) {
      return call.reply->SyntaxError();
    }
  }
  if ((abort && options != ShutdownOptions()) || (options.save && options.nosave)) return call.reply->SyntaxError();
  if (abort)
    return call.node->shutdown().Abort() ? call.reply->Ok() : call.reply->Error("ERR No shutdown in progress.");
  if (options.failover && !call.config->cluster_enabled) {
    return call.reply->Error("ERR SHUTDOWN FAILOVER is only supported in cluster mode.");
  }
  if (call.loop->busy() != nullptr && !options.nosave) return call.reply->Error(call.loop->busy());
  static constexpr char kRefused[] = "ERR Errors trying to SHUTDOWN. Check logs.";
  if (call.loop->busy() != nullptr) {
    if (!call.node->shutdown().Request(std::move(request)).ok()) call.reply->Error(kRefused);
    return;
  }
  // Whether it stops is known once the replicas have caught up and the data has been saved.
  auto owed = std::make_shared<DeferredReply>(call.loop->Defer(call));
  const auto refuse = [owed] { owed->Complete([](ReplyWriter& reply) { reply.Error(kRefused); }); };
  request.refused = refuse;
  request.accepted = [owed] { owed->Complete([](ReplyWriter&) {}); };
  if (!call.node->shutdown().Request(std::move(request)).ok()) refuse();
}

void ModuleList(Call& call) { ReplyModuleList(*call.reply, *call.config); }

void ModuleHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "LIST",
      "    Name the Redis modules whose types are built in.",
  };
  ReplyHelp(call, "MODULE", kLines);
}

constexpr uint32_t kEarly = kFlagLoading | kFlagStale;
constexpr uint32_t kAdmin = kFlagAdmin | kFlagNoscript | kEarly;

constexpr CommandSpec kModuleRows[] = {
    OnSession("help", 2, kEarly, 0, ModuleHelp),
    OnSession("list", 2, kFlagAdmin | kFlagNoscript, 0, ModuleList),
};
constexpr auto kModuleSubcommands = SubcommandsOf("module", kModuleRows);

}  // namespace

std::span<const CommandSpec> ServerCommands() {
  static const CommandSpec kRows[] = {
      Container("acl", AclSubcommands()),
      Container("commandlog", CommandlogSubcommands()),
      Container("config", ConfigSubcommands()),
      OnSession("debug", -2, kAdmin | kFlagLocksAll, 0, RunDebug),
      Container("hotkeys", HotkeysSubcommands()),
      OnSession("info", -1, kEarly, kAclDangerous, RunInfo),
      Container("latency", LatencySubcommands()),
      OnSession("lolwut", -1, kFlagReadonly | kFlagFast, 0, Lolwut),
      Container("memory", MemorySubcommands()),
      Container("module", kModuleSubcommands),
      OnSession("monitor", 1, kAdmin | kFlagNoMulti | kFlagLocksAll, 0, Monitor),
      OnSession("shutdown", -1, kAdmin | kFlagNoMulti | kFlagAllowBusy, 0, Shutdown),
      Container("slowlog", SlowlogSubcommands()),
      OnSession("time", 1, kEarly | kFlagFast, 0, Time),
  };
  return kRows;
}

}  // namespace skein::node
