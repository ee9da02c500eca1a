#include "node/catalog/member_login.h"

#include <algorithm>
#include <utility>

#include "node/acl/access_control.h"
#include "node/config/check.h"

namespace skein::node {
namespace {

bus::Introduction AboutMemberLogin() {
  bus::Introduction about;
  about.purpose = "member login";
  return about;
}

}  // namespace

bool UsesMemberLogin(const Config& config, const bus::TopologyNode& peer) {
  if (!config.cluster_shared_state) return false;
  return HasClusterSecret(config) || (config.tls_cluster && !peer.identity->member_key.empty());
}

std::vector<std::string> MemberLoginCommand(const Config& config, const bus::Secrets* secrets,
                                            std::string_view own_id) {
  if (!config.cluster_shared_state || secrets == nullptr) return {};
  const bus::Proof proof = secrets->Prove(0, bus::TrustRole::kDialler, AboutMemberLogin());
  std::string password(proof.begin(), proof.end());
  if (!HasClusterSecret(config)) password += own_id;
  return {"AUTH", std::string(kMemberUser), std::move(password)};
}

std::string_view MemberIdIn(std::string_view password) {
  return password.substr(std::min(password.size(), bus::kProofBytes));
}

bool IsMemberPassword(const Config& config, const bus::Secrets* secrets, std::string_view password) {
  bus::Proof proof{};
  if (!config.cluster_shared_state || secrets == nullptr || password.size() < proof.size()) return false;
  std::ranges::copy(password.substr(0, proof.size()), proof.begin());
  return secrets->Check(bus::TrustRole::kDialler, AboutMemberLogin(), proof) >= 0;
}

}  // namespace skein::node
