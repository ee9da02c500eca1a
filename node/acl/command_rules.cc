#include "node/acl/command_rules.h"

#include <algorithm>

#include "node/api/command_words.h"
#include "node/api/unsupported_commands.h"
#include "node/config/text.h"
#include "node/util/words.h"

namespace skein::node {
namespace {

// Categories of Redis whose commands are out of scope. Rules may name them, so that its ACL files load.
constexpr std::string_view kForeignCategories[] = {"@array", "@cms", "@cuckoo", "@tdigest", "@timeseries", "@topk"};

absl::Status UnknownName() { return absl::InvalidArgumentError("Unknown command or category name in ACL"); }

const CommandSpec* FindByName(CommandTable table, std::string_view name) {
  const size_t bar = name.find('|');
  const auto found = std::ranges::find(table, name.substr(0, bar), &CommandSpec::name);
  if (found == table.end()) return nullptr;
  if (bar == std::string_view::npos) return *found;
  const auto sub = std::ranges::find((*found)->subcommands, name.substr(bar + 1), &CommandSpec::name);
  return sub == (*found)->subcommands.end() ? nullptr : &*sub;
}

// Whether a rule for a command that Redis or Valkey nodes send each other also applies to `name`, which Skein nodes
// send instead. The usual rules for a replication user therefore work unchanged.
bool StandsFor(std::string_view rule, bool allow, std::string_view name) {
  if (name == "logsync") return rule == "psync";
  if (name == "cluster|slotflow") return rule == "cluster|syncslots";
  return name == "cluster|myid" && allow && (rule == "psync" || rule == "logsync");
}

}  // namespace

absl::Status AclSyntaxError() { return absl::InvalidArgumentError("Syntax error"); }

bool CopiesAllKeys(const CommandSpec& spec) {
  constexpr std::string_view kNames[] = {"sync", "psync", "logsync", "slotflow"};
  return std::ranges::count(kNames, std::string_view(spec.name)) != 0;
}

absl::Status TooManyAclItems() {
  return absl::InvalidArgumentError(Cat("A user can have at most ", kMaxAclItems, " entries of this kind"));
}

absl::Status CommandRules::Resolve(CommandTable table, Rule* rule) {
  const std::string_view name = rule->name;
  if (name.starts_with('@')) {
    const auto* const known = std::ranges::find(kAclCategoryWords, name, &FlagWord::word);
    if (known != std::end(kAclCategoryWords)) rule->category = known->flag;
    return rule->category != 0 || std::ranges::count(kForeignCategories, name) != 0 ? absl::OkStatus() : UnknownName();
  }
  if (FindByName(table, name) != nullptr || !UnsupportedReason(name).empty()) return absl::OkStatus();
  const size_t bar = name.rfind('|');
  const CommandSpec* const spec = bar == std::string_view::npos ? nullptr : FindByName(table, name.substr(0, bar));
  if (!rule->allow) return UnknownName();
  // Stored ACL files may grant any name with these prefixes. Unlike a misspelt denial, such a grant exposes nothing.
  if (spec == nullptr) return name.starts_with("json.") || name.starts_with("bf.") ? absl::OkStatus() : UnknownName();
  if (spec->parent != nullptr) return absl::InvalidArgumentError("Allowing first-arg of a subcommand is not supported");
  if (bar + 1 == name.size()) return AclSyntaxError();
  if (!spec->subcommands.empty()) return UnknownName();
  rule->first_argument = bar + 1;
  return absl::OkStatus();
}

absl::Status CommandRules::Add(std::string_view text, CommandTable table) {
  Rule rule{.allow = text[0] == '+', .name = LowerAscii(text.substr(1))};
  if (rule.name == "@all") {
    base_ = rule.allow;
    rules_.clear();
    return absl::OkStatus();
  }
  if (absl::Status status = Resolve(table, &rule); !status.ok()) return status;
  const std::string subcommands = rule.name + "|";
  std::erase_if(rules_, [&](const Rule& old) { return old.name == rule.name || old.name.starts_with(subcommands); });
  if (rules_.size() == kMaxAclItems) return TooManyAclItems();
  rules_.push_back(std::move(rule));
  return absl::OkStatus();
}

void CommandRules::Compile(CommandTable table) {
  allowed_.clear();
  first_arguments_.clear();
  if (rules_.empty()) return;
  for (const CommandSpec* spec : table) {
    Compile(*spec, *spec);
    for (const CommandSpec& sub : spec->subcommands) Compile(sub, *spec);
  }
}

void CommandRules::Compile(const CommandSpec& spec, const CommandSpec& container) {
  const std::string name = FullName(spec);
  const uint32_t categories = CategoriesOf(spec) | CategoriesOf(container);
  bool allowed = base_;
  for (auto rule = rules_.rbegin(); rule != rules_.rend(); ++rule) {
    if (rule->first_argument != 0) {
      if (rule->name.compare(0, rule->first_argument - 1, name) == 0)
        first_arguments_.emplace_back(&spec, rule->name.substr(rule->first_argument));
    } else if ((rule->category & categories) != 0 || rule->name == name || rule->name == container.name ||
               StandsFor(rule->name, rule->allow, name)) {
      allowed = rule->allow;
      break;
    }
  }
  if (allowed) allowed_.insert(&spec);
}

bool CommandRules::AllowsFirstArgument(const CommandSpec& spec, Args argv) const {
  const auto matches = [&](const auto& entry) { return entry.first == &spec && IsWord(argv[1], entry.second); };
  return argv.size() > 1 && std::ranges::any_of(first_arguments_, matches);
}

bool CommandRules::BypassesKeyPatterns() const {
  const auto bypasses = [](const CommandSpec* spec) {
    return CopiesAllKeys(*spec) || std::string_view(spec->name) == "setuser";
  };
  return allows_all() || std::any_of(allowed_.begin(), allowed_.end(), bypasses);
}

std::string CommandRules::Describe() const {
  std::string text = base_ ? "+@all" : "-@all";
  for (const Rule& rule : rules_) Append(&text, rule.allow ? " +" : " -", rule.name);
  return text;
}

}  // namespace skein::node
