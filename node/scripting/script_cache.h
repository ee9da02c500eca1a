// One loop's compiled scripts, and their Lua VM. Used only on the loop's thread, and not while a script runs. Returned
// pointers are valid until the next call.
#ifndef SKEIN_NODE_SCRIPTING_SCRIPT_CACHE_H_
#define SKEIN_NODE_SCRIPTING_SCRIPT_CACHE_H_

#include <functional>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "node/api/command.h"
#include "node/scripting/sources.h"
#include "node/scripting/vm.h"

namespace skein::node {

class ScriptCache {
 public:
  using Lookup = std::function<const CommandSpec*(Args)>;

  // `lookup` finds the commands that scripts name, or returns null.
  ScriptCache(ScriptSources* sources, Lookup lookup) : sources_(sources), lookup_(std::move(lookup)) {}

  // Case-insensitive. Returns null if the node has no such script.
  const Routine* ByDigest(std::string_view digest);
  // Compiles the script and adds it to the node's cache. For `stays`, see ScriptSources::Add.
  absl::StatusOr<const Routine*> BySource(std::string_view source, bool stays);
  // Call periodically. Frees the scripts that have been evicted or flushed.
  void Tidy();

  void set_memory_limit(size_t bytes);
  // Valid after a successful lookup.
  Vm& vm() { return *vm_; }
  // These may also be called while a script runs.
  size_t memory() const { return vm_ == nullptr ? 0 : vm_->memory(); }
  ScriptSources& sources() { return *sources_; }

 private:
  struct Compiled {
    std::shared_ptr<Script> script;
    Routine routine;
  };
  using Index = std::unordered_map<std::string_view, std::shared_ptr<Compiled>>;  // keys are views of the script

  void Clear();
  void HeedFlush();
  // Returns null if the script has not been compiled, or has been dropped since.
  const Routine* Find(const Index& index, const std::string Script::*field, std::string_view key);
  absl::StatusOr<Routine> Compile(std::string_view source);
  const Routine* Keep(std::shared_ptr<Script> script, Routine routine);

  ScriptSources* const sources_;
  const Lookup lookup_;
  size_t memory_limit_ = SIZE_MAX / 2;
  std::unique_ptr<Vm> vm_;  // null: nothing is compiled
  Index by_digest_, by_source_;
  const Compiled* last_ = nullptr;      // the last hit, which the next lookup usually repeats
  uint64_t flushes_ = 0, evicted_ = 0;  // the counters of sources_ when they were last processed
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_SCRIPT_CACHE_H_
