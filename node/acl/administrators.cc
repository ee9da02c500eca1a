#include "node/acl/administrators.h"

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <string_view>
#include <utility>

#include "node/acl/user_definitions.h"

namespace skein::node {
namespace {

void AddProvableHashes(const std::vector<std::string>& hashes, std::vector<std::string>* list) {
  for (const std::string& hash : hashes) {
    if (list->size() == bus::kMaxSecrets) return;
    // A placeholder such as #000...0 matches no password, but anybody could prove it.
    const bool placeholder = hash.find_first_not_of(hash.front()) == std::string::npos;
    if (!placeholder && std::ranges::count(*list, hash) == 0) list->push_back(hash);
  }
}

}  // namespace

bool Administrators::Includes(const User& user) const {
  const auto may_run = [&](std::initializer_list<std::string_view> words) {
    const Args argv(words.begin(), words.size());
    const CommandSpec* const spec = lookup_(argv);
    return spec != nullptr && !user.Check(*spec, argv, 0);
  };
  if (!user.rules().enabled) return false;
  return user.allows_all() || (may_run({"cluster", "meet", "ip", "port"}) &&
                               (may_run({"acl", "setuser", "name"}) || may_run({"config", "set", "name", "value"})));
}

void Administrators::Update(const User& user) {
  const bool included = Includes(user);
  const storage::MutexLock lock(&mutex_);
  Erase(user.name());
  if (!included) return;
  cached_ = nullptr;
  if (user.rules().nopass) without_password_.insert(user.name());
  std::vector<std::string> hashes;
  AddProvableHashes(user.rules().passwords, &hashes);
  if (!hashes.empty()) hashes_[user.name()] = std::move(hashes);
}

void Administrators::Remove(const std::string& name) {
  const storage::MutexLock lock(&mutex_);
  Erase(name);
}

void Administrators::Erase(const std::string& name) {
  if (without_password_.erase(name) != 0) cached_ = nullptr;
  const auto erased = hashes_.extract(name);
  if (erased.empty()) return;
  cached_ = nullptr;
  AddProvableHashes(std::exchange(former_, erased.mapped()), &former_);
}

void Administrators::RememberConfigured() {
  const storage::MutexLock lock(&mutex_);
  configured_ = CurrentHashes();
}

std::vector<std::string> Administrators::CurrentHashes() const {
  std::vector<std::string> list;
  if (const auto found = hashes_.find(kDefaultUser); found != hashes_.end()) list = found->second;
  for (auto user = hashes_.begin(); user != hashes_.end() && list.size() < bus::kMaxSecrets; ++user) {
    AddProvableHashes(user->second, &list);
  }
  return list;
}

bus::AdministratorPasswordsPtr Administrators::passwords() const {
  const storage::MutexLock lock(&mutex_);
  if (cached_ != nullptr) return cached_;
  auto made = std::make_shared<bus::AdministratorPasswords>();
  std::vector<std::string> hashes = CurrentHashes();
  made->open = !without_password_.empty();
  made->accepted = hashes.size();
  AddProvableHashes(configured_, &hashes);
  AddProvableHashes(former_, &hashes);
  made->hashes = bus::Secrets::Create(hashes).value();
  cached_ = std::move(made);
  return cached_;
}

}  // namespace skein::node
