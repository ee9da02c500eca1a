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
  LoopScripts(const ScriptEnvironment& env, ScriptSources* scripts, LibrarySources* libraries);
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
  ScriptRetry TakeRetry() override { return std::exchange(retry_, ScriptRetry::kNo); }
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

  const ScriptEnvironment env_;
  ScriptCache scripts_;
  FunctionCache functions_;
  ScriptRun* run_ = nullptr;  // null: none runs
  ScriptRetry retry_ = ScriptRetry::kNo;
  std::unordered_map<uint64_t, std::unique_ptr<DebugSession>> debugged_;  // by client
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_LOOP_SCRIPTS_H_
