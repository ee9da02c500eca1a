#ifndef SKEIN_NODE_DISPATCH_SCRIPT_ENGINE_H_
#define SKEIN_NODE_DISPATCH_SCRIPT_ENGINE_H_

#include <cstdint>

#include "node/api/call.h"
#include "node/api/command.h"
#include "node/net/client_session.h"

namespace skein::node {

// The dispatcher's interface to scripting. The command itself runs through Loop::scripts. One for each loop.
class ScriptEngine {
 public:
  struct Traits {
    uint32_t flags;                  // CommandFlag bits, derived from the flags of the script or function
    bool may_cross;                  // it may use other storage shards than that of its keys
    bool keeps_to_slots = false;     // it can run under the slot locks of its keys
    bool keeps_to_keys = false;      // it uses no other key of those slots either
    bool starts_with_all = false;    // it should lock all storage shards before it starts
    bool writes_undeclared = false;  // see ShardWork
    bool is_function = false;
    bool keeps_state = false;  // it needs ShardSet::lua_state_lock

    Reach reach() const {
      return keeps_to_keys ? Reach::kNamedKeys : keeps_to_slots || !may_cross ? Reach::kSlot : Reach::kAnyKey;
    }
  };
  // For EVAL, FCALL and their variants. May compile the script, so it must not be called while one is running.
  virtual Traits Inspect(const CommandSpec& spec, Args argv, uint32_t db) = 0;
  // Whether the function libraries have changed since Inspect. Ask after taking the locks, and start again if so.
  virtual bool LibrariesChanged() const = 0;
  // Whether the last script was aborted before its first write, and must run again with all storage shards.
  virtual bool TakeRestart() = 0;
  // The BUSY error, if the script that this loop is running has passed busy-reply-threshold. Else null.
  virtual const char* overdue() const = 0;
  // How long the current script has run; 0 if there is none.
  virtual int64_t running_ms() const = 0;

  // Handles a command after SCRIPT DEBUG: EVAL starts the debugger, which then gets all input. The reply is deferred.
  virtual void Debug(ClientSession& s, const CommandSpec* spec, Args argv) = 0;
  virtual void EndDebugging(uint64_t client) = 0;

 protected:
  ~ScriptEngine() = default;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_SCRIPT_ENGINE_H_
