#include "node/scripting/debugger.h"

#include <algorithm>
#include <set>
#include <utility>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "node/scripting/replies.h"
#include "node/scripting/sandbox.h"
#include "node/scripting/source.h"
#include "node/scripting/state.h"
#include "node/util/clock.h"
#include "node/util/numbers.h"
#include "node/util/quoted.h"
#include "node/util/words.h"

namespace skein::node {

namespace lua {
namespace {

constexpr size_t kMaxLogBytes = 16u << 20;  // between two stops; also of one value
constexpr int kMaxShownDepth = 10;
constexpr std::string_view kChunk = "@user_script";
constexpr std::string_view kHelp[] = {
    "[s]tep, [n]ext         Run this line, and stop at the next.",
    "[c]ontinue             Run up to a breakpoint.",
    "[l]ist [line [count]]  Show the lines around one; 0 is the current line.",
    "[w]hole                Show the whole script.",
    "[p]rint [name]         Show the local variables, or one of them, KEYS or ARGV.",
    "[b]reak [line ...]     Show or add breakpoints; -line removes one, 0 all.",
    "[t]race                Show the call stack.",
    "[e]val code            Run Lua code; it does not see local variables.",
    "[r]edis command ...    Run a command.",
    "[m]axlen [bytes]       Truncate displayed values; 0 for no limit.",
    "[a]bort                End the script. With SCRIPT DEBUG SYNC its writes stay.",
    "In the script, redis.debug(...) shows values, and redis.breakpoint() stops.",
};

// Appends the value on top, and pops it.
void ShowValue(lua_State* lua, int depth, std::string* out) {
  const int type = lua_type(lua, -1);
  if (type == LUA_TSTRING) {
    AppendQuoted(ToText(lua, -1).substr(0, kMaxLogBytes), out);
  } else if (type == LUA_TNUMBER) {
    out->append(ToText(lua, -1));
  } else if (type == LUA_TBOOLEAN || type == LUA_TNIL) {
    out->append(type == LUA_TNIL ? "nil" : lua_toboolean(lua, -1) != 0 ? "true" : "false");
  } else if (type != LUA_TTABLE || depth == kMaxShownDepth || lua_checkstack(lua, 3) == 0) {
    out->append(fmt::format("\"{}@{}\"", lua_typename(lua, type), lua_topointer(lua, -1)));
  } else {
    const int table = lua_gettop(lua);
    out->push_back('{');
    lua_pushnil(lua);
    for (int count = 1; out->size() < kMaxLogBytes && lua_next(lua, table) != 0; ++count) {
      if (count > 1) out->append("; ");
      if (lua_type(lua, -2) != LUA_TNUMBER || lua_tonumber(lua, -2) != count) {
        out->push_back('[');
        lua_pushvalue(lua, -2);
        ShowValue(lua, depth + 1, out);
        out->append("]=");
      }
      ShowValue(lua, depth + 1, out);
    }
    out->push_back('}');
    lua_settop(lua, table);
  }
  lua_pop(lua, 1);
}

// Appends the reply at the start of `resp`, and takes it off.
void ShowReply(std::string_view* resp, std::string* out) {
  const std::string_view line = resp->substr(0, resp->find('\r'));
  resp->remove_prefix(line.size() + 2);
  int64_t size = -1;
  ParseInt64(line.substr(1), &size);
  const char type = line[0];
  if (type == '+' || type == '-') return AppendQuoted(line, out);
  if (type == ':' || type == ',' || type == '#') {
    out->append(line.substr(1));
  } else if (size < 0) {
    out->append("NULL");
  } else if (type == '$' || type == '=') {
    AppendQuoted(resp->substr(0, size), out);
    resp->remove_prefix(size + 2);
  } else {
    const bool map = type == '%';
    out->push_back(map ? '{' : '[');
    for (int64_t i = 0; i < (map ? 2 * size : size); ++i) {
      if (i > 0) out->append(map && i % 2 == 1 ? " => " : ",");
      ShowReply(resp, out);
    }
    out->push_back(map ? '}' : ']');
  }
}

int64_t NumberAt(ScriptHost::Words words, size_t index, int64_t otherwise) {
  int64_t number = 0;
  return index < words.size() && ParseInt64(words[index], &number) ? std::clamp<int64_t>(number, -INT32_MAX, INT32_MAX)
                                                                   : otherwise;
}

class Debugger final : public ScriptHost, public Tracer {
 public:
  Debugger(const DebugJob& job, DebugConsole* console) : job_(job), console_(console) {
    std::string_view rest = job.source.substr(0, job.source.find_last_not_of("\r\n") + 1);
    while (!rest.empty()) {
      lines_.push_back(rest.substr(0, rest.find('\n')));
      rest.remove_prefix(std::min(rest.size(), lines_.back().size() + 1));
    }
  }

