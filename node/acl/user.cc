#include "node/acl/user.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "node/acl/digest.h"
#include "node/config/text.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

constexpr size_t kHashLength = size_t{2} * SHA256_DIGEST_LENGTH;

std::string HashOf(const Login& login) {
  return absl::BytesToHexString(std::string(login.password.begin(), login.password.end()));
}

// >password, <password, #hash or !hash.
absl::Status ApplyPassword(std::string_view rule, UserRules* user) {
  const bool hashed = rule[0] == '#' || rule[0] == '!';
  const std::string hash = hashed ? std::string(rule.substr(1)) : HashOf(PasswordLogin(rule.substr(1)));
  if (hash.size() != kHashLength || hash.find_first_not_of("0123456789abcdef") != std::string::npos) {
    return absl::InvalidArgumentError(
        "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters");
  }
  if (rule[0] == '<' || rule[0] == '!') {
    if (std::erase(user->passwords, hash) != 0) return absl::OkStatus();
    return absl::InvalidArgumentError("The password you are trying to remove from the user does not exist");
  }
  user->nopass = false;
  if (std::ranges::count(user->passwords, hash) != 0) return absl::OkStatus();
  if (user->passwords.size() == kMaxAclItems) return TooManyAclItems();
  user->passwords.push_back(hash);
  return absl::OkStatus();
}

absl::Status AddSelector(std::string_view rules, const AclEnvironment& env, UserRules* user) {
  if (user->selectors.size() > kMaxAclItems) return TooManyAclItems();
  Selector selector(env.all_channels);
  for (const std::string& rule : SplitBlanks(rules)) {
    // In a file, such a pattern would end the selector.
    if (rule.ends_with(')')) return AclSyntaxError();
    if (absl::Status status = selector.Apply(rule, env.commands); !status.ok()) return status;
  }
  selector.Compile(env.commands);
  user->selectors.push_back(std::move(selector));
  return absl::OkStatus();
}

absl::Status ApplyRule(std::string_view rule, const AclEnvironment& env, UserRules* user) {
  if (rule.empty()) return absl::OkStatus();
  if (IsWord(rule, "on") || IsWord(rule, "off")) {
    user->enabled = IsWord(rule, "on");
  } else if (IsWord(rule, "nopass") || IsWord(rule, "resetpass")) {
    user->nopass = IsWord(rule, "nopass");
    user->passwords.clear();
  } else if (IsWord(rule, "sanitize-payload") || IsWord(rule, "skip-sanitize-payload")) {
    user->skip_sanitize = !IsWord(rule, "sanitize-payload");
  } else if (IsWord(rule, "clearselectors")) {
    user->selectors.erase(user->selectors.begin() + 1, user->selectors.end());
  } else if (IsWord(rule, "reset")) {
    *user = UserRules(env);
  } else if (std::string_view("><#!").find(rule[0]) != std::string_view::npos) {
    return ApplyPassword(rule, user);
  } else if (rule[0] == '(') {
    return AddSelector(rule.substr(1, rule.size() - 2), env, user);
  } else {
    return user->selectors.front().Apply(rule, env.commands);
  }
  return absl::OkStatus();
}

UserDigests DigestsOf(const std::string& name, const UserRules& rules) {
  std::string text;
  for (const Selector& selector : rules.selectors) Append(&text, selector.Describe(), "\n");
  UserDigests digests{.permissions = Digest64(text)};
  Append(&text, name, rules.enabled ? " on" : " off", rules.nopass ? " nopass" : "");
  digests.without_passwords = Digest64(text);
  std::vector<std::string> passwords = rules.passwords;
  std::ranges::sort(passwords);
  digests.whole = Digest64(Cat(text, " ", Join(passwords, " ")));
  digests.reaches_data = rules.enabled && std::ranges::any_of(rules.selectors, &Selector::ReachesData);
  return digests;
}

}  // namespace

