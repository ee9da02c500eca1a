#include "node/acl/access_control.h"

#include "node/config/text.h"
#include "node/config/text_files.h"
#include "storage/base/wall_clock.h"

namespace skein::node {

using storage::MutexLock;

namespace {

UserRules MemberRules(CommandTable commands) {
  constexpr std::string_view kRules[] = {"on", "+logsync", "+cluster|slotflow"};
  UserRules rules({commands});
  rules.Apply(kRules, {commands});  // fails only in tests without these commands
  return rules;
}

// The version of the user that this login has to satisfy, or null.
const User* RecheckFor(const User& user, const Login& login) {
  const User* const recheck = user.recheck().get();
  return recheck != nullptr && login.user_version < recheck->version() ? recheck : nullptr;
}

// Whether a connection of the user `before` stays open now that `newest` has that name.
bool KeepsLogin(const User& before, const User& newest, const Login& login) {
  if (login.kind == Login::Kind::kNone && before.name() == kDefaultUser) return true;
  const User* const recheck = RecheckFor(newest, login);
  return newest.id() == before.id() && (recheck == nullptr || recheck->Accepts(login));
}

}  // namespace

AccessControl::AccessControl(CommandTable commands, CommandLookup lookup, DescribeClient describe_client)
    : commands_(commands),
      lookup_(lookup),
      describe_client_(describe_client),
      superuser_(std::make_shared<User>("(superuser)", kSuperuserId, ImplicitDefaultUser("", {commands}))),
      member_(std::make_shared<User>(std::string(kMemberUser), kMemberId, MemberRules(commands))),
      renames_(lookup) {}

absl::Status AccessControl::Start(const Config& config) {
  absl::StatusOr<CommandRenames> renames = CommandRenames::Of(config, lookup_);
  if (!renames.ok()) return renames.status();
  renames_ = *std::move(renames);
  Configure(config);
  if (absl::Status status = Load(config); !status.ok()) return status;
  administrators_.RememberConfigured();
  return absl::OkStatus();
}

void AccessControl::Configure(const Config& config) {
  all_channels_.store(config.acl_pubsub_default == "allchannels", std::memory_order_relaxed);
  log_.set_max_entries(config.acllog_max_len);
}

// ---- Users

UserPtr AccessControl::Find(std::string_view name) const {
  const MutexLock lock(&mutex_);
  const auto found = users_.find(name);
  return found == users_.end() ? nullptr : found->second;
}

std::vector<UserPtr> AccessControl::All() const {
  const MutexLock lock(&mutex_);
  std::vector<UserPtr> all;
  all.reserve(users_.size());
  for (const auto& [name, user] : users_) all.push_back(user);
  return all;
}

void AccessControl::Put(std::string_view name, UserRules rules, UserPtr recheck) {
  if (name == kDefaultUser) open_.store(rules.enabled && rules.nopass, std::memory_order_relaxed);
  UserPtr& user = users_[std::string(name)];
  if (user == nullptr) {
    user = std::make_shared<User>(std::string(name), next_id_++, std::move(rules));
    administrators_.Update(*user);
    return;
  }
  user->MarkOutdated();
  if (recheck == nullptr) recheck = user->recheck();
  const uint64_t id = user->rules().enabled && !rules.enabled ? next_id_++ : user->id();
  user = std::make_shared<User>(user->name(), id, std::move(rules), user->version() + 1, std::move(recheck));
  administrators_.Update(*user);
}

absl::Status AccessControl::SetUser(std::string_view name, Args rules) {
  const auto refuse = [](const std::string& why) { return absl::InvalidArgumentError("ERR " + why); };
  if (const absl::Status status = CheckUserName(name); !status.ok()) return refuse(std::string(status.message()));
  const AclEnvironment env = environment();
  const MutexLock lock(&mutex_);
  const auto old = users_.find(name);
  if (old == users_.end() && users_.size() >= kMaxUsers)
    return refuse(Cat("A node can have at most ", kMaxUsers, " users: delete unused ones first"));
  UserRules changed = old == users_.end() ? UserRules(env) : old->second->rules();
  if (const std::optional<RuleError> error = changed.Apply(rules, env)) {
    return refuse(error->rule.empty() ? error->reason
                                      : Cat("Error in ACL SETUSER modifier '", error->rule, "': ", error->reason));
  }
  Put(name, std::move(changed));
  return absl::OkStatus();
}

size_t AccessControl::DeleteUsers(Args names) {
  const MutexLock lock(&mutex_);
  size_t deleted = 0;
  for (const std::string_view name : names) {
    const auto found = users_.find(name);
    if (found == users_.end()) continue;
    found->second->MarkOutdated();
    administrators_.Remove(found->first);
    users_.erase(found);
    ++deleted;
  }
  return deleted;
}

void AccessControl::Update(UserDefinitions defined, const std::vector<std::string>& deleted) {
  const MutexLock lock(&mutex_);
  for (const std::string& name : deleted) {
    if (name == kDefaultUser) continue;
    administrators_.Remove(name);
    if (const auto old = users_.extract(name)) old.mapped()->MarkOutdated();
  }
  while (!defined.empty()) {
    auto user = defined.extract(defined.begin());
    Put(user.key(), std::move(user.mapped()));
  }
}

void AccessControl::RecheckLogins(const std::vector<std::string>& names) {
  const MutexLock lock(&mutex_);
  for (const std::string& name : names) {
    const auto found = users_.find(name);
    if (found == users_.end()) continue;
    const UserPtr user = found->second;
    Put(name, user->rules(), std::make_shared<User>(name, user->id(), user->rules(), user->version()));
  }
}

void AccessControl::SetRequirepass(const std::string& password) {
  const MutexLock lock(&mutex_);
  UserRules rules = users_.find(kDefaultUser)->second->rules();
  SetOnlyPassword(password, environment(), &rules);
  Put(kDefaultUser, std::move(rules));
  requirepass_unsaved_ = true;
}

absl::Status AccessControl::Load(const Config& config) {
  const MutexLock file_lock(&file_mutex_);
  absl::StatusOr<UserDefinitions> defined = ReadUserDefinitions(config, environment());
  if (!defined.ok()) return defined.status();
  const MutexLock lock(&mutex_);
  std::erase_if(users_, [&](const auto& entry) {
    entry.second->MarkOutdated();
    if (!defined->contains(entry.first)) administrators_.Remove(entry.first);
    return !defined->contains(entry.first);
  });
  for (auto& [name, rules] : *defined) Put(name, std::move(rules));
  requirepass_unsaved_ = false;
  return absl::OkStatus();
}

absl::Status AccessControl::Save(const std::string& path) const {
  const MutexLock file_lock(&file_mutex_);
  std::string text;
  for (const UserPtr& user : All()) Append(&text, "user ", user->name(), " ", user->rules().Describe(), "\n");
  return ReplaceTextFile(path, text);
}

absl::Status AccessControl::SaveRequirepass(const Config& config) {
  const MutexLock file_lock(&file_mutex_);
  {
    const MutexLock lock(&mutex_);
    if (config.aclfile.empty() || !requirepass_unsaved_) return absl::OkStatus();
  }
  const UserPtr saved = Find(kDefaultUser);
  absl::Status status = SaveDefaultPasswords(AclFilePath(config), saved->rules(), environment());
  const MutexLock lock(&mutex_);
  if (status.ok() && !saved->outdated()) requirepass_unsaved_ = false;
  return status;
}

void AccessControl::Export(Config* config) const {
  if (!config->aclfile.empty()) return;
  // Without a line for the default user, editing requirepass in the file keeps working.
  const std::string implicit = ImplicitDefaultUser(config->requirepass, environment()).Describe();
  config->users.clear();
  for (const UserPtr& user : All()) {
    const std::string rules = user->rules().Describe();
    if (user->name() != kDefaultUser || rules != implicit) config->users[user->name()] = SplitBlanks(rules);
  }
}

// ---- Sessions

void AccessControl::Reset(ClientState* client) const {
  UserPtr user = Find(kDefaultUser);
  const bool open = user->rules().enabled && user->rules().nopass;
  LogIn(std::move(user), {open ? Login::Kind::kNoPassword : Login::Kind::kNone}, client);
  client->authenticated = open;
}

void AccessControl::GrantAll(ClientState* client) const { LogIn(superuser_, {}, client); }

UserPtr AccessControl::Authenticate(std::string_view name, std::string_view password, std::string_view command,
                                    Session* session) {
  UserPtr user = Find(name);
  // The time taken does not show whether the user exists.
  if ((user != nullptr ? user : superuser_)->AcceptsPassword(password) && user != nullptr) return user;
  const bool queued = session != nullptr && session->state().queued >= 0;
  Record(Denial::Reason::kPassword, queued ? AclContext::kExec : AclContext::kTopLevel, std::string(command), name,
         session);
  return nullptr;
}

void AccessControl::AuthenticateByCertificate(const std::vector<std::string>& names, Session& session) {
  for (const std::string& name : names) {
    UserPtr user = Find(name);
    if (user != nullptr && user->rules().enabled)
      return LogIn(std::move(user), {Login::Kind::kVouched}, &session.state());
  }
  if (!names.empty()) Record(Denial::Reason::kCertificate, AclContext::kTopLevel, "", names.front(), &session);
}

bool AccessControl::Revokes(UserPtr user, const Login& login, const CommandSpec* stream) const {
  if (user->outdated() ? !Replace(&user, &login) : user->id() == kDeletedId) return true;
  const User* const recheck = RecheckFor(*user, login);
  if (recheck == nullptr) return false;
  if (!recheck->Accepts(login)) return true;
  if (stream == nullptr) return false;
  const std::string_view argv[] = {stream->name};
  return bool{recheck->Check(*stream, argv, 0)};
}

bool AccessControl::Replace(UserPtr* user, const Login* login) const {
  UserPtr newest = Find((*user)->name());
  const bool valid =
      newest != nullptr && (login != nullptr ? KeepsLogin(**user, *newest, *login) : newest->id() == (*user)->id());
  *user = valid ? std::move(newest) : std::make_shared<User>((*user)->name(), kDeletedId, UserRules({commands_}));
  return valid;
}

bool AccessControl::Replace(ClientState* client) const {
  if (!Replace(&client->account, &client->login)) return false;
  const User& user = *client->account;
  // The default user needed a password when the client connected. From now on, the client runs as that user.
  if (client->login.kind == Login::Kind::kNone && user.rules().enabled && user.rules().nopass)
    client->login = {Login::Kind::kNoPassword, user.version()};
  return true;
}

// ---- Denials

bool AccessControl::AuthorizePrefixes(const CommandSpec& spec, Args argv, std::span<const std::string> prefixes,
                                      bool writes, AclContext context, Session* session) {
  const User& user = *session->state().account;
  auto denied = prefixes.begin();
  for (const Selector& selector : user.rules().selectors) {
    if (selector.Check(spec, argv, 0)) continue;
    denied = std::ranges::find_if_not(prefixes,
                                      [&](const std::string& prefix) { return selector.AllowsPrefix(prefix, writes); });
    if (denied == prefixes.end()) return true;
  }
  Record(Denial::Reason::kKey, context, *denied + "*", user.name(), session);
  return false;
}

std::string AccessControl::Deny(const Denial& denial, const User& user, const CommandSpec& spec, Args argv,
                                AclContext context, Session* session) {
  Record(denial.reason, context, denial.Object(spec, argv), user.name(), session);
  return denial.Error(user.name(), spec, argv, context);
}

void AccessControl::Record(Denial::Reason reason, AclContext context, std::string object, std::string_view user,
                           Session* session) {
  const char* const where = context == AclContext::kTopLevel ? "toplevel"
                            : context == AclContext::kScript ? "lua"
                                                             : "multi";
  log_.Add({reason, where, std::move(object), std::string(user), session != nullptr ? describe_client_(*session) : ""},
           storage::WallClock());
}

}  // namespace skein::node