  std::string End() {
    log_.emplace_back("<endsession>");
    return TakeLog();
  }

  // ---- ScriptHost
  void Execute(Words command, ReplyWriter* reply) override {
    console_->Execute(command, reply);
    if (stop_ == nullptr) return;
    Log(Cut(fmt::format("<redis> {}", fmt::join(command, " "))));
    std::string shown = "<reply> ";
    std::string_view resp = reply->buffer()->view();
    ShowReply(&resp, &shown);
    Log(Cut(std::move(shown)));
  }
  AclAnswer CheckAcl(Words command) const override { return console_->CheckAcl(command); }
  void OnProgress() override {
    if (console_->gone()) return Abort(kAborted);
    if (ReadMonoMs() - resumed_ms_ < job_.timeout_ms) return;
    stop_ = "timeout reached, infinite loop?";
    if (evaluating_) Abort(kAborted);
  }

  // ---- Tracer
  void OnLine(lua_State* lua, lua_Debug* place) override {
    if (evaluating_ || lua_getinfo(lua, "S", place) == 0 || place->source != kChunk) return;
    line_ = place->currentline;
    if (breakpoints_.contains(line_)) stop_ = "break point";
    if (stop_ == nullptr) return;
    Log(fmt::format("* Stopped at {}, stop reason = {}", line_, stop_));
    LogLine(line_);
    for (bool stopped = true; stopped && aborted().empty();) {
      const std::optional<std::vector<std::string>> said = console_->Prompt(TakeLog());
      if (!said.has_value()) return Abort(kAborted);
      resumed_ms_ = ReadMonoMs();
      stopped = Obey(lua, std::vector<std::string_view>(said->begin(), said->end()));
    }
  }
  void OnBreakpoint() override { stop_ = "redis.breakpoint() called"; }
  void OnDebug(lua_State* lua) override {
    std::string shown = fmt::format("<debug> line {}: ", line_);
    for (int i = 1; i <= lua_gettop(lua) && shown.size() < kMaxLogBytes; ++i) {
      if (i > 1) shown.append(", ");
      lua_pushvalue(lua, i);
      ShowValue(lua, 0, &shown);
    }
    Log(std::move(shown));
  }

 private:
  static constexpr char kAborted[] = "ERR script aborted for user request";
  static constexpr char kStep[] = "step over";

  // False: the script goes on.
  bool Obey(lua_State* lua, Words words) {
    const auto is = [&](std::string_view name) {
      return IsWord(words[0], name) || IsWord(words[0], name.substr(0, 1));
    };
    const Words rest = words.subspan(1);
    if (is("step") || is("next") || is("continue")) {
      stop_ = is("continue") ? nullptr : kStep;
      return false;
    }
    if (is("abort")) {
      Abort(kAborted);
    } else if (is("help")) {
      for (const std::string_view line : kHelp) Log(std::string(line));
    } else if (is("list") || is("whole")) {
      List(NumberAt(rest, 0, 0), is("whole") ? INT32_MAX : NumberAt(rest, 1, 5));
    } else if (is("print")) {
      rest.empty() ? PrintLocals(lua) : Print(lua, rest[0]);
    } else if (is("break")) {
      Break(rest);
    } else if (is("trace")) {
      Trace(lua);
    } else if (is("eval")) {
      Evaluate(lua, fmt::to_string(fmt::join(rest, " ")));
    } else if (is("redis") && !rest.empty()) {
      Buffer out;
      ReplyWriter reply(&out, 2);
      Execute(rest, &reply);
    } else if (is("maxlen")) {
      max_length_ = std::max<int64_t>(0, NumberAt(rest, 0, max_length_));
      Log(max_length_ == 0 ? "<value> replies are unlimited."
                           : fmt::format("<value> replies are truncated at {} bytes.", max_length_));
    } else {
      Log("<error> Unknown Redis Lua debugger command or wrong number of arguments.");
    }
    return true;
  }

  void List(int64_t around, int64_t context) {
    if (around <= 0) around = line_;
    const int64_t last = std::min<int64_t>(around + context, std::ssize(lines_));
    for (int64_t line = std::max<int64_t>(1, around - context); line <= last; ++line) LogLine(line);
  }

  void Break(Words words) {
    if (words.empty()) {
      Log(breakpoints_.empty() ? "No breakpoints set. Use 'b <line>' to add one."
                               : fmt::format("{} breakpoints set:", breakpoints_.size()));
      for (const int64_t line : breakpoints_) LogLine(line);
    }
    for (size_t i = 0; i < words.size(); ++i) {
      const int64_t line = NumberAt(words, i, INT32_MAX);
      if (line == 0) {
        breakpoints_.clear();
        Log("All breakpoints removed.");
      } else if (line < 0) {
        Log(breakpoints_.erase(-line) != 0 ? "Breakpoint removed." : "No breakpoint in the specified line.");
      } else if (line > std::ssize(lines_)) {
        Log("Wrong line number.");
      } else {
        breakpoints_.insert(line);
        List(line, 1);
      }
    }
  }

