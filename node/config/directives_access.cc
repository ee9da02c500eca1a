// The directives of access control. The rules of `user` lines are interpreted by node/acl.
#include "node/config/directives.h"
#include "node/config/text.h"
#include "storage/base/quoted_words.h"

namespace skein::node {
namespace {

using Words = std::vector<std::string>;

// As for every directive, the last line counts.
absl::Status ParseUser(const Words& words, Config* config) {
  // --user='name rule ...' arrives as one word.
  const Words line = words.size() == 1 ? SplitBlanks(words[0]) : words;
  if (line.empty()) return absl::InvalidArgumentError("wrong number of arguments");
  config->users[line[0]].assign(line.begin() + 1, line.end());
  return absl::OkStatus();
}

Words FormatUsers(const Config& config) {
  Words lines;
  for (const auto& [name, rules] : config.users) lines.push_back(Cat(QuoteWord(name), " ", JoinWords(rules)));
  return lines;
}

absl::Status ParseRename(const Words& words, Config* config) {
  const Words line = words.size() == 1 ? storage::SplitQuotedWords(words[0]).value_or(words) : words;
  if (line.size() != 2) return absl::InvalidArgumentError("wrong number of arguments");
  config->renamed_commands.emplace_back(line[0], line[1]);
  return absl::OkStatus();
}

Words FormatRenames(const Config& config) {
  Words lines;
  for (const auto& [from, to] : config.renamed_commands) lines.push_back(JoinWords({from, to}));
  return lines;
}

absl::Status ParseCertificateField(const Words& words, Config* config) {
  if (words.size() != 1) return absl::InvalidArgumentError("wrong number of arguments");
  for (const char* field : {"CN", "URI", "off"}) {
    if (!SameName(words[0], field)) continue;
    config->tls_auth_clients_user = field;
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("argument(s) must be one of the following: CN, URI, off");
}

Words FormatCertificateField(const Config& config) { return {config.tls_auth_clients_user}; }

}  // namespace

std::vector<Directive> internal::AccessDirectives() {
  using Type = Directive::Type;
  constexpr uint32_t kFileOnly =
      Directive::kHidden | Directive::kImmutable | Directive::kMultiLine | Directive::kSensitive;
  return {
      {.name = "user",
       .type = Type::kCustom,
       .flags = kFileOnly,
       .help = "NAME RULE ...: defines a user, as ACL SETUSER does.",
       .parse = ParseUser,
       .format = FormatUsers},
      {.name = "rename-command",
       .type = Type::kCustom,
       .flags = kFileOnly,
       .help = "COMMAND NAME: gives a command another name; an empty name disables it.",
       .parse = ParseRename,
       .format = FormatRenames},
      {.name = "aclfile",
       .flags = Directive::kImmutable,
       .field = &Config::aclfile,
       .help = "File that defines the users, for ACL LOAD and ACL SAVE."},
      {.name = "cluster-shared-state",
       .type = Type::kBool,
       .field = &Config::cluster_shared_state,
       .help =
           "Whether users, function libraries and shared settings belong to the whole cluster. Requires "
           "cluster-secret or tls-cluster. If it is unset, a new cluster that has one of them shares, and a node that "
           "joins a cluster does as that cluster does.",
       .given = &Config::cluster_shared_state_given},
      {.name = "cluster-local-state",
       .type = Type::kWords,
       .flags = Directive::kImmutable,
       .field = &Config::cluster_local_state,
       .help = "Users and settings that this node takes from its own configuration although cluster-shared-state is "
               "on, as user/NAME or setting/NAME."},
      {.name = "acl-pubsub-default",
       .type = Type::kEnum,
       .field = &Config::acl_pubsub_default,
       .choices = {"allchannels", "resetchannels"},
       .help = "Channel permissions that a new user starts with."},
      {.name = "acllog-max-len",
       .type = Type::kInteger,
       .field = &Config::acllog_max_len,
       .help = "Maximum number of entries in ACL LOG."},
      {.name = "tls-auth-clients-user",
       .type = Type::kCustom,
       .help = "Field of a client's certificate that names its user: CN, URI or off.",
       .parse = ParseCertificateField,
       .format = FormatCertificateField},
      {.name = "tracking-table-max-keys",
       .type = Type::kInteger,
       .field = &Config::tracking_table_max_keys,
       .help = "Maximum number of keys remembered for CLIENT TRACKING; 0: no limit."},
  };
}

}  // namespace skein::node
