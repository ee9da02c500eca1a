#include "node/scripting/debug_session.h"

#include <set>
#include <string>
#include <utility>

#include "node/api/refusals.h"
#include "node/runtime/loops.h"
#include "node/scripting/debugger.h"
#include "node/scripting/script_run.h"
#include "node/scripting/source.h"
#include "storage/base/mutex.h"
#include "storage/folder/layout_writer.h"

namespace skein::node {
namespace {

constexpr int64_t kDefaultDebugTimeoutMs = 5000;

}  // namespace

// Copies of the keys that a script has named, for it to change.
class ScratchData {
 public:
  // The shard to run the command on instead of call.shard. Null: the error is in the reply.
  storage::Shard* For(const Call& call, const CommandSpec& spec, Args command) {
    const uint32_t count = call.node->shard_count();
    if (shard_ == nullptr) {
      shard_ = std::make_unique<storage::Shard>(storage::ShardOptions{.index = call.shard->index(),
                                                                      .count = count,
                                                                      .databases = call.shard->databases(),
                                                                      .limits = call.config->value_limits()},
                                                nullptr);
      count_ = count;
    }
    const char* refusal = count != count_ ? kReshaping : nullptr;
    if (spec.keys.empty()) refusal = "ERR a command on the whole keyspace can only be debugged after SCRIPT DEBUG SYNC";
    if (shard_->used_bytes() + names_bytes_ > call.config->script_memory_limit)
      refusal = "OOM the debugger's copies of keys have reached script-memory-limit";
    if (refusal != nullptr) {
      call.reply->Error(refusal);
      return nullptr;
    }
    std::vector<uint32_t> positions;
    FindKeys(spec, command, &positions);
    for (const uint32_t i : positions) Copy(*call.shard, storage::Key(command[i]));
    shard_->Begin(call.shard->now());
    return shard_.get();
  }

 private:
  // Of every database: a command may name a second one.
  void Copy(storage::Shard& from, const storage::Key& key) {
    if (key.slot % count_ != from.index() || !names_.emplace(key.bytes).second) return;
    names_bytes_ += sizeof(std::string) + key.bytes.size();
    for (uint32_t db = 0; db < std::min(from.databases(), shard_->databases()); ++db) {
      storage::IntText digits;
      const storage::Entry* const entry = from.Find(db, key, storage::Shard::Touch::kNo);
      if (entry != nullptr) shard_->LoadItem(storage::ItemOf(from, db, *entry, &digits));
    }
  }

  std::unique_ptr<storage::Shard> shard_;
  uint32_t count_ = 0;
  std::set<std::string> names_;
  size_t names_bytes_ = 0;
};

class DebugSession::Console final : public DebugConsole, public std::enable_shared_from_this<Console> {
 public:
  Console(const ScriptEnvironment* env, const ClientSession& s, Args eval, size_t keys, uint8_t flags, uint64_t ticket)
      : env_(*env),
        eval_(eval),
        keys_(eval_.args().subspan(3, keys)),
        flags_(flags),
        on_copies_(s.st.script_debug == ScriptDebug::kOnCopies),
        user_(s.st.account),
        caller_(s.caller()),
        ticket_(ticket) {
    if (keys > 0) slot_ = storage::KeySlot(keys_[0]);
  }

  // ---- The client's loop
  void OnCommand(Args words, uint64_t ticket) {
    const storage::MutexLock lock(&mutex_);
    input_.emplace(words.begin(), words.end());
    ticket_ = ticket;
    changed_.Signal();
  }
  void Leave() {
    const storage::MutexLock lock(&mutex_);
    gone_ = true;
    changed_.Signal();
  }

  // ---- The debugger's thread
  void Run() {
    const ConfigPtr config = env_.loop->loops().config();
    const int64_t timeout_ms =
        config->busy_reply_threshold != 0 ? config->busy_reply_threshold : kDefaultDebugTimeoutMs;
    const Args eval = eval_.args();
    Answer(DebugScript(
               {eval[1], keys_, eval.subspan(3 + keys_.size()), caller_.resp, config->script_memory_limit, timeout_ms},
               this),
           /*last=*/true);
  }
  std::optional<std::vector<std::string>> Prompt(std::string reply) override {
    Answer(std::move(reply), /*last=*/false);
    const storage::MutexLock lock(&mutex_);
    return Await(&input_);
  }
  bool gone() const override { return gone_; }
  AclAnswer CheckAcl(Args command) const override {
    return CheckScriptCommand(env_.meter->commands(), user_.get(), command, caller_.db);
  }
  void Execute(Args command, ReplyWriter* reply) override {
    if (!gone_) {
      std::vector<uint32_t> positions;
      if (const CommandSpec* const spec = env_.meter->commands().Lookup(command)) FindKeys(*spec, command, &positions);
      if (!slot_.has_value() && !positions.empty()) slot_ = storage::KeySlot(command[positions[0]]);
      // The copies are those of one shard.
      const uint16_t slot =
          on_copies_ || positions.empty() ? slot_.value_or(0) : storage::KeySlot(command[positions[0]]);
      const auto run = [self = shared_from_this(), words = std::make_shared<KeptWords>(command),
                        resp = reply->resp()](ShardHost& host) { self->ExecuteOn(host, words->args(), resp); };
      // Of kind kControl, so that it does not begin in the middle of another script.
      env_.loop->Post([locks = env_.locks, slot, run] { locks->WithShard(locks->shards().OfSlot(slot), run); },
                      MessageKind::kControl);
    }
    reply->Raw(AwaitResult());
  }

