// A client that debugs a script (SCRIPT DEBUG). The debugger has a thread of its own, so nobody waits while a person
// thinks. The client stays a session of its loop, and each command of the script is run there by itself.
//
// With SYNC a command runs on the data. With YES it runs on copies of the keys, made when they are first named.
#ifndef SKEIN_NODE_SCRIPTING_DEBUG_SESSION_H_
#define SKEIN_NODE_SCRIPTING_DEBUG_SESSION_H_

#include <cstdint>
#include <memory>
#include <thread>

#include "node/api/call.h"

namespace skein::node {

class ClientSession;
struct ScriptEnvironment;

// The thread of the client's loop.
class DebugSession {
 public:
  // `eval` has been admitted, with so many keys and these flags (ScriptFlag). `ticket`: of the reply that is owed.
  DebugSession(const ScriptEnvironment* env, const ClientSession& s, Args eval, size_t keys, uint8_t flags,
               uint64_t ticket);
  // Ends the script, and waits for the thread.
  ~DebugSession();
  // The client's next words.
  void Hear(Args words, uint64_t ticket);

 private:
  class Console;
  std::shared_ptr<Console> console_;  // commands on their way have a share
  std::thread thread_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_DEBUG_SESSION_H_