std::optional<RuleError> UserRules::Apply(Args words, const AclEnvironment& env) {
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string_view first = words[i];
    std::string rule(first);
    while (rule.starts_with('(') && !rule.ends_with(')')) {
      if (++i == words.size()) return {{"", Cat("Unmatched parenthesis in acl selector starting at '", first, "'.")}};
      Append(&rule, " ", words[i]);
    }
    if (const absl::Status status = ApplyRule(rule, env, this); !status.ok())
      return {{rule, std::string(status.message())}};
  }
  selectors.front().Compile(env.commands);
  return std::nullopt;
}

std::vector<std::string_view> UserRules::Flags() const {
  std::vector<std::string_view> flags{enabled ? "on" : "off"};
  if (nopass) flags.emplace_back("nopass");
  flags.emplace_back(skip_sanitize ? "skip-sanitize-payload" : "sanitize-payload");
  return flags;
}

std::string UserRules::Describe() const {
  std::string text;
  for (const std::string_view flag : Flags()) Append(&text, flag, " ");
  for (const std::string& hash : passwords) Append(&text, "#", hash, " ");
  text += selectors.front().Describe();
  for (size_t i = 1; i < selectors.size(); ++i) Append(&text, " (", selectors[i].Describe(), ")");
  return text;
}

User::User(std::string name, uint64_t id, UserRules rules, uint64_t version, std::shared_ptr<const User> recheck)
    : name_(std::move(name)),
      id_(id),
      version_(version),
      recheck_(std::move(recheck)),
      rules_(std::move(rules)),
      digests_(DigestsOf(name_, rules_)),
      allows_all_(std::ranges::any_of(rules_.selectors, &Selector::allows_all)),
      state_(allows_all_ ? State::kUnrestricted : State::kRestricted) {}

Login PasswordLogin(std::string_view password) {
  Login login{Login::Kind::kPassword};
  static_assert(sizeof login.password == SHA256_DIGEST_LENGTH);
  SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(), login.password.data());
  return login;
}

uint64_t PasswordTag(const Login& login) { return Digest64(HashOf(login)); }

bool User::AcceptsTag(uint64_t tag) const {
  return rules_.nopass ||
         std::ranges::any_of(rules_.passwords, [tag](const std::string& hash) { return Digest64(hash) == tag; });
}

bool User::AcceptsPassword(std::string_view password) const { return Accepts(PasswordLogin(password)); }

bool User::Accepts(const Login& login) const {
  if (login.kind == Login::Kind::kNone) return true;
  if (login.kind != Login::Kind::kPassword)
    return rules_.enabled && (rules_.nopass || login.kind == Login::Kind::kVouched);
  const std::string hash = HashOf(login);
  const auto same = [&](const std::string& known) {
    return CRYPTO_memcmp(known.data(), hash.data(), kHashLength) == 0;
  };
  return rules_.enabled && (rules_.nopass || std::ranges::any_of(rules_.passwords, same));
}

Denial User::Check(const CommandSpec& spec, Args argv, uint32_t db) const {
  Denial furthest;
  for (const Selector& selector : rules_.selectors) {
    const Denial denial = selector.Check(spec, argv, db);
    if (!denial) {
      const bool copies = (spec.flags & kFlagAdmin) != 0 && CopiesAllKeys(spec);
      return copies && !MayCopyEverything() ? Denial{Denial::Reason::kKey} : Denial();
    }
    furthest = std::max(furthest, denial);
  }
  return furthest;
}

bool User::MayCopyEverything() const {
  return std::ranges::any_of(rules_.selectors, &Selector::ReadsEverything) ||
         std::ranges::none_of(rules_.selectors, &Selector::NamesKeysOrDatabases);
}

bool User::AllowsReading(uint32_t db, std::string_view key) const {
  return std::ranges::any_of(rules_.selectors,
                             [&](const Selector& selector) { return selector.AllowsReading(db, key); });
}

bool User::AllowsChannel(std::string_view channel, bool is_pattern) const {
  return std::ranges::any_of(rules_.selectors,
                             [&](const Selector& selector) { return selector.AllowsChannel(channel, is_pattern); });
}

}  // namespace skein::node
