// The text of COMMAND DOCS and the tips of COMMAND INFO. Neither affects behaviour. The source is one *.txt file in
// this folder for each command group; see README.md.
#ifndef SKEIN_NODE_COMMANDS_DOCS_DOCS_H_
#define SKEIN_NODE_COMMANDS_DOCS_DOCS_H_

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace skein::node {

// An argument. Empty fields are omitted from the reply.
struct ArgDoc {
  std::string_view name;
  std::string_view type;                // "key", "string", "integer", "pure-token", "oneof", "block", "unix-time", …
  std::string_view token;               // the keyword before the value, or all of a pure-token
  std::vector<std::string_view> flags;  // "optional", "multiple", "multiple_token"
  int key_spec_index = -1;              // index into the command's key specifications; -1: none
  std::string_view since;
  std::vector<ArgDoc> arguments;  // of a "oneof" or a "block"
};

struct CommandDoc {
  struct Change {
    std::string_view since;
    std::string text;
  };

  std::string_view group;
  std::string_view since;  // of Redis
  std::string summary;
  std::string complexity;
  std::string_view deprecated_since;  // empty: it is not deprecated
  std::string replaced_by;
  std::vector<Change> history;
  std::vector<std::string_view> tips;
  std::vector<ArgDoc> arguments;
};

// By the command's full name in lower case: "get", "client|list". Read once, at the first use; any thread.
const std::map<std::string_view, CommandDoc>& AllCommandDocs();
// Null if the command has none.
const CommandDoc* FindCommandDoc(std::string_view name);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_DOCS_DOCS_H_
