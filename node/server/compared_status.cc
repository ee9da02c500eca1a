#include "node/server/compared_status.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "bus/diagnosis/diagnosis.h"
#include "node/acl/digest.h"
#include "node/catalog/entries.h"
#include "node/config/common_directives.h"

namespace skein::node {
namespace {

constexpr size_t kMaxListedBytes = size_t{24} << 10;

// Helper accounts, such as the Helm chart's, may have a password for each node.
uint64_t ComparedDigest(const User& user) {
  return user.digests().reaches_data ? user.digests().whole : user.digests().without_passwords;
}

void ListUser(const User& user, uint64_t digest, proto::AccessRules::User* out) {
  out->set_name(user.name());
  out->set_digest(digest);
  out->set_enabled(user.rules().enabled);
  out->set_nopass(user.rules().nopass);
  for (const std::string& hash : user.rules().passwords) out->add_passwords(Digest64(user.name() + hash));
  out->set_permissions(user.digests().permissions);
  out->set_unrestricted(user.allows_all());
  out->set_reaches_data(user.digests().reaches_data);
}

void AddUsers(const AccessControl& acl, const Config& config, proto::AccessRules* out) {
  std::vector<UserPtr> users = acl.All();
  std::iter_swap(users.begin(), std::ranges::find(users, kDefaultUser, &User::name));
  size_t bytes = 0;
  for (const UserPtr& user : users) {
    const uint64_t digest = IsLocalEntry(config, kUserPrefix, user->name()) ? 0 : ComparedDigest(*user);
    out->set_users(out->users() + digest);
    if (user->digests().reaches_data) out->set_data_users(out->data_users() + user->digests().whole);
    bytes += 32 + user->name().size() + 8 * user->rules().passwords.size();
    if (bytes <= kMaxListedBytes) ListUser(*user, digest, out->add_user());
  }
  out->set_incomplete(bytes > kMaxListedBytes);
}

void AddOtherSettings(const Config& config, proto::NodeStatus* status) {
  static const auto* const defaults = [] {
    auto* const values = new std::vector<std::pair<const Directive*, std::string>>;
    const Config standard;
    for (const Directive& directive : Directives()) {
      if (IsCommonDirective(directive) &&
          std::ranges::count(bus::kSharedSettings, directive.name, &bus::SharedSetting::name) == 0) {
        values->emplace_back(&directive, DirectiveValue(directive, standard));
      }
    }
    return values;
  }();
  for (const auto& [directive, standard] : *defaults) {
    std::string value = DirectiveValue(*directive, config);
    if (value == standard) continue;
    proto::NodeStatus::Setting* const setting = status->add_other_setting();
    setting->set_name(std::string(directive->name));
    setting->set_value(std::move(value));
  }
}

}  // namespace

void AddComparedStatus(const AccessControl& acl, const LibrarySources& libraries, const Config& config,
                       proto::NodeStatus* status) {
  AddUsers(acl, config, status->mutable_access());
  status->set_libraries(libraries.digest());
  AddOtherSettings(config, status);
}

void AddSharedStateStatus(const CatalogService& catalog, proto::NodeStatus* status) {
  const CatalogReport report = catalog.report();
  status->mutable_shared_state()->set_active(report.active);
  status->mutable_shared_state()->set_problem(report.waits_long ? report.waiting_for : catalog.error());
}

}  // namespace skein::node
