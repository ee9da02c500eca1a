// A Lua machine: compiles scripts or libraries, and runs them in the sandbox. It knows nothing of data, clients or
// clocks: a ScriptHost does. One thread at a time. Errors are replies' texts.
#ifndef SKEIN_NODE_SCRIPTING_VM_H_
#define SKEIN_NODE_SCRIPTING_VM_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/resp/reply.h"

namespace skein::node {

namespace lua {
struct State;  // node/scripting/state.h
class Tracer;
}  // namespace lua

// The result of redis.acl_check_cmd.
enum class AclAnswer : uint8_t { kUnknownCommand, kWrongArity, kDenied, kAllowed };

// What a running script has of the world.
class ScriptHost {
 public:
  using Words = std::span<const std::string_view>;
  virtual ~ScriptHost() = default;
  // redis.call: writes one reply.
  virtual void Execute(Words command, ReplyWriter* reply) = 0;
  virtual AclAnswer CheckAcl(Words command) const = 0;
  // Every few microseconds of a script's own work.
  virtual void OnProgress() = 0;

  // From one of those: the script ends with this error, which it cannot catch. The text outlives the run.
  void Abort(std::string_view error) { aborted_ = error; }
  std::string_view aborted() const { return aborted_; }

 private:
  std::string_view aborted_;
};

// A compiled function, which lives as long as this. Its machine outlives it.
class Code {
 public:
  Code() = default;
  // Pops it off the machine's own stack.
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
};

class Vm {
 public:
  // Scripts find their keys and arguments in globals; functions are given them.
  enum class Kind : uint8_t { kScripts, kFunctions };
  explicit Vm(Kind kind);
  ~Vm();

  // Of all that it holds; what asks for more fails with an error. Also that of a reply.
  void set_memory_limit(size_t bytes);
  size_t memory() const;
  // Between runs, now and then: a bounded step, if garbage may lie around that no script is going to collect.
  void CollectSome();
  // Who is told of each line; it outlives the machine's last run.
  void Trace(lua::Tracer* tracer);

  // These take the source without its shebang.
  absl::StatusOr<Code> Compile(std::string_view script);
  // Runs the library, which registers its functions. Of the host it asks OnProgress alone.
  absl::StatusOr<std::vector<Routine>> LoadLibrary(std::string_view library, ScriptHost* host);

  // Writes one reply, when the routine has ended.
  void Run(const Routine& routine, ScriptHost::Words keys, ScriptHost::Words arguments, ScriptHost* host,
           ReplyWriter* reply);

 private:
  const Kind kind_;
  const std::unique_ptr<lua::State> state_;
  size_t after_collection_ = 0;  // what it held when CollectSome had last been through all
  size_t collected_ = 0;         // the same, when no garbage was left
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SCRIPTING_VM_H_