  void PrintLocals(lua_State* lua) {
    lua_Debug frame;
    lua_getstack(lua, 0, &frame);
    for (int i = 1; const char* const name = lua_getlocal(lua, &frame, i); ++i) {
      name[0] == '(' ? lua_pop(lua, 1) : LogValue(lua, fmt::format("<value> {} = ", name));
    }
    if (log_.empty()) Log("No local variables in the current context.");
  }

  void Print(lua_State* lua, std::string_view wanted) {
    lua_Debug frame;
    for (int level = 0; lua_getstack(lua, level, &frame) != 0; ++level) {
      for (int i = 1; const char* const name = lua_getlocal(lua, &frame, i); ++i) {
        if (name == wanted && name[0] != '(') return LogValue(lua, "<value> ");
        lua_pop(lua, 1);
      }
    }
    if (wanted != "KEYS" && wanted != "ARGV") return Log("No such variable.");
    lua_getglobal(lua, std::string(wanted).c_str());
    LogValue(lua, "<value> ");
  }

  void Trace(lua_State* lua) {
    lua_Debug frame;
    for (int level = 0; lua_getstack(lua, level, &frame) != 0; ++level) {
      if (lua_getinfo(lua, "Snl", &frame) == 0 || frame.source != kChunk) continue;
      Log(fmt::format("{} {}:", level == 0 ? "In" : "From", frame.name != nullptr ? frame.name : "top level"));
      LogLine(frame.currentline);
    }
  }

  // On a Lua thread of its own: this one is inside of a hook, so no hook could stop it here.
  void Evaluate(lua_State* lua, const std::string& code) {
    lua_State* const thread = lua_newthread(lua);
    evaluating_ = true;
    const bool compiled = Compile(thread, "return " + code, "@ldb_eval") || Compile(thread, code, "@ldb_eval");
    const bool ran = compiled && lua_pcall(thread, 0, 1, 0) == 0;
    evaluating_ = false;
    lua_xmove(thread, lua, 1);
    LogValue(lua, ran ? "<retval> " : "<error> ");
    lua_pop(lua, 1);
  }

  void LogLine(int64_t line) {
    const std::string_view text =
        line >= 1 && line <= std::ssize(lines_) ? lines_[line - 1] : "<out of range source code line>";
    Log(fmt::format("{}{}{:<3} {}", line == line_ ? "->" : "  ", breakpoints_.contains(line) ? '#' : ' ', line, text));
  }
  void LogValue(lua_State* lua, std::string shown) {
    ShowValue(lua, 0, &shown);
    Log(Cut(std::move(shown)));
  }
  std::string Cut(std::string text) const {
    if (max_length_ != 0 && std::ssize(text) > max_length_) text.erase(max_length_).append(" ...");
    return text;
  }
  void Log(std::string line) {
    if (log_bytes_ > kMaxLogBytes) return;
    std::ranges::replace_if(
        line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
    log_bytes_ += sizeof(std::string) + line.size();
    log_.push_back(std::move(line));
    if (log_bytes_ > kMaxLogBytes) log_.emplace_back("<hint> More than 16 MiB of output: the rest is left out.");
  }
  std::string TakeLog() {
    Buffer out;
    ReplyWriter reply(&out, 2);
    reply.Array(log_.size());
    for (const std::string& line : std::exchange(log_, {})) reply.Status(line);
    log_bytes_ = 0;
    return std::string(out.view());
  }

  const DebugJob& job_;
  DebugConsole* const console_;
  std::vector<std::string_view> lines_;
  std::set<int64_t> breakpoints_;
  int64_t line_ = 0;
  const char* stop_ = kStep;  // why it stops at the next line; null: it does not
  bool evaluating_ = false;
  int64_t resumed_ms_ = ReadMonoMs();
  int64_t max_length_ = 256;
  std::vector<std::string> log_;  // for the next reply
  size_t log_bytes_ = 0;
};

}  // namespace
}  // namespace lua

std::string DebugScript(const DebugJob& job, DebugConsole* console) {
  lua::Debugger debugger(job, console);
  Vm vm(Vm::Kind::kScripts);
  vm.set_memory_limit(job.memory_limit);
  vm.Trace(&debugger);
  Buffer out;
  ReplyWriter reply(&out, job.resp);
  if (absl::StatusOr<Code> code = vm.Compile(WithoutShebang(job.source)); code.ok()) {
    vm.Run({.name = Sha1Hex(job.source), .code = *std::move(code)}, job.keys, job.arguments, &debugger, &reply);
  } else {
    reply.Error(std::string(code.status().message()));
  }
  return debugger.End().append(out.view());
}

}  // namespace skein::node
