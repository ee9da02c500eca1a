// A SCRIPT DEBUG session. The debugger has its own thread, so a paused script blocks no other client. The session stays
// on its loop, which runs each of the script's commands separately.
//
// With SYNC, commands run on the real data. With YES, they run on copies of the keys, made on first access.
#ifndef SKEIN_NODE_SCRIPTING_DEBUG_SESSION_H_
#define SKEIN_NODE_SCRIPTING_DEBUG_SESSION_H_

#include <cstdint>
#include <memory>

#include "node/api/call.h"
#include "storage/base/thread.h"

namespace skein::node {

class ClientSession;
struct ScriptEnvironment;

// Only the thread of the client's loop may use this class.
class DebugSession {
 public:
  // `eval` is a validated EVAL with `keys` keys and these ScriptFlag bits. `ticket` identifies its deferred reply.
  // `thread` has been reserved.
  DebugSession(const ScriptEnvironment* env, const ClientSession& s, Args eval, size_t keys, uint8_t flags,
               uint64_t ticket, storage::Thread thread);
  // Ends the script, and waits for the thread.
  ~DebugSession();
  // Passes the client's next command to the debugger.
  void OnCommand(Args words, uint64_t ticket);

 private:
  class Console;
  std::shared_ptr<Console> console_;  // shared with the commands in flight
  storage::Thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_DEBUG_SESSION_H_
