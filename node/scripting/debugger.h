// The debugger that `redis-cli --ldb` talks to: runs one script line by line, in a machine of its own. It waits for its
// user, so it is not for a loop's thread (debug_session.h).
// Source: the Redis documentation, "Debugging Lua scripts in Redis"; the lines are those that redis-cli knows.
#ifndef SKEIN_NODE_SCRIPTING_DEBUGGER_H_
#define SKEIN_NODE_SCRIPTING_DEBUGGER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/scripting/vm.h"

namespace skein::node {

// The user, and the data.
class DebugConsole {
 public:
  virtual ~DebugConsole() = default;
  // Sends the reply to what he has said last, and waits for his next words. Nothing: he has gone.
  virtual std::optional<std::vector<std::string>> Prompt(std::string reply) = 0;
  virtual bool gone() const = 0;
  // As in ScriptHost.
  virtual void Execute(ScriptHost::Words command, ReplyWriter* reply) = 0;
  virtual AclAnswer CheckAcl(ScriptHost::Words command) const = 0;
};

struct DebugJob {
  std::string_view source;
  ScriptHost::Words keys, arguments;
  int resp;
  size_t memory_limit;
  int64_t patience_ms;  // it stops by itself when it has run for so long
};

// Returns the last reply of the debugger, followed by that of the script.
std::string DebugScript(const DebugJob& job, DebugConsole* console);

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_DEBUGGER_H_
