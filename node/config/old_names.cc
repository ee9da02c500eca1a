#include "node/config/old_names.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "bus/runtime/seeds.h"
#include "bus/runtime/state_file.h"
#include "bus/state/announced.h"
#include "node/config/text.h"

namespace skein::node {

void DropOldNames(Config* config, std::vector<std::string>* warnings) {
  if (std::string& ip = config->cluster_announce_ip; bus::MeansAnyAddress(ip)) {
    warnings->push_back(
        Cat("'cluster-announce-ip ", ip,
            "' is ignored because it is not a reachable address. Other nodes detect the address automatically"));
    ip.clear();
  }
  const auto is_seed = [](const std::string& word) { return bus::ParseSeeds({word}, 1).ok(); };
  std::vector<std::string>& seeds = config->cluster_seeds;
  if (bus::HostnameFault(config->cluster_announce_hostname).empty() &&
      bus::NodeNameFault(config->cluster_announce_human_nodename).empty() &&
      std::all_of(seeds.begin(), seeds.end(), is_seed)) {
    return;
  }
  if (config->cluster_enabled && !bus::MayHoldOldNames(bus::StatePath(config->dir, config->cluster_config_file))) {
    return;
  }
  const auto drop = [warnings](std::string_view directive, std::string* value, const std::string& fault) {
    if (fault.empty()) return;
    warnings->push_back(Cat("'", directive, " ", absl::Utf8SafeCEscape(*value), "' is ignored because it ", fault,
                            ". An older version accepted it, but other nodes could not read it"));
    value->clear();
  };
  drop("cluster-announce-hostname", &config->cluster_announce_hostname,
       bus::HostnameFault(config->cluster_announce_hostname));
  drop("cluster-announce-human-nodename", &config->cluster_announce_human_nodename,
       bus::NodeNameFault(config->cluster_announce_human_nodename));
  std::erase_if(seeds, [&](const std::string& word) {
    if (is_seed(word)) return false;
    warnings->push_back(Cat("'cluster-seeds ", word, "' is ignored because it is not a valid address or hostname"));
    return true;
  });
}

}  // namespace skein::node
