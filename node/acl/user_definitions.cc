#include "node/acl/user_definitions.h"

#include "glog/logging.h"
#include "node/config/text.h"
#include "node/config/text_files.h"
#include "storage/base/text_file.h"
#include "storage/base/utf8.h"

namespace skein::node {
namespace {

// `words`: the name, then the rules.
absl::Status Define(const std::vector<std::string>& words, const AclEnvironment& env, UserDefinitions* users) {
  const std::string& name = words.front();
  const std::string shown_name = storage::VisibleExcerpt(name);
  if (absl::Status status = CheckUserName(name); !status.ok()) return status;
  if (users->size() == kMaxUsers) return absl::InvalidArgumentError(Cat("more than ", kMaxUsers, " users"));
  const auto [user, added] = users->try_emplace(name, env);
  if (!added) return absl::InvalidArgumentError(Cat("Duplicate user '", shown_name, "' found"));
  const std::vector<std::string_view> rules(words.begin() + 1, words.end());
  const std::optional<RuleError> error = user->second.Apply(rules, env);
  if (!error.has_value()) return absl::OkStatus();
  // Any other word may be a password that lacks its '>'.
  const bool shown = error->rule.find_first_of("+-~%&") == 0;
  const std::string rule = shown ? Cat("rule '", storage::VisibleExcerpt(error->rule), "'") : "a rule";
  return absl::InvalidArgumentError(Cat("Error in ", rule, " of user '", shown_name, "': ", error->reason));
}

// Warns about a valid definition that probably does not mean what it seems to. `where` is its place, for the log.
void WarnOfStrayCharacters(std::string_view where, const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    const bool password = word.starts_with('>');
    const std::string warning =
        storage::StrayCharacterWarning(password ? "a password" : "a name or rule", word.substr(password ? 1 : 0));
    if (warning.empty()) continue;
    LOG(WARNING) << where << ": " << warning;
    return;
  }
}

absl::Status ReadAclFile(const std::string& path, const AclEnvironment& env, UserDefinitions* users) {
  const absl::StatusOr<std::string> text = storage::ReadTextFile(path, "ACL file", kMaxTextFileBytes);
  if (!text.ok()) return text.status();
  size_t number = 0;
  for (const std::string_view line : storage::SplitLines(*text)) {
    ++number;
    const std::vector<std::string> words = SplitBlanks(line);
    if (words.empty() || words[0].starts_with('#')) continue;
    const absl::Status status =
        words[0] == "user" && words.size() > 1
            ? Define({words.begin() + 1, words.end()}, env, users)
            : absl::InvalidArgumentError("the line should start with user keyword followed by the username");
    const std::string where = Cat(path, ":", number);
    if (!status.ok()) {
      return WithInvisibleCause(absl::InvalidArgumentError(Cat(where, ": ", std::string(status.message()))), line);
    }
    WarnOfStrayCharacters(where, words);
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckUserName(std::string_view name) {
  if (name.empty()) return absl::InvalidArgumentError("Usernames can't be empty");
  return IsAclWord(name) ? absl::OkStatus()
                         : absl::InvalidArgumentError("Usernames can't contain spaces or null characters");
}

void SetOnlyPassword(const std::string& password, const AclEnvironment& env, UserRules* user) {
  const std::string rule = password.empty() ? "nopass" : ">" + password;
  const std::string_view rules[] = {"resetpass", rule};
  CHECK(!user->Apply(rules, env).has_value());
}

UserRules ImplicitDefaultUser(const std::string& requirepass, const AclEnvironment& env) {
  constexpr std::string_view kEverything[] = {"on", "~*", "&*", "+@all"};
  UserRules user(env);
  CHECK(!user.Apply(kEverything, env).has_value());
  SetOnlyPassword(requirepass, env, &user);
  return user;
}

std::string AclFilePath(const Config& config) {
  if (config.aclfile.starts_with('/')) return config.aclfile;
  return Cat(config.home.empty() ? config.dir : config.home, "/", config.aclfile);
}

absl::StatusOr<UserDefinitions> ReadUserDefinitions(const Config& config, const AclEnvironment& env,
                                                    bool* has_default) {
  UserDefinitions users;
  if (!config.aclfile.empty()) {
    if (!config.users.empty()) {
      return absl::InvalidArgumentError("'aclfile' and 'user' lines cannot be combined: move the users into one place");
    }
    if (absl::Status status = ReadAclFile(AclFilePath(config), env, &users); !status.ok()) return status;
  }
  for (const auto& [name, rules] : config.users) {
    std::vector<std::string> words{name};
    words.insert(words.end(), rules.begin(), rules.end());
    if (const absl::Status status = Define(words, env, &users); !status.ok()) {
      return WithInvisibleCause(absl::InvalidArgumentError(Cat("'user': ", std::string(status.message()))),
                                Join(words, " "));
    }
    WarnOfStrayCharacters(Cat("'user ", storage::VisibleExcerpt(name), "'"), words);
  }
  const auto [user, added] = users.try_emplace(std::string(kDefaultUser), ImplicitDefaultUser(config.requirepass, env));
  if (has_default != nullptr) *has_default = !added;
  LOG_IF(WARNING, !added && !config.requirepass.empty() && user->second.enabled && user->second.nopass)
      << "requirepass has no effect, and clients need no password: the rules of the user 'default' say nopass";
  return users;
}

absl::Status SaveDefaultPasswords(const std::string& path, const UserRules& current, const AclEnvironment& env) {
  const absl::StatusOr<std::string> before = storage::ReadTextFile(path, "ACL file", kMaxTextFileBytes);
  if (!before.ok()) return before.status();
  UserDefinitions users;
  std::string text;
  bool changed = false;
  for (const std::string_view line : storage::SplitLines(*before)) {
    const std::vector<std::string> words = SplitBlanks(line);
    if (words.size() < 2 || words[0] != "user" || words[1] != kDefaultUser) {
      Append(&text, line, "\n");
      continue;
    }
    if (absl::Status status = Define({words.begin() + 1, words.end()}, env, &users); !status.ok()) return status;
    UserRules& saved = users.begin()->second;
    changed = saved.nopass != current.nopass || saved.passwords != current.passwords;
    saved.nopass = current.nopass;
    saved.passwords = current.passwords;
    Append(&text, "user default ", saved.Describe(), "\n");
  }
  return changed ? ReplaceTextFile(path, text) : absl::OkStatus();
}

}  // namespace skein::node
