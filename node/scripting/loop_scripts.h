// Scripts and functions, as a loop does them: which routine a command means, by what it is judged, where it runs.
#ifndef SKEIN_NODE_SCRIPTING_LOOP_SCRIPTS_H_
#define SKEIN_NODE_SCRIPTING_LOOP_SCRIPTS_H_

#include <memory>
#include <unordered_map>

#include "node/dispatch/prepared.h"
#include "node/scripting/function_cache.h"
#include "node/scripting/script_cache.h"
#include "node/scripting/scripts.h"

namespace skein::node {

class ClientSession;
class DebugSession;
class LoopImpl;
class ScriptRun;

class LoopScripts final : public Scripts {
 public:
  explicit LoopScripts(LoopImpl* loop);
  ~LoopScripts() override;

  // ---- Scripts
  void Run(Call& call) override { RunOrFindSlot(call); }
  ScriptCache& scripts() override { return scripts_; }
  FunctionCache& functions() override { return functions_; }
  ScriptFigures Figures() override;
  std::optional<RunningScript> running() const override;
  void Kill() override;

  // ---- On the client's loop
  // The flags that the command has by its routine's (CommandFlag). The node knows the script of an EVAL from here on,
  // so that an EVALSHA behind it finds it on any shard.
  uint32_t CommandFlags(const CommandSpec& spec, Args argv);
  // Where call.shard is null the script runs until it asks for a key. Then it has left no trace, nor a reply: this is
  // the key's slot, on whose shard it is to begin again.
  std::optional<uint16_t> RunOrFindSlot(Call& call);
  // After SCRIPT DEBUG: an EVAL begins to be debugged, and what follows is for the debugger. Answers later.
  void Debug(ClientSession& s, const CommandSpec* spec, Args argv);
  void EndDebugging(uint64_t client);

  // ---- On the shard's loop
  // Before the bracket of what may hold a script: whether memory is short. Room cannot be made inside a record.
  void set_over_memory(bool yes) { over_memory_ = yes; }
  bool over_memory() const { return over_memory_; }
  ScriptRun* run() { return run_; }  // null: none runs
  void set_run(ScriptRun* run) { run_ = run; }

  void Configure(const Config& config);
  void Tick();

 private:
  // Null: the error is in `reply`, unless that is null.
  const Routine* Find(const CommandSpec& spec, std::string_view word, ReplyWriter* reply);
  // The same, for one that may be run so. `keys`: how many it is given.
  const Routine* Admit(const CommandSpec& spec, Args argv, size_t* keys, ReplyWriter* reply);

  LoopImpl* const loop_;
  ScriptCache scripts_;
  FunctionCache functions_;
  ScriptRun* run_ = nullptr;
  bool over_memory_ = false;
  std::unordered_map<uint64_t, std::unique_ptr<DebugSession>> debugged_;  // by client
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_LOOP_SCRIPTS_H_