 private:
  template <typename T>
  std::optional<T> Await(std::optional<T>* box) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    while (!gone_ && !box->has_value()) changed_.Wait(&mutex_);
    return std::exchange(*box, std::nullopt);
  }
  std::string AwaitResult() {
    const storage::MutexLock lock(&mutex_);
    return Await(&executed_).value_or("-ERR the client has gone\r\n");
  }
  void Answer(std::string bytes, bool last) {
    if (gone_) return;
    const auto write = [bytes = std::move(bytes), last, connections = env_.connections,
                        id = caller_.client_id](ReplyWriter& reply) {
      reply.Raw(bytes);
      if (last) connections->Find(id)->Close(/*after_replies=*/true);
    };
    env_.deferred->Post(caller_.client_id, ticket_, write, seen_);
    seen_.clear();
  }

  // ---- The client's loop, while the debugger's thread waits
  void ExecuteOn(ShardHost& host, Args command, int resp) {
    static constexpr CommandSpec kStep{"eval", -1, kFlagAdmin, kAclScripting, Scope::kShard, nullptr};
    Buffer out;
    ReplyWriter reply(&out, resp);
    env_.loop->FreshenClock();
    const ShardWork work{&kStep, &JudgedAs(kFlagMayReplicate), caller_, command, nullptr, storage::kNoSlot, false};
    ShardHost* const hosts[] = {&host};
    const bool may_run = !env_.loop->in_script() && (on_copies_ || !env_.loop->paused());
    if (may_run && env_.executor->BeginUnit(work, hosts, &reply).how == WorkResult::kRan) {
      Call call = env_.executor->CallOf(kStep, command, &reply, caller_);
      call.shard = host.shard();
      Step(call);
      for (const LogPoint& point : env_.executor->EndUnit(work)) {
        if (seen_.size() <= point.shard) seen_.resize(point.shard + 1);
        seen_[point.shard] = {.shard = point.shard, .need = point.need};
      }
      env_.locks->UnlockAll(&host);
    }
    if (out.empty()) reply.Error("TRYAGAIN writes are temporarily blocked");
    const storage::MutexLock lock(&mutex_);
    executed_ = out.view();
    changed_.Signal();
  }

  void Step(Call& call) {
    const CommandSpec* const spec = env_.meter->commands().Lookup(call.argv);
    env_.loop->loops().acl().Refresh(&user_);
    // A step is one command, so it needs no locks for later ones.
    ScriptRun run(&env_, call, user_, keys_, flags_ | kScriptKeepsToKeys, /*may_restart=*/false);
    if (spec != nullptr && on_copies_) {
      if (std::string_view(spec->name).ends_with("publish")) return call.reply->Integer(0);  // nobody is to hear it
      if (spec->scope != Scope::kSession) call.shard = copies_.For(call, *spec, call.argv);
      if (call.shard == nullptr) return;
      run.set_scratch(call.shard);
    }
    run.Execute(call.argv, call.reply);
    caller_.db = run.db();
  }

  const ScriptEnvironment& env_;
  const KeptWords eval_;
  const Args keys_;
  const uint8_t flags_;
  const bool on_copies_;
  // Owned by the debugger's thread, or by the loop while that thread is in Await.
  UserPtr user_;
  Caller caller_;
  uint64_t ticket_;
  std::optional<uint16_t> slot_;
  LogPoints seen_;  // what the next reply waits for
  ScratchData copies_;

  storage::Mutex mutex_;
  storage::CondVar changed_;
  std::optional<std::vector<std::string>> input_ ABSL_GUARDED_BY(mutex_);
  std::optional<std::string> executed_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> gone_{false};  // written under mutex_
};

DebugSession::DebugSession(const ScriptEnvironment* env, const ClientSession& s, Args eval, size_t keys, uint8_t flags,
                           uint64_t ticket, storage::Thread thread)
    : console_(std::make_shared<Console>(env, s, eval, keys, flags, ticket)), thread_(std::move(thread)) {
  thread_.Run([this] { console_->Run(); });
}

DebugSession::~DebugSession() {
  console_->Leave();
  thread_.Join();
}

void DebugSession::OnCommand(Args words, uint64_t ticket) { console_->OnCommand(words, ticket); }

}  // namespace skein::node
