// The interface through which commands use the scripts and functions of their loop (Loop::scripts).
#ifndef SKEIN_NODE_SCRIPTING_SCRIPTS_H_
#define SKEIN_NODE_SCRIPTING_SCRIPTS_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/api/call.h"

namespace skein::node {

class FunctionCache;  // node/scripting/function_cache.h
class ScriptCache;    // node/scripting/script_cache.h

inline constexpr char kBusyWithScript[] =
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
inline constexpr char kBusyWithFunction[] =
    "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.";

struct ScriptFigures {
  uint64_t script_machine_bytes = 0, function_machine_bytes = 0;  // of this loop; the others are the node's
  uint64_t scripts = 0, script_bytes = 0, evicted_scripts = 0;
  uint64_t functions = 0, libraries = 0, library_bytes = 0;
};

struct RunningScript {
  const CommandSpec* spec;
  Args command;
  Caller caller;
  bool is_function;
  bool has_written;
  int64_t duration_ms;
};

class Scripts {
 public:
  virtual ~Scripts() = default;
  // Executes EVAL, FCALL or one of their variants.
  virtual void Run(Call& call) = 0;
  virtual ScriptCache& scripts() = 0;
  virtual FunctionCache& functions() = 0;

  // ---- These may be called while a script runs, because Loop::GatherLoops is served during a long script
  virtual ScriptFigures Figures() = 0;
  virtual std::optional<RunningScript> running() const = 0;
  // Kills the running script, which must not have written.
  virtual void Kill() = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SCRIPTS_H_
