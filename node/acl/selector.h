// One set of permissions: commands, keys, channels and databases. A command runs if one selector allows all it does.
// Source: the Redis documentation, "ACL"; database permissions are Valkey's.
#ifndef SKEIN_NODE_ACL_SELECTOR_H_
#define SKEIN_NODE_ACL_SELECTOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "node/acl/command_rules.h"
#include "node/acl/denial.h"

namespace skein::node {

// Names and patterns are stored in files whose words are separated by white space.
bool IsAclWord(std::string_view word);

class Selector {
 public:
  // Allows nothing, except perhaps all channels (acl-pubsub-default).
  explicit Selector(bool all_channels) : all_channels_(all_channels) {}

  // Call Compile after the last rule. The error's message is the reason alone.
  absl::Status Apply(std::string_view rule, CommandTable table);
  void Compile(CommandTable table) { commands_.Compile(table); }

  bool allows_all() const { return all_keys_ && all_channels_ && !databases_.has_value() && commands_.allows_all(); }
  // `argv` must have a valid arity. `db` is the selected database.
  Denial Check(const CommandSpec& spec, Args argv, uint32_t db) const;
  // A pattern, as in PSUBSCRIBE, must equal an allowed one.
  bool AllowsChannel(std::string_view channel, bool is_pattern) const;
  bool AllowsReading(uint32_t db, std::string_view key) const;
  // Whether one pattern allows reading, and perhaps writing, every possible key that starts with the prefix.
  bool AllowsPrefix(std::string_view prefix, bool writes) const;
  // Whether one pattern allows reading every possible key that matches `glob`. This errs towards false.
  bool AllowsReadingMatches(uint32_t db, std::string_view glob) const;
  bool AllowsDatabase(uint32_t db) const;
  // Whether the selector allows reading every key of every database.
  bool ReadsEverything() const { return !databases_ && ReadsAllNames(); }
  bool ReadsSomeKeys() const;
  bool NamesKeysOrDatabases() const { return databases_ || all_keys_ || !keys_.empty(); }
  bool ReachesData() const { return all_keys_ || !keys_.empty() || commands_.BypassesKeyPatterns(); }

  // These return rules that reproduce the permissions.
  std::string Describe() const;
  std::string DescribeCommands() const { return commands_.Describe(); }
  std::string DescribeKeys() const;
  std::string DescribeChannels() const;
  std::string DescribeDatabases() const;  // empty: all

 private:
  enum Access : uint8_t { kRead = 1, kWrite = 2 };
  struct KeyPattern {
    explicit KeyPattern(std::string_view text);
    bool Matches(std::string_view key) const;

    std::string glob;
    size_t literal;  // characters before the first special one
    bool is_prefix;  // the only special character is a final *
    uint8_t access = 0;
  };

  absl::Status AddKeyPattern(std::string_view rule);
  absl::Status AddChannelPattern(std::string_view glob);
  absl::Status SetDatabases(std::string_view list);

  // The usual case: the only key is the first argument, and a pattern allows all access to it.
  bool AllowsOnlyKey(const CommandSpec& spec, Args argv) const;
  bool AllowsKey(std::string_view key, uint32_t key_spec_flags) const;
  bool ReadsAllNames() const;
  Denial CheckKeys(const CommandSpec& spec, Args argv) const;
  Denial CheckSortPatterns(Args argv) const;
  Denial CheckChannels(const CommandSpec& spec, Args argv) const;
  Denial CheckDatabases(const CommandSpec& spec, Args argv, uint32_t db) const;

  CommandRules commands_;
  bool all_keys_ = false, all_channels_;
  std::vector<KeyPattern> keys_;
  std::vector<std::string> channels_;
  std::optional<std::vector<int64_t>> databases_;  // sorted; none: all
};

}  // namespace skein::node

#endif  // SKEIN_NODE_ACL_SELECTOR_H_
