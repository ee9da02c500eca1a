// A Lua VM, which compiles scripts or libraries and runs them in the sandbox. It reaches data, clients and clocks only
// through a ScriptHost. Not thread-safe. Error messages are replies.
#ifndef SKEIN_NODE_SCRIPTING_VM_H_
#define SKEIN_NODE_SCRIPTING_VM_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/api/key_reach.h"
#include "node/resp/reply.h"

namespace skein::node {

namespace lua {
struct State;  // node/scripting/state.h
class Tracer;
}  // namespace lua

inline constexpr char kScriptOutOfMemory[] = "OOM the script needs more memory than script-memory-limit allows";

// The result of redis.acl_check_cmd.
enum class AclAnswer : uint8_t { kUnknownCommand, kWrongArity, kDenied, kAllowed };

// A running script's interface to the server.
class ScriptHost {
 public:
  using Words = std::span<const std::string_view>;
  virtual ~ScriptHost() = default;
  // redis.call: writes one reply.
  virtual void Execute(Words command, ReplyWriter* reply) = 0;
  virtual AclAnswer CheckAcl(Words command) const = 0;
  // Called every few microseconds while Lua code runs.
  virtual void OnProgress() = 0;

  // Call from one of the methods above to end the script with an error that it cannot catch. `error` must outlive the
  // run.
  void Abort(std::string_view error) { aborted_ = error; }
  std::string_view aborted() const { return aborted_; }

 private:
  std::string_view aborted_;
};

// Owns a reference to a compiled Lua function. The VM must outlive it.
class Code {
 public:
  Code() = default;
  // Pops the function from the VM's main stack.
  explicit Code(lua::State* state);
  Code(Code&& other) noexcept { *this = std::move(other); }
  Code& operator=(Code&& other) noexcept;
  ~Code();

 private:
  friend class Vm;
  lua::State* state_ = nullptr;
  int reference_ = 0;
};

// A script, named by its digest, or a function of a library.
struct Routine {
  std::string name;
  uint8_t flags = 0;  // ScriptFlag
  Code code;
  std::optional<std::string> description = {};
  ScriptReach reach = ScriptReach::kAnything;
  bool one_database = false;  // see ScriptProof
  bool keeps_state = false;   // It is a function whose library may change its own variables or tables.
  // The settings of cjson that the functions of a library with state share: empty until one of them changes any.
  // It is null for other routines.
  std::shared_ptr<std::map<std::string, std::vector<std::string>>> json_settings = nullptr;
  // Its last run on this loop has locked all storage shards, so the next one probably has to.
  mutable bool needed_all_shards = false;
};

class Vm {
 public:
  // Scripts get their keys and arguments in the globals KEYS and ARGV; functions get them as parameters.
  enum class Kind : uint8_t { kScripts, kFunctions };
  explicit Vm(Kind kind);
  ~Vm();

  // Limits the VM's total memory, and the size of a reply. An allocation above the limit raises an error.
  void set_memory_limit(size_t bytes);
  size_t memory() const;
  // Call periodically between runs. Does a bounded step of garbage collection, since an idle VM collects nothing.
  void CollectSome();
  // Reports each executed line to `tracer`, which must outlive the VM's last run.
  void Trace(lua::Tracer* tracer);

  // These take the source without its shebang.
  absl::StatusOr<Code> Compile(std::string_view script);
  // Runs the library, which registers its functions. Calls only OnProgress on the host.
  absl::StatusOr<std::vector<Routine>> LoadLibrary(std::string_view library, ScriptHost* host);
  // Whether a call of one of these functions could affect a later call. None of them may have run yet.
  bool MayKeepState(std::string_view library, std::span<const Routine> functions);

  // Writes one reply, when the routine has ended.
  void Run(const Routine& routine, ScriptHost::Words keys, ScriptHost::Words arguments, ScriptHost* host,
           ReplyWriter* reply);

 private:
  // Undoes the previous run's changes to the seed of math.random and to the settings of cjson.
  void RestoreLibraries(const Routine& next);

  const Kind kind_;
  const std::unique_ptr<lua::State> state_;
  size_t after_collection_ = 0;  // memory() after the last complete cycle of CollectSome
  size_t collected_ = 0;         // memory() when a cycle last freed nothing
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_VM_H_
