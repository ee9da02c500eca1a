#include "node/acl/selector.h"

#include <algorithm>

#include "node/api/command_words.h"
#include "node/api/database_arguments.h"
#include "node/api/sort_arguments.h"
#include "node/config/text.h"
#include "node/util/glob.h"
#include "node/util/words.h"
#include "storage/base/database_id.h"

namespace skein::node {
namespace {

using Reason = Denial::Reason;

// A final star may also be escaped, or be part of a character class that is never closed. This errs towards false.
bool EndsWithWildcard(std::string_view glob) {
  return glob.ends_with('*') && !glob.ends_with("\\*") && glob.find('[') == std::string_view::npos;
}

absl::Status PatternAfterAll(std::string_view what, std::string_view items) {
  return absl::InvalidArgumentError(Cat("Adding a pattern after the * pattern (or the 'all", what,
                                        "' flag) is not valid and does not have any effect. Try 'reset", what,
                                        "' to start with an empty list of ", items));
}

}  // namespace

bool IsAclWord(std::string_view word) {
  return std::ranges::none_of(word, [](char c) { return c == ' ' || c == '\0' || (c >= '\t' && c <= '\r'); });
}

// ---- Rules

absl::Status Selector::Apply(std::string_view rule, CommandTable table) {
  if (rule.empty() || !IsAclWord(rule)) return AclSyntaxError();
  if (rule == "~*" || IsWord(rule, "allkeys") || IsWord(rule, "resetkeys")) {
    all_keys_ = !IsWord(rule, "resetkeys");
    keys_.clear();
  } else if (rule == "&*" || IsWord(rule, "allchannels") || IsWord(rule, "resetchannels")) {
    all_channels_ = !IsWord(rule, "resetchannels");
    channels_.clear();
  } else if (IsWord(rule, "alldbs")) {
    databases_.reset();
  } else if (IsWord(rule, "resetdbs")) {
    databases_.emplace();
  } else if (IsWord(rule.substr(0, 3), "db=")) {
    return SetDatabases(rule.substr(3));
  } else if (IsWord(rule, "allcommands") || IsWord(rule, "nocommands")) {
    return commands_.Add(IsWord(rule, "allcommands") ? "+@all" : "-@all", table);
  } else if (rule[0] == '+' || rule[0] == '-') {
    return commands_.Add(rule, table);
  } else if (rule[0] == '~' || rule[0] == '%') {
    return AddKeyPattern(rule);
  } else {
    return rule[0] == '&' ? AddChannelPattern(rule.substr(1)) : AclSyntaxError();
  }
  return absl::OkStatus();
}

absl::Status Selector::AddKeyPattern(std::string_view rule) {
  if (all_keys_) return PatternAfterAll("keys", "patterns");
  const size_t tilde = std::min(rule.find('~'), rule.size());
  uint8_t access = tilde == 0 ? kRead | kWrite : 0;
  for (size_t i = 1; i < tilde; ++i) {
    const char letter = UpperAscii(rule[i]);
    const uint8_t bit = letter == 'R' ? kRead : letter == 'W' ? kWrite : 0;
    if (bit == 0 || (access & bit) != 0) return AclSyntaxError();
    access |= bit;
  }
  if (access == 0) return AclSyntaxError();
  const std::string_view glob = rule.substr(std::min(tilde + 1, rule.size()));
  auto known = std::ranges::find(keys_, glob, &KeyPattern::glob);
  if (known == keys_.end()) {
    if (keys_.size() == kMaxAclItems) return TooManyAclItems();
    known = keys_.emplace(known, glob);
  }
  known->access |= access;
  return absl::OkStatus();
}

absl::Status Selector::AddChannelPattern(std::string_view glob) {
  if (all_channels_) return PatternAfterAll("channels", "channels");
  if (std::ranges::find(channels_, glob) != channels_.end()) return absl::OkStatus();
  if (channels_.size() == kMaxAclItems) return TooManyAclItems();
  channels_.emplace_back(glob);
  return absl::OkStatus();
}

absl::Status Selector::SetDatabases(std::string_view list) {
  std::vector<int64_t> ids;
  for (size_t begin = 0; begin <= list.size();) {
    const size_t end = std::min(list.find(',', begin), list.size());
    const int64_t id = ParseInteger(list.substr(begin, end - begin)).value_or(-1);
    if (id < 0) return AclSyntaxError();
    if (ids.size() == kMaxAclItems) return TooManyAclItems();
    ids.push_back(id);
    begin = end + 1;
  }
  std::ranges::sort(ids);
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  databases_ = std::move(ids);
  return absl::OkStatus();
}

// ---- Checks

Selector::KeyPattern::KeyPattern(std::string_view text)
    : glob(text), literal(std::min(text.find_first_of("*?[\\"), text.size())), is_prefix(text.substr(literal) == "*") {}

inline bool Selector::KeyPattern::Matches(std::string_view key) const {
  if (key.size() < literal) return false;
  // Most patterns differ from a key in the first character, which is too little for a call of memcmp.
  for (size_t i = 0; i < literal; ++i) {
    if (key[i] != glob[i]) return false;
  }
  return is_prefix || GlobMatch(glob, key);
}

inline bool Selector::AllowsOnlyKey(const CommandSpec& spec, Args argv) const {
  if (spec.keys.size() != 1) return false;
  const KeySpec& only = spec.keys.front();
  if (only.keyword != nullptr || only.by_keynum || only.index != 1 || only.last_key != 0) return false;
  for (const KeyPattern& pattern : keys_) {
    if (pattern.access == (kRead | kWrite) && pattern.Matches(argv[1])) return true;
  }
  return false;
}

Denial Selector::Check(const CommandSpec& spec, Args argv, uint32_t db) const {
  if (databases_.has_value()) {
    if (const Denial denial = CheckDatabases(spec, argv, db)) return denial;
  }
  if ((spec.flags & kFlagNoAuth) == 0 && !commands_.Allows(spec, argv)) return {Reason::kCommand};
  if ((spec.flags & kFlagPubsub) != 0) return all_channels_ ? Denial() : CheckChannels(spec, argv);
  return all_keys_ || AllowsOnlyKey(spec, argv) ? Denial() : CheckKeys(spec, argv);
}

bool Selector::AllowsKey(std::string_view key, uint32_t key_spec_flags) const {
  const bool reads = (key_spec_flags & KeySpec::kAccess) != 0;
  const bool writes = (key_spec_flags & (KeySpec::kInsert | KeySpec::kUpdate | KeySpec::kDelete)) != 0;
  const int needed = (reads ? kRead : 0) | (writes ? kWrite : 0);
  return std::ranges::any_of(
      keys_, [&](const KeyPattern& pattern) { return (pattern.access & needed) == needed && pattern.Matches(key); });
}

bool Selector::AllowsReading(uint32_t db, std::string_view key) const {
  return AllowsDatabase(db) && (all_keys_ || AllowsKey(key, KeySpec::kAccess));
}

bool Selector::AllowsPrefix(std::string_view prefix, bool writes) const {
  const int needed = kRead | (writes ? kWrite : 0);
  return all_keys_ || std::ranges::any_of(keys_, [&](const KeyPattern& pattern) {
           return (pattern.access & needed) == needed && EndsWithWildcard(pattern.glob) && pattern.Matches(prefix);
         });
}

bool Selector::AllowsReadingMatches(uint32_t db, std::string_view glob) const {
  if (GlobIsLiteral(glob)) return AllowsReading(db, glob);
  const auto is_same = [glob](const KeyPattern& each) { return each.glob == glob && (each.access & kRead) != 0; };
  return AllowsDatabase(db) &&
         (AllowsPrefix(GlobPrefix(glob), /*writes=*/false) || std::ranges::any_of(keys_, is_same));
}

bool Selector::AllowsDatabase(uint32_t db) const {
  return !databases_ || std::ranges::binary_search(*databases_, int64_t{storage::DatabaseNumber(db)});
}

bool Selector::ReadsAllNames() const {
  const auto is_all = [](const KeyPattern& pattern) { return pattern.glob == "*" && (pattern.access & kRead) != 0; };
  return all_keys_ || std::ranges::any_of(keys_, is_all);
}

bool Selector::ReadsSomeKeys() const {
  return all_keys_ || std::ranges::any_of(keys_, [](const KeyPattern& each) { return (each.access & kRead) != 0; });
}

Denial Selector::CheckKeys(const CommandSpec& spec, Args argv) const {
  Denial denial;
  ForEachKey(spec, argv, [&](uint32_t position, uint32_t flags) {
    if (!denial && !AllowsKey(argv[position], flags)) denial = {Reason::kKey, position};
  });
  // Only SORT and SORT_RO use keys that their arguments do not name.
  return !denial && !spec.keys.empty() && spec.keys.back().unknown ? CheckSortPatterns(argv) : denial;
}

Denial Selector::CheckSortPatterns(Args argv) const {
  if (ReadsAllNames()) return {};
  const SortArguments found = FindSortArguments(argv);
  const auto [earlier, later] = std::minmax(found.first_get, found.first_key_pattern);
  const uint32_t denied = earlier != 0 ? earlier : later;
  return denied == 0 ? Denial{} : Denial{Reason::kSortPattern, denied};
}

bool Selector::AllowsChannel(std::string_view channel, bool is_pattern) const {
  const auto matches = [&](std::string_view glob) { return is_pattern ? glob == channel : GlobMatch(glob, channel); };
  return all_channels_ || std::ranges::any_of(channels_, matches);
}

Denial Selector::CheckChannels(const CommandSpec& spec, Args argv) const {
  const std::string_view name = spec.name;
  if (spec.parent != nullptr || name.ends_with("unsubscribe")) return {};
  const size_t end = name.ends_with("publish") ? 2 : argv.size();
  for (uint32_t i = 1; i < end; ++i) {
    if (!AllowsChannel(argv[i], name == "psubscribe")) return {Reason::kChannel, i};
  }
  return {};
}

Denial Selector::CheckDatabases(const CommandSpec& spec, Args argv, uint32_t db) const {
  const auto allowed = [this](int64_t id) {
    return !databases_ || std::ranges::binary_search(*databases_, id & ~int64_t{storage::kWholeDatabase});
  };
  const std::string name = FullName(spec);
  constexpr std::string_view kOnAll[] = {"flushall", "cluster|flushslot", "cluster|migrateslots", "cluster|slotflow",
                                         "cluster|cancelslotmigrations"};
  if (std::ranges::count(kOnAll, name) != 0) return {Reason::kDatabase};
  for (const uint32_t position : DatabaseArguments(name, argv)) {
    // The command itself rejects what is not a number.
    const std::optional<int64_t> id = ParseInteger(argv[position]);
    if (id.has_value() && !allowed(*id)) return {Reason::kDatabase, position};
  }
  const bool uses_selected = name != "swapdb" && (name == "watch" || RunsScript(spec) || name.ends_with("keysinslot") ||
                                                  (CategoriesOf(spec) & (kAclKeyspace | kAclRead | kAclWrite)) != 0);
  return uses_selected && !allowed(db) ? Denial{Reason::kDatabase} : Denial();
}

// ---- Descriptions

std::string Selector::DescribeKeys() const {
  if (all_keys_) return "~*";
  std::vector<std::string> rules;
  for (const KeyPattern& pattern : keys_) {
    // A plain ~* would not accept the patterns after it when it is read back.
    const char* const both = pattern.glob == "*" && keys_.size() > 1 ? "%RW~" : "~";
    rules.push_back(Cat(pattern.access == kRead ? "%R~" : pattern.access == kWrite ? "%W~" : both, pattern.glob));
  }
  return Join(rules, " ");
}

std::string Selector::DescribeChannels() const {
  return all_channels_ ? "&*" : channels_.empty() ? "" : Cat("&", Join(channels_, " &"));
}

std::string Selector::DescribeDatabases() const {
  if (!databases_.has_value()) return "";
  std::string text;
  for (const int64_t id : *databases_) Append(&text, text.empty() ? "db=" : ",", id);
  return text.empty() ? "resetdbs" : text;
}

std::string Selector::Describe() const {
  std::vector<std::string> parts{DescribeKeys(), all_channels_ ? "" : "resetchannels", DescribeChannels(),
                                 DescribeDatabases(), DescribeCommands()};
  std::erase(parts, "");
  return Join(parts, " ");
}

}  // namespace skein::node
