// Runs scripts and functions on one loop: finds the routine that a command names, and the flags that apply to it.
#ifndef SKEIN_NODE_SCRIPTING_LOOP_SCRIPTS_H_
#define SKEIN_NODE_SCRIPTING_LOOP_SCRIPTS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "node/dispatch/script_engine.h"
#include "node/scripting/function_cache.h"
#include "node/scripting/script_cache.h"
#include "node/scripting/script_environment.h"
#include "node/scripting/scripts.h"

namespace skein::node {

class DebugSession;
class ScriptRun;

class LoopScripts final : public Scripts, public ScriptEngine {
 public:
  LoopScripts(const ScriptEnvironment& env, ScriptSources* scripts, LibrarySources* libraries,
              StatefulLibraries* stateful);
  ~LoopScripts() override;

  // ---- Scripts
  void Run(Call& call) override;
  ScriptCache& scripts() override { return scripts_; }
  FunctionCache& functions() override { return functions_; }
  ScriptFigures Figures() override;
  std::optional<RunningScript> running() const override;
  void Kill() override;

  // ---- ScriptEngine
  Traits Inspect(const CommandSpec& spec, Args argv, uint32_t db) override;
  bool LibrariesChanged() const override { return functions_.outdated(); }
  bool TakeRestart() override { return std::exchange(restart_, false); }
  const char* overdue() const override;
  int64_t running_ms() const override;
  void Debug(ClientSession& s, const CommandSpec* spec, Args argv) override;
  void EndDebugging(uint64_t client) override;

  void Configure(const Config& config);
  void Tick();

 private:
  // On failure, returns null and writes the error to `reply`, if given.
  const Routine* Find(const CommandSpec& spec, std::string_view word, ReplyWriter* reply);
  // Like Find, but also checks that this command may run the routine. Stores the number of keys in `keys`.
  const Routine* Admit(const CommandSpec& spec, Args argv, size_t* keys, ReplyWriter* reply);
  // The shared cache, brought to the state of functions_. Needs ShardSet::lua_state_lock.
  FunctionCache& StatefulFunctions();
  void TidyOwnCaches();

  const ScriptEnvironment env_;
  ScriptCache scripts_;
  FunctionCache functions_;
  StatefulLibraries& stateful_;
  size_t memory_limit_ = SIZE_MAX / 2;
  ScriptRun* run_ = nullptr;  // null: none runs
  bool restart_ = false;
  std::unordered_map<uint64_t, std::unique_ptr<DebugSession>> debugged_;  // by client
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_LOOP_SCRIPTS_H_
