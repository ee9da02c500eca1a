// CONFIG. The table of directives and its rules are node/config's; here are only the words of the command.
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "node/acl/access_control.h"
#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/api/session.h"
#include "node/catalog/catalog_service.h"
#include "node/catalog/command_wait.h"
#include "node/catalog/implied_sharing.h"
#include "node/commands/help.h"
#include "node/commands/rows.h"
#include "node/commands/server/change_note.h"
#include "node/commands/server/replica_lockout.h"
#include "node/commands/server/server.h"
#include "node/commands/server/shared_change.h"
#include "node/config/change.h"
#include "node/config/directives.h"
#include "node/config/text.h"

namespace skein::node {
namespace {

void ConfigGetCommand(Call& call) {
  const ConfigPtr config = call.node->config();
  // Of a name that several patterns match, one answer.
  std::map<std::string, std::string> found;
  for (const std::string_view pattern : call.argv.subspan(2)) {
    for (auto& [name, value] : ConfigGet(*config, std::string(pattern))) found.emplace(name, value);
  }
  call.reply->Map(found.size());
  for (const auto& [name, value] : found) {
    call.reply->Bulk(name);
    call.reply->Bulk(value);
  }
}

// Whether a directive appears in CLUSTER NODES, SLOTS, SHARDS or INFO, or in redirections.
bool ChangesTopology(const ConfigPairs& pairs) {
  return std::ranges::any_of(pairs, [](const auto& pair) {
    constexpr std::string_view kOthers[] = {
        "availability-zone", "cluster-replica-no-failover", "cluster-require-full-coverage", "port", "replica-priority",
        "tls-port"};
    const Directive* const directive = FindDirective(pair.first);
    if (directive == nullptr) return false;
    const std::string_view name = directive->name;
    return name.starts_with("cluster-announce-") || std::ranges::count(kOthers, name) != 0;
  });
}

// Returns the function that replies to CONFIG SET. With `bus`, it first waits until the topology shows the change.
auto DeferConfigReply(Call& call, bus::Bus* bus, const ReplicaLockoutCheck& lockout, const ChangeNote& note) {
  return
      [bus, lockout, note, owed = std::make_shared<DeferredReply>(call.loop->Defer(call))](const absl::Status& status) {
        if (status.ok()) note();
        const auto complete = [owed, status, lockout](const bus::OperatorReply&) {
          owed->Complete([status, lockout](ReplyWriter& reply) {
            if (status.ok()) lockout.Finish();
            status.ok() ? reply.Ok() : reply.Error(std::string(status.message()));
          });
        };
        bus != nullptr&& status.ok() ? bus->Submit(bus::SaveConfigCommand{}, complete) : complete({});
      };
}

// The default user belongs to the cluster. Its password changes there once nothing else can fail. The directives
// themselves stay local.
void SetWithSharedPassword(Call& call, const ConfigPairs& pairs, const std::string& password,
                           const ConfigControl::Done& done) {
  const auto change_password = [&](ConfigControl::Done changed) {
    SubmitSharedChange(
        call, SetSettingsEdit({{"requirepass", password}}, call.node->config(), call.node->acl()->environment()),
        [changed = std::move(changed),
         note = NoteSetUser(call, ChangeScope::kCluster, kDefaultUser)](const absl::Status& status) {
          if (status.ok()) note();
          changed(status);
        });
  };
  call.node->settings().SetAfter(pairs, change_password, done);
}

// Whether the node is about to receive its first shared state, whose settings would replace the new values.
bool WouldBeOverridden(const Call& call) {
  if (!SharesState(call) || !NamesSharedSetting(*call.config, call.argv)) return false;
  const CatalogReport report = call.node->catalog()->report();
  return report.joining && !report.active && !report.locked;
}

void ConfigSetCommand(Call& call) {
  if (call.argv.size() % 2 != 0) return WrongArity(*call.spec, call.reply);
  ConfigPairs pairs;
  for (size_t i = 2; i < call.argv.size(); i += 2) pairs.emplace_back(call.argv[i], call.argv[i + 1]);
  const ConfigPtr config = call.node->config();
  const absl::StatusOr<Config> changed = ConfigSet(*config, pairs, call.session->state().addr);
  if (!changed.ok()) return call.reply->Error(std::string(changed.status().message()));
  if (!changed->cluster_shared_state && config->cluster_shared_state &&
      call.node->catalog()->standby().gate().read_only()) {
    return call.reply->Error(std::string(SetFailed("cluster-shared-state", kStandbyNeedsSharedState).message()));
  }
  if (changed->cluster_shared_state && !CanShareState(*changed) && call.node->catalog()->report().active) {
    return call.reply->Error(std::string(SetFailed(pairs.back().first, kSharingNeedsTrust).message()));
  }
  if (changed->cluster_shared_state && WouldBeOverridden(call))
    return call.reply->Error("TRYAGAIN This node is joining a cluster, and has not received its settings yet");
  const auto is_password = [](const auto& pair) { return SameName(pair.first, "requirepass"); };
  const bool shared_password = std::ranges::any_of(pairs, is_password) && SharesUser(call, kDefaultUser);
  const bool switches_aof = changed->appendonly != config->appendonly;
  // Either step can fail, and neither can be undone.
  if (shared_password && switches_aof) {
    return call.reply->Error(std::string(SetFailed("appendonly", "change it separately from requirepass").message()));
  }
  call.session->state().closed_plain_port = config->port != 0 && changed->port == 0;
  const ReplicaLockoutCheck lockout(call.node);
  const ChangeNote note = NoteSettings(call, ChangeScope::kNode, call.argv.subspan(2));
  bus::Bus* const bus = ChangesTopology(pairs) ? call.node->bus() : nullptr;
  if (shared_password) {
    return SetWithSharedPassword(call, pairs, changed->requirepass, DeferConfigReply(call, bus, lockout, note));
  }
  if (switches_aof) return call.node->settings().SetAndSwitchAof(pairs, DeferConfigReply(call, bus, lockout, note));
  const absl::Status status = call.node->settings().Set(pairs);
  call.session->state().closed_plain_port &= status.ok();
  if (!status.ok()) return call.reply->Error(std::string(status.message()));
  if (bus != nullptr) return DeferConfigReply(call, bus, lockout, note)(status);
  note();
  lockout.Finish();
  call.reply->Ok();
}

void ConfigRewriteCommand(Call& call) {
  if (!MaySaveUsers(call)) return;
  Config config = *call.node->config();
  call.node->acl()->Export(&config);
  const absl::Status status = ConfigRewrite(config);
  if (!status.ok()) return call.reply->Error(std::string(status.message()));
  if (const absl::Status saved = call.node->acl()->SaveRequirepass(config); !saved.ok()) {
    return call.reply->Error(
        "ERR The new requirepass will not survive a restart, because the ACL file overrides it and could not be "
        "updated: " +
        std::string(saved.message()));
  }
  if (call.node->catalog() != nullptr) call.node->catalog()->baseline().OnSaved();
  call.reply->Ok();
}

void ConfigResetstat(Call& call) {
  call.node->ResetStats();
  // The other loops reset their counters before they answer.
  call.loop->GatherLoops(
      call, [](Loop&) { return std::string(); }, [](ReplyWriter& reply, const auto&) { reply.Ok(); });
}

void ConfigHelp(Call& call) {
  static constexpr std::string_view kLines[] = {
      "GET <pattern>",
      "    Show the directives whose names fit any of the glob patterns.",
      "SET <directive> <value>",
      "    Change directives on this node; either all changes apply or none.",
      "RESETSTAT",
      "    Zero the cumulative counters of INFO.",
      "REWRITE",
      "    Update the file that the node started from with the current settings.",
  };
  ReplyHelp(call, "CONFIG", kLines);
}

constexpr uint32_t kConfigFlags = kFlagAdmin | kFlagNoscript | kFlagLoading | kFlagStale;
constexpr CommandSpec kConfigRows[] = {
    OnSession("get", -3, kConfigFlags, 0, ConfigGetCommand),
    OnSession("help", 2, kFlagLoading | kFlagStale, 0, ConfigHelp),
    OnSession("resetstat", 2, kConfigFlags, 0, ConfigResetstat),
    OnSession("rewrite", 2, kConfigFlags, 0, ConfigRewriteCommand),
    WithSecrets(Secrets::kConfigValues, OnSession("set", -4, kConfigFlags, 0, ConfigSetCommand)),
};
constexpr auto kConfigSubcommands = SubcommandsOf("config", kConfigRows);

}  // namespace

std::span<const CommandSpec> ConfigSubcommands() { return kConfigSubcommands; }

}  // namespace skein::node
