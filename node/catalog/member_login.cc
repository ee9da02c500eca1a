#include "node/catalog/member_login.h"

#include <algorithm>

#include "node/acl/access_control.h"

namespace skein::node {
namespace {

bus::Introduction AboutMemberLogin() {
  bus::Introduction about;
  about.purpose = "member login";
  return about;
}

}  // namespace

std::vector<std::string> MemberLoginCommand(const Config& config, const bus::Secrets* secrets) {
  if (!config.cluster_shared_state || secrets == nullptr) return {};
  const bus::Proof proof = secrets->Prove(0, bus::TrustRole::kDialler, AboutMemberLogin());
  return {"AUTH", std::string(kMemberUser), std::string(proof.begin(), proof.end())};
}

bool IsMemberPassword(const Config& config, const bus::Secrets* secrets, std::string_view password) {
  bus::Proof proof{};
  if (!config.cluster_shared_state || secrets == nullptr || password.size() != proof.size()) return false;
  std::ranges::copy(password, proof.begin());
  return secrets->Check(bus::TrustRole::kDialler, AboutMemberLogin(), proof) >= 0;
}

}  // namespace skein::node
