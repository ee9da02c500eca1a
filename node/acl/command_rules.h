// The commands that a selector allows: rules such as +@read and -config|set, of which the last that matches decides.
#ifndef SKEIN_NODE_ACL_COMMAND_RULES_H_
#define SKEIN_NODE_ACL_COMMAND_RULES_H_

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "node/api/command.h"

namespace skein::node {

// All commands, without their subcommands.
using CommandTable = std::span<const CommandSpec* const>;

// The maximum number of passwords, of selectors, and of rules or patterns of one kind in a selector.
inline constexpr size_t kMaxAclItems = 10'000;
absl::Status AclSyntaxError();
absl::Status TooManyAclItems();

// Whether the command gives its client a copy of the data that no key pattern filters.
bool CopiesAllKeys(const CommandSpec& spec);

class CommandRules {
 public:
  // `rule` begins with + or -. Call Compile after the last one.
  absl::Status Add(std::string_view rule, CommandTable table);
  void Compile(CommandTable table);

  bool allows_all() const { return base_ && rules_.empty(); }
  bool Allows(const CommandSpec& spec, Args argv) const {
    return allows_all() || allowed_.contains(&spec) || AllowsFirstArgument(spec, argv);
  }
  // Begins with +@all or -@all.
  std::string Describe() const;
  // Whether it allows a command that copies all data, or that grants any permission.
  bool BypassesKeyPatterns() const;

 private:
  struct Rule {
    bool allow = false;
    std::string name;           // lower case: "get", "config|set", "@read" or "select|0"
    uint32_t category = 0;      // for a rule such as "@read"; 0 if Skein has no command in the category
    size_t first_argument = 0;  // offset of the argument in a name such as "select|0"; otherwise 0
  };

  static absl::Status Resolve(CommandTable table, Rule* rule);
  void Compile(const CommandSpec& spec, const CommandSpec& container);
  bool AllowsFirstArgument(const CommandSpec& spec, Args argv) const;

  bool base_ = false;
  std::vector<Rule> rules_;
  // Derived from the above.
  absl::flat_hash_set<const CommandSpec*> allowed_;
  std::vector<std::pair<const CommandSpec*, std::string>> first_arguments_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_COMMAND_RULES_H_
