#include "node/dispatch/blocking.h"

#include <optional>
#include <string>
#include <utility>

#include "node/shards/admission.h"

namespace skein::node {
namespace {

constexpr char kStateChanged[] =
    "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)";
// If the client's node is still waiting, it sends the command again.
constexpr char kLinkLeaseExpired[] = "TRYAGAIN The primary has lost contact with the node that forwarded the command";

}  // namespace

Blocking::Blocking(EventLoop* loop, PerLoop<Blocking>* peers, ShardLocks* locks, HomeShards* home, Executor* executor,
                   MessageOutbox* outbox, Connections* connections, DeferredReplies* deferred)
    : loop_(loop),
      peers_(peers),
      locks_(locks),
      home_(home),
      executor_(executor),
      outbox_(outbox),
      connections_(connections),
      deferred_(deferred),
      deadlines_(loop, [this](uint64_t client) { Cancel(*connections_->Find(client), {}); }),
      retries_(loop, locks, [this](ShardHost& host) {
        Serve(host);
        SendAnswers();
      }) {
  peers->Register(loop->index(), this);
}

// ---- This loop's clients

void Blocking::Begin(ClientSession& s, const ShardWork& work, const Awaited& awaited, ShardHost& host) {
  // The millisecond that has begun is not counted: it waits as long as it says, or longer.
  const int64_t deadline_ms = awaited.timeout_ms == 0 ? 0 : loop_->now_mono_ms() + 1 + awaited.timeout_ms;
  auto probe = std::make_shared<ConnectionProbe>(s.fd, s.st.forwarded ? s.relay->lease_expiry() : nullptr);
  s.block = std::make_unique<PendingBlock>(PendingBlock{work.slot, deadline_ms, std::move(probe)});
  deadlines_.Add(deadline_ms, s.st.id);
  s.st.blocked = true;
  ++loop_->stats().blocked;
  auto client = std::make_unique<BlockedClient>(work, loop_->index(), deferred_->Defer(s), s.block->probe);
  client->user = s.st.account;
  DCHECK(locks_->Holds(host) || locks_->shared().host_of_blocked_clients() == &host)
      << "slot lock rule 5: the blocked clients are not locked for a pop";
  host.blocked().Add(std::move(client), awaited);
  retries_.Schedule(host, s.st.id, awaited);
  if (s.st.forwarded) s.relay->OnBlocked(work.argv, awaited);
}

void Blocking::End(ClientSession& s) {
  deadlines_.Remove(s.block->deadline_ms, s.st.id);
  s.block.reset();
  s.st.blocked = false;
  --loop_->stats().blocked;
}

void Blocking::Cancel(const ClientSession& s, std::string_view why) {
  const auto cancel = [this, client = s.st.id, ticket = s.deferred_ticket, why = std::string(why)](ShardHost& host) {
    const BlockedClient* const waiting = host.blocked().Get(client);
    if (waiting == nullptr || waiting->ticket != ticket) return;  // its reply is on its way, or has arrived
    // Under write-commit quorum, a timeout is a read like any other: it says that the keys are empty.
    const bool read = why.empty() && host.state().gate.routing->governs();
    const uint16_t slot = host.state().gate.routing->unsharded() ? storage::kNoSlot : waiting->work().slot;
    GiveUp(
        host, client, [&](ReplyWriter& reply) { why.empty() ? reply.NullArray() : reply.Error(why); },
        read ? executor_->PointOf(host, slot, 0, /*write=*/false) : LogPoint());
    SendAnswers();
  };
  locks_->WithShard(locks_->shards().OfSlot(s.block->slot), cancel);
}

void Blocking::Disconnect(const ClientSession& s) {
  const auto end = [this, client = s.st.id](ShardHost& host) {
    if (host.blocked().Get(client) == nullptr) return;  // its reply is on its way
    GiveUp(host, client, [](ReplyWriter&) {});
    SendAnswers();
  };
  locks_->WithShard(locks_->shards().OfSlot(s.block->slot), end);
}

void Blocking::Forget(ClientSession& s) {
  if (s.block == nullptr) return;
  s.block->probe->OnClose();
  Cancel(s, {});
  if (s.block != nullptr) End(s);
}

void Blocking::TakeReply(const PendingAnswer& answer) {
  ClientSession* const s = connections_->Find(answer.client);
  if (s == nullptr || s->closing || s->deferred_ticket != answer.ticket) return;
  const bool replaced = answer.overflow != Overflow::kNone && s->replies_unwanted;
  if (answer.overflow != Overflow::kNone && !s->muted() && !replaced) connections_->limits().Drop(*s, answer.overflow);
  if (answer.reply->empty() && answer.overflow == Overflow::kNone) s->st.close_after_reply = true;  // see Disconnect
  End(*s);
  const std::string_view reply = replaced ? kUnwantedReply : answer.reply->view();
  deferred_->Complete(answer.client, answer.ticket, [&](ReplyWriter& writer) { writer.Raw(reply); },
                      {&answer.point, 1});
}

// ---- Any loop's clients

void Blocking::Answer(const BlockedClient& client, Buffer reply, const LogPoint& point, ReplyBudget budget) {
  const Overflow overflow = budget.overflow();
  if (overflow != Overflow::kNone) reply.Release();
  auto counted = reply.size() > ReplyLimit::kStep ? std::make_shared<ReplyBudget>(std::move(budget)) : nullptr;
  answers_.push_back({client.home, client.client(), client.ticket, std::make_shared<Buffer>(std::move(reply)), point,
                      overflow, std::move(counted)});
}

void Blocking::DeliverAnswers() {
  // A client's next command must come after the messages of this one.
  if (!outbox_->empty()) outbox_->Commit();
  for (PendingAnswer& answer : std::exchange(answers_, {})) {
    const uint32_t home = answer.home;
    if (home == loop_->index()) {
      answer.counted.reset();
      TakeReply(answer);
    } else {
      loop_->PostLater(home, [there = &(*peers_)[home], answer = std::move(answer)] { there->TakeReply(answer); });
    }
  }
}

void Blocking::GiveUp(ShardHost& host, uint64_t client, absl::FunctionRef<void(ReplyWriter&)> write,
                      const LogPoint& point) {
  const std::unique_ptr<BlockedClient> taken = host.blocked().Take(client);
  Buffer out;
  ReplyWriter reply(&out, taken->work().caller.resp);
  write(reply);
  Answer(*taken, std::move(out), point, connections_->limits().Budget(taken->work().caller));
}

bool Blocking::Authorize(ShardHost& host, BlockedClient* client) {
  AccessControl& acl = loop_->loops().acl();
  acl.Refresh(&client->user);
  const ShardWork& work = client->work();
  // The session is unknown here if it belongs to another loop.
  const std::optional<std::string> error = acl.Authorize(*client->user, *work.spec, work.argv, work.caller.db,
                                                         AclContext::kTopLevel, connections_->Find(client->client()));
  if (error.has_value()) GiveUp(host, client->client(), [&](ReplyWriter& reply) { reply.Error(*error); });
  return !error.has_value();
}

bool Blocking::ServeNext(ShardHost& host, const BlockedClients::Key& key, uint64_t* arrival) {
  BlockedClients& clients = host.blocked();
  const storage::Key name(key.name, storage::KeySlot(key.db, key.name));
  storage::Shard& shard = *locks_->ShardOf(host);
  shard.Begin(loop_->now_unix_ms(), /*admitted=*/false);
  const storage::Entry* const entry = shard.Find(key.db, name, storage::Shard::Touch::kNo);
  BlockedClient* const client =
      clients.First(key, entry == nullptr ? std::nullopt : std::optional(entry->type()), *arrival);
  executor_->PointOf(host, name.slot, executor_->EndRecord(host), /*write=*/false);
  if (client == nullptr) return false;
  *arrival = client->arrival;
  // This is a system call under the lock, but an element that went to a closed connection would be lost.
  if (client->work().may_write() && !client->probe->Connected()) {
    GiveUp(host, client->client(), [](ReplyWriter& reply) { reply.NullArray(); });
    return true;
  }
  if (client->work().may_write() && client->probe->LeaseExpired()) {
    GiveUp(host, client->client(), [](ReplyWriter& reply) { reply.Error(kLinkLeaseExpired); });
    return true;
  }

  if (!client->user->needs_no_check() && !Authorize(host, client)) return true;
  if (!client->probe->BeginServing()) return true;  // its own loop removes it
  Buffer out;
  ReplyBudget budget = connections_->limits().Budget(client->work().caller);
  ReplyWriter reply(&out, client->work().caller.resp, &budget);
  const std::string_view written = key.name;
  // As Redis says: the first key that was written to serves it.
  Waiting waiting{.written = {&written, 1}, .after = client->awaited.after};
  // Under slot locks, the pop shares the admission of the write, but the node may have lost its lease or slot since.
  ShardDone done{WorkResult::kRan};
  if (locks_->shared().active())
    done = admission::Check<admission::kAtSharedPop>(*executor_, client->work(), &host, &reply);
  if (done.how == WorkResult::kRan) done = executor_->Run(client->work(), host, &reply, &waiting);
  client->probe->EndServing(done.how == WorkResult::kRan || done.how == WorkResult::kRefused);
  if (done.how == WorkResult::kNoRoom) {
    clients.PutBack(key);
    return false;
  }
  if (done.how == WorkResult::kWaits) retries_.Schedule(host, client->client(), *waiting.awaited);
  // A reader of a stream may want a later entry than the readers behind it.
  if (done.how != WorkResult::kWaits)
    Answer(*clients.Take(client->client()), std::move(out), done.point, std::move(budget));
  return true;
}

void Blocking::ServeReady(ShardHost& host) {
  // While nobody may write, those who wait for others' writes wait on.
  if (loop_->paused()) return;
  outbox_->set_author(0);  // what follows is the work of other clients
  BlockedClients& clients = host.blocked();
  // What one takes from a key another may wait for in its new place. Keys without room are looked at once.
  for (size_t left = clients.ready_count() + clients.size(); left > 0; --left) {
    const std::optional<BlockedClients::Key> key = clients.TakeReady();
    if (!key.has_value()) break;
    for (uint64_t arrival = 0; ServeNext(host, *key, &arrival);) {
    }
  }
}

void Blocking::ServeHomeShards() {
  for (ShardHost* host : home_->hosts()) {
    if (!host->has_ready_clients()) continue;
    if (const ShardGuard guard(locks_, host); guard) Serve(*host);
    SendAnswers();
  }
}

void Blocking::GiveUpAll() {
  for (ShardHost* host : home_->hosts()) {
    for (const uint64_t id : host->blocked().All()) {
      GiveUp(*host, id, [](ReplyWriter& reply) { reply.Error(kStateChanged); });
    }
  }
  SendAnswers();
}

void Blocking::Review() {
  const WriteGate& gate = home_->gate();
  const Config& config = loop_->config();
  for (ShardHost* host : home_->hosts()) {
    BlockedClients& clients = host->blocked();
    for (const uint64_t id : clients.All()) {
      const BlockedClient& client = *clients.Get(id);
      const ShardWork& work = client.work();
      // A reader may wait on a replica. It looks again, because loading a snapshot announces no keys.
      if (!work.may_write()) {
        for (const std::string_view key : client.keys()) clients.PutBack({work.caller.db, std::string(key)});
      }
      Buffer error;
      ReplyWriter refusal(&error, work.caller.resp);
      if (!gate.Redirects(work.spec->flags, work.caller, config, &refusal)) {
        if (!Sharded(config) && work.may_write() && !gate.is_primary()) {
          refusal.Error(kStateChanged);
        } else if (work.may_write() && gate.standby.read_only()) {
          refusal.Error(kIsStandby);
        } else {
          gate.CheckRouting(work.slot, *work.spec, work.caller, config, &refusal);
        }
      }
      if (error.empty()) continue;
      GiveUp(*host, id, [&](ReplyWriter& reply) {
        if (!Unsharded(config)) reply.Raw(error.view());  // otherwise as Disconnect
      });
    }
  }
  SendAnswers();
}

}  // namespace skein::node
