// Keeps passwords, their hashes and other secrets out of what `config` and `acl` print.
#ifndef SKEIN_OPS_ADMIN_REDACTION_H_
#define SKEIN_OPS_ADMIN_REDACTION_H_

#include <string>
#include <string_view>
#include <vector>

namespace skein::admin {

// Judges by the lower-case name, so that it also covers other releases, Redis and Valkey.
bool IsSecretDirective(std::string_view name);

// Replaces secrets with "(secret 1)", "(secret 2)" and so on, which still shows which are equal.
class SecretLabels {
 public:
  std::string Label(std::string_view secret);

 private:
  std::vector<std::string> seen_;
};

// The rules of a line of ACL LIST, with labels in place of password hashes. The order of the hashes has no effect.
std::string RedactAclRules(std::string_view rules, SecretLabels* labels);
// An error of ACL SETUSER without the rule that it quotes, if that may hold a password.
std::string RedactAclError(std::string error);

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_REDACTION_H_
