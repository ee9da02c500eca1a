#include "node/config/change.h"

#include <algorithm>
#include <set>

#include "node/config/check.h"
#include "node/config/directives.h"
#include "node/config/text.h"
#include "node/config/tls_only.h"

namespace skein::node {
namespace {

absl::Status ReplaceValue(const Directive& directive, const std::string& value, Config* config) {
  absl::Status status;
  if (directive.Is(Directive::kAppends)) status = ApplyDirective(directive, {""}, config);
  return status.ok() ? ApplyDirective(directive, {value}, config) : status;
}

// The bus stays on its port, so the configuration must no longer derive another one.
void KeepBusPort(const Config& base, Config* config) {
  if (config->cluster_enabled && BusPort(*config) != BusPort(base)) config->cluster_port = BusPort(base);
}

}  // namespace

absl::Status SetFailed(std::string_view name, std::string_view why) {
  return absl::InvalidArgumentError(Cat("ERR CONFIG SET failed (possibly related to argument '", name, "') - ", why));
}

ConfigPairs ConfigGet(const Config& config, const std::string& pattern) {
  ConfigPairs found;
  for (const Directive& d : Directives()) {
    if (d.Is(Directive::kHidden)) continue;
    for (const std::string_view name : {d.name, d.alias}) {
      if (!name.empty() && MatchName(pattern, std::string(name))) found.emplace_back(name, DirectiveValue(d, config));
    }
  }
  std::sort(found.begin(), found.end());
  return found;
}

absl::StatusOr<Config> ConfigSet(const Config& base, const ConfigPairs& pairs, std::string_view from) {
  // Names are looked at before values, so that a reply never depends on a value where the name is wrong already.
  std::vector<const Directive*> directives;
  DirectiveSet seen;
  for (const auto& [name, value] : pairs) {
    const Directive* const d = FindDirective(name);
    if (d == nullptr ||
        (d->Is(Directive::kHidden) && (d->role != Directive::Role::kBound || d->Is(Directive::kImmutable)))) {
      return absl::InvalidArgumentError(Cat("ERR Unknown option or number of arguments for CONFIG SET - '", name, "'"));
    }
    if (d->Is(Directive::kImmutable)) return SetFailed(name, "can't set immutable config");
    if (d->Is(Directive::kProtected) && !Allows(base.enable_protected_configs, from)) {
      return SetFailed(name, "can't set protected config");
    }
    if (!seen.insert(d).second) return SetFailed(name, "duplicate parameter");
    directives.push_back(d);
  }
  Config config = base;
  for (size_t i = 0; i < pairs.size(); ++i) {
    absl::Status status = ReplaceValue(*directives[i], pairs[i].second, &config);
    if (status.ok() && directives[i]->name == "dir") status = CheckFolder(&config);
    if (!status.ok()) return SetFailed(pairs[i].first, std::string(status.message()));
  }
  if ((config.cluster_primaries == 0) != (base.cluster_primaries == 0)) {
    return SetFailed("cluster-primaries", "a change from or to 0 needs a restart");
  }
  KeepBusPort(base, &config);
  if (const absl::Status status = FollowClosedPort(base, seen, &config); !status.ok()) {
    return SetFailed("port", std::string(status.message()));
  }
  if (const absl::Status status = CheckCombinations(config); !status.ok()) {
    return SetFailed(pairs.back().first, std::string(status.message()));
  }
  return config;
}

Config RepeatConfigSet(const Config& current, const ConfigPairs& pairs, const Config& accepted) {
  Config config = current;
  DirectiveSet given;
  for (const auto& [name, value] : pairs) {
    const Directive& directive = *FindDirective(name);
    given.insert(&directive);
    ReplaceValue(directive, value, &config).IgnoreError();  // ConfigSet has parsed the same value
    if (directive.name == "dir") config.dir = accepted.dir;
  }
  KeepBusPort(current, &config);
  FollowClosedPort(current, given, &config).IgnoreError();  // ConfigSet has checked this too
  return config;
}

}  // namespace skein::node
