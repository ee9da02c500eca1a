#include "node/dispatch/blocking.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

constexpr char kStateChanged[] =
    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";

uint16_t SlotOf(const BlockedClient& client) {
  return client.work().slot == storage::kNoSlot ? uint16_t{0} : client.work().slot;
}

// A command on its way to its shard's loop.
class BlockedCommand final : public Message {
 public:
  explicit BlockedCommand(std::unique_ptr<BlockedClient> client) : client_(std::move(client)) {}
  void Run(LoopImpl& loop, std::unique_ptr<Message>) override { loop.blocking().Run(std::move(client_)); }
  bool OvertakesScript(LoopImpl& loop, uint64_t) override { return loop.busy() != nullptr; }

 private:
  std::unique_ptr<BlockedClient> client_;
};

}  // namespace

// ---- The client's loop ---------------------------------------------------------------------------------------------

uint64_t Blocking::Begin(ClientSession& s, const Prepared& p) {
  s.blocked_slot = p.slot;
  s.st.blocked = true;
  ++loop_->stats_.blocked;
  s.st.asking = false;
  s.last_spec = p.info->stats.spec;
  ++s.st.total_commands;
  ++p.info->stats.calls;
  ++loop_->stats_.commands;
  return loop_->DeferReply(s);
}

void Blocking::End(LoopImpl& loop, ClientSession& s) {
  if (!s.blocked_slot.has_value()) return;
  s.blocked_slot.reset();
  s.st.blocked = false;
  --loop.stats_.blocked;
}

void Blocking::BeginHere(ClientSession& s, const Prepared& p, const ShardWork& work, const Awaited& awaited) {
  clients_.Add(std::make_unique<BlockedClient>(work, loop_->index(), Begin(s, p)), awaited, loop_->now_mono_ms());
  if (awaited.timeout_ms != 0) loop_->ArmWaitTimer();
}

void Blocking::BeginElsewhere(ClientSession& s, const Prepared& p, const ShardWork& work) {
  auto client = std::make_unique<BlockedClient>(work, loop_->index(), Begin(s, p));
  NodeImpl& node = loop_->node();
  node.loop(node.LoopOf(p.shard)).mailbox().Post(std::make_unique<BlockedCommand>(std::move(client)));
}

void Blocking::TakeReply(LoopImpl& loop, uint64_t session_id, uint64_t ticket, const ShardPart& part,
                         Overflow overflow) {
  loop.CompleteDeferred(session_id, ticket, [&](ClientSession& s, ReplyWriter& reply) {
    const size_t start = s.out.size();
    if (overflow != Overflow::kNone && !s.muted()) loop.limits().Drop(s, overflow);
    reply.Raw(part.bytes);
    loop.AddBarriers(s, start, {part});
    End(loop, s);
  });
}

void Blocking::Release(const ClientSession& s, std::string_view why) {
  const uint16_t slot = *s.blocked_slot;
  if (loop_->HostOf(slot) != nullptr) return GiveUp(s.st.id, why);
  NodeImpl& node = loop_->node();
  node.Post(node.LoopOf(slot % node.shard_count()),
            [id = s.st.id, why = std::string(why)](LoopImpl& loop) { loop.blocking_.GiveUp(id, why); });
}

void Blocking::Forget(ClientSession& s) {
  if (!s.blocked_slot.has_value()) return;
  Release(s, {});
  End(*loop_, s);
}

// ---- The shard's loop ----------------------------------------------------------------------------------------------

void Blocking::Answer(const BlockedClient& client, std::string_view reply, const ShardDone& done, ReplyBudget budget) {
  if (budget.overflow() != Overflow::kNone) reply = {};
  ShardPart part{.shard = SlotOf(client) % loop_->node().shard_count(),
                 .bytes = std::string(reply),
                 .error = {},
                 .lsn = done.need,
                 .wrote = done.wrote,
                 .write = done.write};
  const Overflow overflow = budget.overflow();
  if (client.home == loop_->index()) return TakeReply(*loop_, client.client(), client.ticket, part, overflow);
  // One write may wake many readers. Their replies stay counted while they are in the mailbox.
  auto counted = reply.size() > ReplyLimit::kStep ? std::make_shared<ReplyBudget>(std::move(budget)) : nullptr;
  loop_->node().Post(client.home,
                     [id = client.client(), ticket = client.ticket, part = std::move(part), overflow,
                      counted = std::move(counted)](LoopImpl& home) { TakeReply(home, id, ticket, part, overflow); });
}

void Blocking::AnswerWith(const BlockedClient& client, const std::function<void(ReplyWriter&)>& write) {
  Buffer out;
  ReplyWriter reply(&out, client.work().caller.resp);
  write(reply);
  Answer(client, out.view(), {ShardDone::How::kRefused}, loop_->limits().Budget(client.work().caller));
}

