// MULTI, EXEC, DISCARD, WATCH and UNWATCH on proxy-port. A transaction is queued on the entry and sent whole.
#include <algorithm>
#include <utility>

#include "node/api/database_choice.h"
#include "node/api/unsupported_commands.h"
#include "node/forward/proxy_client.h"
#include "node/shards/shard_work.h"

namespace skein::node {
namespace {

constexpr char kTransactionCrossSlot[] =
    "CROSSSLOT Keys in transaction don't hash to the same slot: give them a common hash tag, use a pipeline without "
    "MULTI, set proxy-split-transactions yes, or use a whole database (skein-admin database HOST:PORT NUMBER whole)";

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
      transaction_ = std::make_unique<ProxyTransaction>(&s_, c.text, watched_slot_);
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
  watch_refused_ = false;
  if (watching()) queue_.EndWatch(/*used=*/false);
  watched_slot_ = storage::kNoSlot;
}

Outcome ProxyClient::Watch(const Command& c) {
  const uint16_t slot = watching() ? watched_slot_ : storage::KeySlot(s_.st.db, c.argv[1]);
  if (std::ranges::any_of(c.argv.subspan(1), [&](auto key) { return storage::KeySlot(s_.st.db, key) != slot; }))
    return Refuse(c, kProxyCrossSlot);
  if (!queue_.empty()) return Await(/*until_empty=*/true);
  RequestPart& part = queue_.AddPart(c.text);
  part.kind = RequestPart::Kind::kWatch;
  part.slot = watched_slot_ = slot;
  // If it fails, the transaction is aborted: the client may have sent it without reading this reply.
  queue_.RunAlone([this](std::string_view reply) {
    if (reply.starts_with('-')) queue_.BreakWatch();
  });
  queue_.Submit();
  return Outcome::kDone;
}

const char* ProxyClient::CheckQueued(const Command& c) const {
  const Config& config = context_->loop->config();
  const Route route = c.policy.route;
  const bool on_keys = route == Route::kKeys || route == Route::kSplit || route == Route::kShardChannel;
  if (route == Route::kRefused) return c.policy.refusal;
  if ((c.spec.flags & kFlagNoMulti) != 0) return "ERR Command not allowed inside a transaction";
  if (!on_keys && !JoinsTransaction(c.spec))
    return "ERR This command is not allowed inside a transaction on proxy-port: send it before MULTI or after EXEC";
  if (const char* const error = CheckQueuedSelect(context_->api->topology(), transaction_->db, c.spec, c.argv))
    return error;
  if (transaction_->memory() > config.client_query_buffer_limit)
    return "ERR the transaction has grown past client-query-buffer-limit";
  const bool crosses = c.p.kind == Prepared::Kind::kCrossSlot;
  if (crosses && route != Route::kSplit) return kProxyCrossSlot;
  if (crosses && (c.argv.size() - 1) % ArgumentsPerKey(c.spec) != 0) return kMsetArity;
  const bool selects = transaction_->selects || IsCommand(c.spec, "select");
  if (!crosses && transaction_->Fits(SlotOf(c)) && !(selects && transaction_->is_split())) return nullptr;
  if (watching() || selects) return kProxyCrossSlot;
  return config.proxy_split_transactions ? nullptr : kTransactionCrossSlot;
}

Outcome ProxyClient::Queue(const Command& c) {
  if ((c.spec.flags & kFlagAsksOwners) != 0) return Refuse(c, kSearchSpansShards);
  if (const char* const error = CheckQueued(c)) return Refuse(c, error);
  const bool write = HasEffect(c.spec) && (c.spec.scope != Scope::kSession || c.p.info->publishes);
  if (c.p.kind == Prepared::Kind::kCrossSlot) {
    transaction_->AddSplit(c.argv, ArgumentsPerKey(c.spec), c.policy.merge, write);
  } else if (Inspection inspection = Inspect(c); inspection.publishes) {
    transaction_->AddPublishing(SlotOf(c), c.text, std::move(inspection.script));
  } else {
    transaction_->Add(SlotOf(c), c.text, write, std::move(inspection.script));
  }
  transaction_->selects |= IsCommand(c.spec, "select");
  transaction_->db = DatabaseAfter({&c.spec, c.argv}, transaction_->db, context_->loop->config());
  ++s_.st.queued;
  queue_.Answer("+QUEUED\r\n");
  return Outcome::kDone;
}

Outcome ProxyClient::Exec(const Command& c) {
  const bool alone = watching() || transaction_->selects;
  if (alone && !queue_.empty()) return Await(/*until_empty=*/true);
  if (transaction_->broken) {
    queue_.Answer("-EXECABORT Transaction discarded because of previous errors.\r\n");
  } else if (watch_refused_) {
    queue_.Answer("-EXECABORT Transaction discarded because its WATCH was refused.\r\n");
  } else if (watching() && !queue_.watch_intact()) {
    queue_.Answer(s_.st.resp == 3 ? "_\r\n" : "*-1\r\n");
  } else {
    const uint16_t slot = transaction_->FirstPublishingSlot();
    if (slot != storage::kNoSlot && !MayPublishIn(slot)) return Await(/*until_empty=*/true);
    if (alone) {
      queue_.RunAlone([this, db = transaction_->db](std::string_view reply) {
        const bool ran = reply.starts_with('*') && !reply.starts_with("*-1");
        if (ran && std::exchange(s_.st.db, db) != db) queue_.ForgetIdentity();
      });
    }
    transaction_->Submit(c.text, &queue_);
    queue_.EndWatch(/*used=*/true);
    watched_slot_ = storage::kNoSlot;
  }
  Discard();
  return Outcome::kDone;
}

}  // namespace skein::node
