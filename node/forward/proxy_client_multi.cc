// MULTI, EXEC, DISCARD, WATCH and UNWATCH on proxy-port. A transaction is queued on the entry and sent whole.
#include <algorithm>
#include <utility>

#include "node/api/database_choice.h"
#include "node/api/unsupported_commands.h"
#include "node/forward/peers.h"
#include "node/forward/proxy_client.h"
#include "node/forward/split_transaction.h"
#include "node/shards/shard_work.h"

namespace skein::node {
namespace {

constexpr char kTransactionCrossSlot[] =
    "CROSSSLOT Keys in transaction don't hash to the same slot, and some nodes run a release that cannot make it "
    "atomic: upgrade them, or give the keys a common hash tag";
constexpr char kScriptsCrossSlot[] =
    "CROSSSLOT The scripts, SORT patterns and shard channels of a transaction must all hash to the same slot: give "
    "their keys a "
    "common hash tag, use a pipeline without MULTI, or use a whole database (skein-admin database HOST:PORT NUMBER "
    "whole)";
constexpr char kConditionCrossSlot[] =
    "CROSSSLOT A conditional command on several slots cannot follow a script, or a write to one of its keys, in the "
    "same transaction: put it first, or give its keys a common hash tag";
constexpr char kWatchCrossesDatabases[] =
    "CROSSSLOT A whole database cannot share a transaction with keys that are watched in another database: send SELECT "
    "before WATCH";

// It is the same for databases that give each key the same slot. A prepared part relies on that to lock watched keys.
uint16_t PlacementOf(uint32_t db) { return storage::IsWhole(db) ? storage::WholeSlot(db) + 1 : 0; }

}  // namespace

Outcome ProxyClient::OnTransactionCommand(const Command& c) {
  const auto answer = [this](std::string_view reply) {
    queue_.Answer(reply);
    return Outcome::kDone;
  };
  const bool queuing = transaction_ != nullptr;
  switch (c.p.info->word) {
    case TransactionWord::kMulti:
      if (queuing) return answer("-ERR MULTI calls can not be nested\r\n");
      transaction_ = std::make_unique<ProxyTransaction>(&s_, c.text, watched_);
      s_.st.queued = 0;
      return answer("+OK\r\n");
    case TransactionWord::kExec:
      return queuing ? Exec(c) : answer("-ERR EXEC without MULTI\r\n");
    case TransactionWord::kWatch:
      return queuing ? answer("-ERR WATCH inside MULTI is not allowed\r\n") : Watch(c);
    case TransactionWord::kDiscard:
      if (!queuing) return answer("-ERR DISCARD without MULTI\r\n");
      break;
    default:
      if (queuing) return Queue(c);
  }
  if (watching() && !queue_.empty()) return Await(/*until_empty=*/true);
  Discard();
  return answer("+OK\r\n");
}

void ProxyClient::Discard() {
  transaction_.reset();
  s_.st.queued = -1;
  refused_watch_ = RefusedWatch::kNone;
  if (watching()) queue_.EndWatch(/*used=*/false);
  watched_ = {};
}

Outcome ProxyClient::Watch(const Command& c) {
  SlotSpan own, all = watched_;
  for (const std::string_view key : c.argv.subspan(1)) {
    own = own.With(storage::KeySlot(s_.st.db, key));
    all = all.With(storage::KeySlot(s_.st.db, key));
  }
  if (all.several && !context_->peers->all_run_parts()) return Refuse(c, kProxyCrossSlot);
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  const RefusedWatch if_refused = NextRefusedWatch();
  if (refused_watch_ != RefusedWatch::kNone) refused_watch_ = if_refused;
  watched_placements_ = (watching() ? watched_placements_ : SlotSpan()).With(PlacementOf(s_.st.db));
  watched_ = all;
  const auto watch = [](RequestPart& part, uint16_t slot) {
    part.kind = RequestPart::Kind::kWatch;
    part.slot = slot;
    return part.index;
  };
  std::unique_ptr<ReplyPlan> plan;
  if (own.several) {
    plan = std::make_unique<ReplyPlan>();
    const auto add = [&](uint16_t slot, Args words) { return watch(queue_.AddPart(words), slot); };
    SplitBySlot(c.argv, {/*counted=*/false, c.argv.size() - 1, /*step=*/1}, add, &plan->commands.emplace_back());
  } else {
    watch(queue_.AddPart(c.text), own.first);
  }
  queue_.RunAlone([this, if_refused](std::string_view reply) {
    if (!reply.starts_with('-')) return;
    refused_watch_ = if_refused;
    ReviewRefusedWatch(s_.query_buffer_used());
  });
  queue_.Submit(std::move(plan));
  return Outcome::kDone;
}

void ProxyClient::ReviewRefusedWatch(size_t waiting_input) {
  if (refused_watch_ == RefusedWatch::kFirst && transaction_ == nullptr && waiting_input == 0 && UnreadInput(s_) == 0)
    refused_watch_ = RefusedWatch::kReported;
}

std::string ProxyClient::CheckQueued(const Command& c) const {
  const Route route = c.policy.route;
  const bool on_keys = route == Route::kKeys || route == Route::kSplit || route == Route::kShardChannel;
  if (route == Route::kRefused) return c.policy.refusal;
  if ((c.spec.flags & kFlagNoMulti) != 0) return "ERR Command not allowed inside a transaction";
  if (!on_keys && !JoinsTransaction(c.spec))
    return "ERR This command is not allowed inside a transaction on proxy-port: send it before MULTI or after EXEC";
  if (const char* const error = CheckQueuedSelect(context_->api->topology(), transaction_->db, c.spec, c.argv))
    return error;
  if (transaction_->list.memory() > context_->loop->config().client_query_buffer_limit)
    return "ERR the transaction has grown past client-query-buffer-limit";
  return c.p.kind == Prepared::Kind::kCrossSlot ? CheckSplit(c) : "";
}

const char* ProxyClient::CheckSpanning(const Command& c, const ListedCommand& listed) const {
  ProxyTransaction& t = *transaction_;
  if (t.selects || IsCommand(c.spec, "select")) return kProxyCrossSlot;
  if (watching() && watched_placements_.With(PlacementOf(t.db)).several) return kWatchCrossesDatabases;
  if (listed.conditional && t.MayChangeKeysOf(c.spec, c.argv)) return kConditionCrossSlot;
  const bool scripts_cross = (listed.stays ? t.staying.With(listed.slot) : t.staying).several;
  if (!scripts_cross && context_->peers->all_run_parts()) return nullptr;
  const bool may_split = context_->loop->config().proxy_split_transactions && !watching() && !listed.conditional &&
                         std::ranges::none_of(t.list.commands(), &ListedCommand::conditional);
  return may_split ? nullptr : scripts_cross ? kScriptsCrossSlot : kTransactionCrossSlot;
}

Outcome ProxyClient::Queue(const Command& c) {
  if ((c.spec.flags & kFlagAsksOwners) != 0) return Refuse(c, kSearchSpansShards);
  if (const std::string error = CheckQueued(c); !error.empty()) return Refuse(c, error);
  ProxyTransaction& t = *transaction_;
  ListedCommand listed = Listed(c);
  const SlotSpan slots = t.slots.With(listed);
  if (const char* const error = slots.several ? CheckSpanning(c, listed) : nullptr) return Refuse(c, error);
  t.slots = slots;
  if (listed.stays) t.staying = t.staying.With(listed.slot);
  t.list.Add(std::move(listed), c.argv);
  t.selects |= IsCommand(c.spec, "select");
  t.db = DatabaseAfter({&c.spec, c.argv}, t.db, context_->loop->config());
  ++s_.st.queued;
  queue_.Answer("+QUEUED\r\n");
  return Outcome::kDone;
}

Outcome ProxyClient::Exec(const Command& c) {
  ProxyTransaction& t = *transaction_;
  if ((watching() || t.selects || t.slots.several) && !queue_.empty()) return Await(/*until_empty=*/true);
  const bool atomic = !t.staying.several && context_->peers->all_run_parts();
  if (t.broken) {
    queue_.Answer("-EXECABORT Transaction discarded because of previous errors.\r\n");
  } else if (refused_watch_ != RefusedWatch::kNone) {
    queue_.Answer("-EXECABORT Transaction discarded because its WATCH was refused.\r\n");
  } else if (watching() && (!queue_.watch_intact() || (!t.slots.several && queue_.WatchingNodes().size() != 1))) {
    queue_.Answer(s_.st.resp == 3 ? "_\r\n" : "*-1\r\n");
  } else if (!t.slots.several) {
    if (ExecInOneSlot(c) == Outcome::kAgain) return Outcome::kAgain;
  } else if (atomic) {
    const auto kind = watching() ? SpanningRequest::Kind::kWatchedTransaction : SpanningRequest::Kind::kTransaction;
    spanning_ = std::make_unique<SpanningRequest>(context_, &s_, &queue_, kind, std::move(t.list));
    watched_ = {};
  } else if (!context_->loop->config().proxy_split_transactions || watching() ||
             std::ranges::any_of(t.list.commands(), &ListedCommand::conditional)) {
    return Refuse(c, kTransactionCrossSlot);  // The cluster or the directive has changed since MULTI.
  } else {
    SplitTransaction split(&s_, t);
    const uint16_t slot = split.FirstPublishingSlot();
    if (slot != storage::kNoSlot && !MayPublishIn(slot)) return Await(/*until_empty=*/true);
    split.Submit(c.text, &queue_);
  }
  Discard();
  return Outcome::kDone;
}

Outcome ProxyClient::ExecInOneSlot(const Command& c) {
  ProxyTransaction& t = *transaction_;
  const uint16_t slot = t.slots.With(0).first;
  const bool publishes = std::ranges::any_of(t.list.commands(), &ListedCommand::publishes);
  if (!ContinuesIn(slot) || (publishes && !MayPublishIn(slot))) return Await(/*until_empty=*/true);
  if (watching() || t.selects) {
    queue_.RunAlone([this, db = t.db](std::string_view reply) {
      const bool ran = reply.starts_with('*') && !reply.starts_with("*-1");
      if (ran && std::exchange(s_.st.db, db) != db) queue_.ForgetIdentity();
    });
  }
  t.Submit(c.text, watching(), s_, &queue_);
  queue_.EndWatch(/*used=*/true);
  watched_ = {};
  return Outcome::kDone;
}

}  // namespace skein::node