void Blocking::Run(std::unique_ptr<BlockedClient> client) {
  ShardHost* const host = loop_->HostOf(SlotOf(*client));
  if (host == nullptr) return AnswerWith(*client, [](ReplyWriter& reply) { reply.Error(kReshaping); });
  loop_->FreshenClock();
  loop_->worked_ = true;
  Buffer out;
  ReplyBudget budget = loop_->limits().Budget(client->work().caller);
  ReplyWriter reply(&out, client->work().caller.resp, &budget);
  Waiting waiting;
  const ShardDone done = loop_->Run(client->work(), *host, &reply, &waiting);
  if (done.how == ShardDone::How::kNoRoom) return for_room_.push_back(std::move(client));
  if (done.how != ShardDone::How::kWaits) return Answer(*client, out.view(), done, std::move(budget));
  clients_.Add(std::move(client), *waiting.awaited, loop_->now_mono_ms());
  loop_->ArmWaitTimer();
}

void Blocking::Retry() {
  std::vector<std::unique_ptr<BlockedClient>> clients;
  clients.swap(for_room_);
  for (std::unique_ptr<BlockedClient>& client : clients) Run(std::move(client));
}

bool Blocking::ServeNext(const BlockedClients::Key& key, uint64_t* arrival) {
  const storage::Key name(key.name);
  ShardHost& host = *loop_->HostOf(name.slot);
  host.shard->Begin(loop_->now_unix_ms(), /*admitted=*/false);
  const storage::Entry* const entry = host.shard->Find(key.db, name, storage::Shard::Touch::kNo);
  BlockedClient* const client = entry == nullptr ? nullptr : clients_.First(key, entry->type(), *arrival);
  if (host.shard->End() != 0) host.dirty = true;
  if (client == nullptr) return false;
  *arrival = client->arrival;
  Buffer out;
  ReplyBudget budget = loop_->limits().Budget(client->work().caller);
  ReplyWriter reply(&out, client->work().caller.resp, &budget);
  const std::string_view written = key.name;
  // As Redis says: the first key that was written to serves it.
  Waiting waiting{.written = {&written, 1}, .after = client->awaited.after};
  const ShardDone done = loop_->Run(client->work(), host, &reply, &waiting);
  if (done.how == ShardDone::How::kNoRoom) {
    clients_.PutBack(key);
    return false;
  }
  // A reader of a stream may want a later entry than the readers behind it.
  if (done.how != ShardDone::How::kWaits) Answer(*clients_.Take(client->client()), out.view(), done, std::move(budget));
  return true;
}

void Blocking::Serve() {
  // While nobody may write, those who wait for others' writes wait on.
  if (serving_ || loop_->pause().until_ms > loop_->now_mono_ms()) return;
  serving_ = true;
  // What one takes from a key another may wait for in its new place. Keys without room are looked at once.
  for (size_t left = clients_.ready_count() + clients_.size(); left > 0; --left) {
    const std::optional<BlockedClients::Key> key = clients_.TakeReady();
    if (!key.has_value()) break;
    for (uint64_t arrival = 0; ServeNext(*key, &arrival);) {
    }
  }
  serving_ = false;
}

void Blocking::GiveUp(uint64_t client_id, std::string_view why) {
  std::unique_ptr<BlockedClient> client = clients_.Take(client_id);
  const auto at = std::find_if(for_room_.begin(), for_room_.end(),
                               [client_id](const auto& one) { return one->client() == client_id; });
  if (at != for_room_.end()) {
    client = std::move(*at);
    for_room_.erase(at);
  }
  if (client == nullptr) return;  // its reply is on its way
  AnswerWith(*client, [why](ReplyWriter& reply) { why.empty() ? reply.NullArray() : reply.Error(why); });
}

void Blocking::GiveUpAll() {
  for (const uint64_t id : clients_.All()) GiveUp(id, kStateChanged);
  while (!for_room_.empty()) GiveUp(for_room_.back()->client(), kStateChanged);
}

void Blocking::Review() {
  const Routing& routing = loop_->routing_;
  for (const uint64_t id : clients_.All()) {
    const ShardWork& work = clients_.Get(id)->work();
    // A reader may wait on a replica. It looks again, because loading a snapshot announces no keys.
    const bool reads = (work.spec->flags & kFlagWrite) == 0;
    if (reads) {
      for (const std::string_view key : clients_.Get(id)->keys()) clients_.PutBack({work.caller.db, std::string(key)});
    }
    if (!loop_->cluster_) {
      if (!reads && !loop_->is_primary()) GiveUp(id, kStateChanged);
      continue;
    }
    if (routing.Moving(work.slot)) continue;
    const Verdict verdict =
        routing.Decide(work.slot, *work.spec, work.caller, work.multiple_keys,
                       loop_->config().cluster_allow_reads_when_down, [] { return Routing::Presence(); });
    if (verdict == Verdict::kServe) continue;
    AnswerWith(*clients_.Take(id), [&, slot = work.slot, tls = work.caller.tls](ReplyWriter& reply) {
      routing.WriteRedirect(verdict, slot, loop_->config(), tls, &reply);
    });
  }
}

void Blocking::EndOverdue(int64_t now_ms) {
  while (const std::unique_ptr<BlockedClient> client = clients_.TakeDue(now_ms)) {
    AnswerWith(*client, [](ReplyWriter& reply) { reply.NullArray(); });
  }
}

}  // namespace skein::node
