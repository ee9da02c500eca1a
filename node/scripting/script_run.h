// One run of a script on a loop: which of its commands may run. Those that may go through the executor, inside the
// bracket of the script's own command.
#ifndef SKEIN_NODE_SCRIPTING_SCRIPT_RUN_H_
#define SKEIN_NODE_SCRIPTING_SCRIPT_RUN_H_

#include <optional>
#include <string_view>
#include <vector>

#include "bus/published.h"
#include "node/scripting/long_script.h"
#include "node/scripting/scripts.h"
#include "node/scripting/vm.h"
#include "node/stats/command_infos.h"

namespace skein::node {

// FCALL or FCALL_RO, of the commands that run a routine.
inline bool CallsFunction(const CommandSpec& spec) { return spec.name[0] == 'f'; }

class ScriptRun final : public ScriptHost {
 public:
  // `call` outlives it; without a shard, see LoopScripts::RunOrFindSlot. `flags`: ScriptFlag.
  ScriptRun(LoopImpl* loop, const Call& call, Args keys, uint8_t flags);
  ~ScriptRun() override;

  void Execute(Words command, ReplyWriter* reply) override;
  bool IsCommand(Words command) const override { return FindCommand(command) != nullptr; }
  void OnProgress() override;
  // Its reply has been written from `start` on. Returns the slot on whose shard it is to begin again, if it is.
  std::optional<uint16_t> End(size_t start);

  RunningScript Describe() const;
  uint32_t db() const { return inner_.caller.db; }
  // Waits for other loops, and answers theirs meanwhile. False: `done` has not come true in time.
  bool Await(const std::function<bool()>& done) { return long_.Await(done); }
  // What it publishes while it may yet begin again is held back until it has ended. False: this is not.
  bool Withhold(bool sharded, std::string_view channel, std::string_view message);

 private:
  // These write the error if they return false.
  bool MayRun(const CommandInfo& info, Words command, ReplyWriter* reply);
  bool MayWrite(const CommandSpec& spec, ReplyWriter* reply);
  bool MayTouchKeys(const CommandInfo& info, Words command, ReplyWriter* reply);
  bool MayTouchAll(const CommandSpec& spec, Words command, ReplyWriter* reply);
  bool MayTouch(const CommandSpec& spec, std::string_view key, uint16_t slot, ReplyWriter* reply);
  bool HasShardOf(uint16_t slot, ReplyWriter* reply);
  void BeginAgain(uint16_t slot);

  LoopImpl* const loop_;
  const Call& call_;
  const Args keys_;
  const uint8_t flags_;
  Call inner_;                       // the command that it runs
  std::optional<storage::Key> key_;  // of that
  uint16_t slot_;                    // of its keys, else of its first access
  bool written_ = false;
  std::optional<uint16_t> again_;
  std::vector<bus::PublishedMessage> withheld_;
  size_t withheld_bytes_ = 0;
  LongScript long_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SCRIPT_RUN_H_
