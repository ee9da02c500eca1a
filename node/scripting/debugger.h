// The debugger behind `redis-cli --ldb`: runs one script line by line in its own Lua VM. It blocks on user input, so it
// must not run on a loop's thread (debug_session.h).
// Source: the Redis documentation, "Debugging Lua scripts in Redis". The output has the format that redis-cli expects.
#ifndef SKEIN_NODE_SCRIPTING_DEBUGGER_H_
#define SKEIN_NODE_SCRIPTING_DEBUGGER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/scripting/vm.h"

namespace skein::node {

// The debugger's access to its client and to the data.
class DebugConsole {
 public:
  virtual ~DebugConsole() = default;
  // Replies to the last debugger command and waits for the next. Returns nullopt if the client has disconnected.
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
  int64_t timeout_ms;  // the script pauses after running this long
};

// Returns the last reply of the debugger, followed by that of the script.
std::string DebugScript(const DebugJob& job, DebugConsole* console);

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_DEBUGGER_H_
