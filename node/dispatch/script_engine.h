#ifndef SKEIN_NODE_DISPATCH_SCRIPT_ENGINE_H_
#define SKEIN_NODE_DISPATCH_SCRIPT_ENGINE_H_

#include <cstdint>

#include "node/api/call.h"
#include "node/api/command.h"
#include "node/net/client_session.h"

namespace skein::node {

// What the dispatcher needs of scripting. The command itself runs through Loop::scripts. One for each loop.
class ScriptEngine {
 public:
  struct Traits {
    uint32_t flags;  // CommandFlag, by what the routine declares
    bool may_cross;  // it may use other storage shards than that of its keys
  };
  // Of EVAL, FCALL or one of their relatives. Compiles the routine if need be, so not in the middle of a script.
  virtual Traits Inspect(const CommandSpec& spec, Args argv) = 0;
  // Other than kNo if the script that has just run was given up before it changed anything, and is to run again.
  virtual ScriptRetry TakeRetry() = 0;
  // The BUSY error, if the script that this loop is running has passed busy-reply-threshold. Else null.
  virtual const char* overdue() const = 0;
  // How long the current script has run; 0 if there is none.
  virtual int64_t running_ms() const = 0;

  // After SCRIPT DEBUG: an EVAL begins to be debugged, and what follows is for the debugger. Answers later.
  virtual void Debug(ClientSession& s, const CommandSpec* spec, Args argv) = 0;
  virtual void EndDebugging(uint64_t client) = 0;

 protected:
  ~ScriptEngine() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_SCRIPT_ENGINE_H_
