// Compiled function libraries, and their Lua VM. Not thread-safe.
//
// Each loop has a cache of all libraries. Functions that keep state run in another one, which the loops share.
#ifndef SKEIN_NODE_SCRIPTING_FUNCTION_CACHE_H_
#define SKEIN_NODE_SCRIPTING_FUNCTION_CACHE_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "node/api/command.h"
#include "node/scripting/sources.h"
#include "node/scripting/vm.h"

namespace skein::node {

class FunctionCache {
 public:
  struct Library {
    std::shared_ptr<const std::string> source;
    std::vector<Routine> functions;  // empty if the library came from a data file and fails to load
  };
  // How new libraries treat existing ones, as in FUNCTION RESTORE.
  enum class Policy : uint8_t { kAppend, kReplace, kFlush };

  using Lookup = std::function<const CommandSpec*(Args)>;

  // `lookup` finds the commands that functions name, or returns null. Without it, libraries are not inspected.
  explicit FunctionCache(const LibrarySources* sources, Lookup lookup = nullptr)
      : sources_(sources), lookup_(std::move(lookup)) {}

  // ---- Not while a function runs
  // Compiles what has changed.
  void Update() {
    if (outdated()) Rebuild();
  }
  // Replaces Update in the shared cache: compiles those libraries of `current` that keep state. A library that has not
  // been replaced keeps its state. `current` must not be older than in any earlier call.
  void FollowStateful(const FunctionCache& current);
  // Checks that the libraries load and do not conflict with existing ones, without installing them. The error message
  // is the reply.
  absl::Status Check(std::span<const std::string_view> sources, Policy policy);
  // Call periodically. Runs a step of garbage collection.
  void CollectSome();
  void set_memory_limit(size_t bytes);
  Vm& vm();

  // ---- As of the last Update
  bool outdated() const { return version_ != sources_->version(); }
  // Case-insensitive. Returns null if there is no such function.
  const Routine* Find(std::string_view name) const;
  const std::map<std::string, Library, std::less<>>& libraries() const { return libraries_; }
  size_t function_count() const { return functions_.size(); }
  size_t memory() const { return vm_ == nullptr ? 0 : vm_->memory(); }
  size_t source_bytes() const { return sources_->bytes(); }

 private:
  // Case-insensitive hash and equality.
  struct AnyCase {
    size_t operator()(std::string_view name) const;
    bool operator()(std::string_view a, std::string_view b) const;
  };
  void Rebuild();
  void Compile(const storage::Libraries& sources);
  void Inspect(Library* library);
  absl::StatusOr<std::vector<Routine>> Load(std::string_view source, int64_t limit_ms);

  const LibrarySources* const sources_;
  const Lookup lookup_;
  uint64_t version_ = 0;
  size_t memory_limit_ = SIZE_MAX / 2;
  std::unique_ptr<Vm> vm_;  // null: nothing is compiled
  std::map<std::string, Library, std::less<>> libraries_;
  std::unordered_map<std::string_view, const Routine*, AnyCase, AnyCase> functions_;
};

// The node's only running copy of the libraries that keep state.
struct StatefulLibraries {
  explicit StatefulLibraries(const LibrarySources* sources) : cache(sources) {}

  FunctionCache cache;            // guarded by ShardSet::lua_state_lock
  std::atomic<size_t> memory{0};  // of the cache, when that lock was last released
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_FUNCTION_CACHE_H_
