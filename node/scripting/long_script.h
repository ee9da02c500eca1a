// Keeps a loop responsive during a long script.
//
// The script runs on the loop's stack and so blocks the event loop. After 10 ms, its hook serves the other clients
// about once a millisecond (BusyService). Commands that need one of the script's locks wait, and get BUSY after
// busy-reply-threshold.
#ifndef SKEIN_NODE_SCRIPTING_LONG_SCRIPT_H_
#define SKEIN_NODE_SCRIPTING_LONG_SCRIPT_H_

#include <cstdint>

#include "node/scripting/script_environment.h"

namespace skein::node {

class ScriptRun;

class LongScript {
 public:
  // `client` has sent the script.
  LongScript(const ScriptEnvironment* env, ScriptRun* run, uint64_t client) : env_(*env), run_(run), client_(client) {}
  ~LongScript();
  LongScript(const LongScript&) = delete;
  LongScript& operator=(const LongScript&) = delete;

  // Call frequently, with the result of ReadCycles.
  void Look(uint64_t now) {
    if (now >= next_) OnDue(now);
  }
  // Whether the script has run long enough for the loop to postpone other work.
  bool attended() const { return attended_; }
  int64_t duration_ms() const;
  // The BUSY error once it has passed the threshold; else null.
  const char* overdue() const;

 private:
  void OnDue(uint64_t now);
  void Attend();
  void HeedStop();

  const ScriptEnvironment& env_;
  ScriptRun* const run_;
  const uint64_t client_;
  uint64_t began_ = 0, next_ = 0;  // cycles; 0 before the first Look
  bool attended_ = false;
  const char* busy_ = nullptr;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_LONG_SCRIPT_H_
