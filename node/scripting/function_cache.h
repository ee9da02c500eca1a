// One loop's compiled function libraries, and their Lua VM. Loop thread only.
#ifndef SKEIN_NODE_SCRIPTING_FUNCTION_CACHE_H_
#define SKEIN_NODE_SCRIPTING_FUNCTION_CACHE_H_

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

  // `lookup` finds the commands that functions name, or returns null. Without it, every reach is kAnything.
  explicit FunctionCache(const LibrarySources* sources, Lookup lookup = nullptr)
      : sources_(sources), lookup_(std::move(lookup)) {}

  // ---- Not while a function runs
  // Compiles what has changed.
  void Update() {
    if (version_ != sources_->version()) Rebuild();
  }
  // Checks that the libraries load and do not conflict with existing ones, without installing them. The error message
  // is the reply.
  absl::Status Check(std::span<const std::string_view> sources, Policy policy);
  // Call periodically. Runs Update and a step of garbage collection.
  void Tidy();
  void set_memory_limit(size_t bytes);
  Vm& vm();

  // ---- As of the last Update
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
  absl::StatusOr<std::vector<Routine>> Load(std::string_view source, int64_t limit_ms);

  const LibrarySources* const sources_;
  const Lookup lookup_;
  uint64_t version_ = 0;
  size_t memory_limit_ = SIZE_MAX / 2;
  std::unique_ptr<Vm> vm_;  // null: nothing is compiled
  std::map<std::string, Library, std::less<>> libraries_;
  std::unordered_map<std::string_view, const Routine*, AnyCase, AnyCase> functions_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_FUNCTION_CACHE_H_
