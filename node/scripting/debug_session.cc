#include "node/scripting/debug_session.h"

#include <condition_variable>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "node/scripting/debugger.h"
#include "node/scripting/script_run.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"
#include "storage/folder/layout_writer.h"

namespace skein::node {
namespace {

constexpr int64_t kDefaultPatienceMs = 5000;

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
    if (spec.keys.empty()) refusal = "ERR a command about all keys can only be debugged after SCRIPT DEBUG SYNC";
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
      if (entry != nullptr) shard_->LoadItem(storage::ItemOf(db, *entry, &digits));
    }
  }

  std::unique_ptr<storage::Shard> shard_;
  uint32_t count_ = 0;
  std::set<std::string> names_;
  size_t names_bytes_ = 0;
};

class DebugSession::Console final : public DebugConsole, public std::enable_shared_from_this<Console> {
 public:
  Console(LoopImpl* loop, const ClientSession& s, Args eval, size_t keys, uint8_t flags, uint64_t ticket)
      : node_(loop->node()),
        home_(loop->index()),
        eval_(eval),
        keys_(eval_.args().subspan(3, keys)),
        flags_(flags),
        on_copies_(s.st.script_debug == ScriptDebug::kOnCopies),
        caller_(loop->CallerOf(s)),
        ticket_(ticket) {
    if (keys > 0) slot_ = storage::KeySlot(keys_[0]);
  }

  // ---- The client's loop
  void Hear(Args words, uint64_t ticket) {
    Change([&] {
      said_.emplace(words.begin(), words.end());
      ticket_ = ticket;
    });
  }
  void Leave() {
    Change([&] { gone_ = true; });
  }

  // ---- The debugger's thread
  void Run() {
    const ConfigPtr config = node_.config();
    const int64_t patience = config->busy_reply_threshold != 0 ? config->busy_reply_threshold : kDefaultPatienceMs;
    const Args eval = eval_.args();
    Answer(DebugScript(
               {eval[1], keys_, eval.subspan(3 + keys_.size()), caller_.resp, config->script_memory_limit, patience},
               this),
           /*last=*/true);
  }
  std::optional<std::vector<std::string>> Prompt(std::string reply) override {
    Answer(std::move(reply), /*last=*/false);
    return Await(&said_);
  }
  bool gone() const override { return gone_; }
  bool IsCommand(Args command) const override { return FindCommand(command) != nullptr; }
  void Execute(Args command, ReplyWriter* reply) override {
    if (!gone_) {
      std::vector<uint32_t> positions;
      if (const CommandSpec* const spec = FindCommand(command)) FindKeys(*spec, command, &positions);
      if (!slot_.has_value() && !positions.empty()) slot_ = storage::KeySlot(command[positions[0]]);
      node_.Post(node_.LoopOf(slot_.value_or(0) % node_.shard_count()),
                 [self = shared_from_this(), words = std::make_shared<KeptWords>(command),
                  resp = reply->resp()](LoopImpl& loop) { self->ExecuteOn(loop, words->args(), resp); });
    }
    reply->Raw(Await(&executed_).value_or("-ERR the client has gone\r\n"));
  }

 private:
  template <typename F>
  void Change(const F& change) {
    const std::lock_guard lock(mutex_);
    change();
    changed_.notify_one();
  }
  template <typename T>
  std::optional<T> Await(std::optional<T>* box) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return gone_ || box->has_value(); });
    return std::exchange(*box, std::nullopt);
  }
  void Answer(std::string bytes, bool last) {
    if (gone_) return;
    ShardPart part = std::exchange(seen_, {});
    part.bytes = std::move(bytes);
    node_.Post(home_, [id = caller_.client_id, ticket = ticket_, part = std::move(part), last](LoopImpl& loop) {
      loop.CompleteDeferred(id, ticket, [&](ClientSession& s, ReplyWriter& reply) {
        const size_t start = s.out.size();
        reply.Raw(part.bytes);
        if (part.shard < loop.node_shard_count()) loop.AddBarriers(s, start, {part});
        if (last) s.Close(/*after_replies=*/true);
      });
    });
  }

  // ---- The shard's loop, while the debugger's thread waits
  void ExecuteOn(LoopImpl& loop, Args command, int resp) {
    // The executor runs rows, whose functions carry no state.
    static thread_local Console* executing;
    static constexpr CommandSpec kStep{
        "eval", -1, kFlagAdmin, kAclScripting, Scope::kShard, [](Call& call) { executing->Step(call); }};
    executing = this;
    Buffer out;
    ReplyWriter reply(&out, resp);
    loop.FreshenClock();
    ShardHost* const host = loop.HostOf(slot_.value_or(0));
    const ShardWork work{&kStep, &JudgedAs(kFlagMayReplicate), caller_, command, nullptr, storage::kNoSlot, false};
    if (host != nullptr && (on_copies_ || !loop.PausedFor(*work.judged_as))) {
      const ShardDone done = loop.Run(work, *host, &reply);
      seen_.shard = host->index;
      seen_.lsn = done.need;
    }
    if (out.empty()) reply.Error("TRYAGAIN the node takes no writes just now");
    Change([&] { executed_ = out.view(); });
  }
  void Step(Call& call) {
    const CommandSpec* const spec = FindCommand(call.argv);
    if (spec != nullptr && on_copies_) {
      if (std::string_view(spec->name).ends_with("publish")) return call.reply->Integer(0);  // nobody is to hear it
      if (spec->scope != Scope::kSession) call.shard = copies_.For(call, *spec, call.argv);
      if (call.shard == nullptr) return;
    }
    ScriptRun run(static_cast<LoopImpl*>(call.loop), call, keys_, flags_);
    run.Execute(call.argv, call.reply);
    caller_.db = run.db();
  }

  NodeImpl& node_;
  const uint32_t home_;
  const KeptWords eval_;
  const Args keys_;
  const uint8_t flags_;
  const bool on_copies_;
  // Of whoever has the turn: the debugger, or the loop that it waits for.
  Caller caller_;
  uint64_t ticket_;
  std::optional<uint16_t> slot_;
  ShardPart seen_;  // what the next reply waits for
  ScratchData copies_;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<std::vector<std::string>> said_;
  std::optional<std::string> executed_;
  std::atomic<bool> gone_{false};
};

DebugSession::DebugSession(LoopImpl* loop, const ClientSession& s, Args eval, size_t keys, uint8_t flags,
                           uint64_t ticket)
    : console_(std::make_shared<Console>(loop, s, eval, keys, flags, ticket)), thread_([this] { console_->Run(); }) {}

DebugSession::~DebugSession() {
  console_->Leave();
  thread_.join();
}

void DebugSession::Hear(Args words, uint64_t ticket) { console_->Hear(words, ticket); }

}  // namespace skein::node
