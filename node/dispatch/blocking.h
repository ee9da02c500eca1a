// Commands that wait for what their keys do not hold yet: BLPOP and its relatives, and XREAD.
//
// Such a command runs on its shard's loop like any other. If it finds nothing it is kept there (blocked_clients.h), and
// its client is owed a reply. As soon as a command has put a value into one of its keys, it is run again, by the same
// executor, before anybody else's: so it is logged, counted and refused as the plain command would be.
#ifndef SKEIN_NODE_DISPATCH_BLOCKING_H_
#define SKEIN_NODE_DISPATCH_BLOCKING_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "node/api/command.h"
#include "node/dispatch/prepared.h"
#include "node/net/reply_budget.h"
#include "node/resp/reply.h"
#include "node/shards/blocked_clients.h"
#include "node/shards/shard_work.h"

namespace skein::node {

class ClientSession;
class LoopImpl;
struct ShardPart;

class Blocking {
 public:
  explicit Blocking(LoopImpl* loop) : loop_(loop) {}

  // ---- On the client's loop
  // Its command has run here and found nothing.
  void BeginHere(ClientSession& s, const Prepared& p, const ShardWork& work, const Awaited& awaited);
  // Its shard is another loop's: it runs there.
  void BeginElsewhere(ClientSession& s, const Prepared& p, const ShardWork& work);
  // It waits no more: `why` is the error, or empty as if its time had passed.
  void Release(const ClientSession& s, std::string_view why);
  // It is closed.
  void Forget(ClientSession& s);

  // ---- On the shard's loop
  BlockedClients& clients() { return clients_; }
  const BlockedClients& clients() const { return clients_; }
  void Run(std::unique_ptr<BlockedClient> client);
  bool any_ready() const { return clients_.any_ready(); }
  // After a command that may have put there what others wait for.
  void Serve();
  // Those for whom there was no room to run at all.
  void Retry();
  // Slots or the role have gone elsewhere, and those who wait are told so.
  void Review();
  // The shards go.
  void GiveUpAll();
  // Who has waited for as long as he wanted to.
  void EndOverdue(int64_t now_ms);

 private:
  // The session is owed a reply. Returns its ticket.
  uint64_t Begin(ClientSession& s, const Prepared& p);
  static void End(LoopImpl& loop, ClientSession& s);
  static void TakeReply(LoopImpl& loop, uint64_t session_id, uint64_t ticket, const ShardPart& part, Overflow overflow);
  // Runs the next one after *arrival that waits for what is in this key, and sets *arrival to its own. False: there is
  // none, or no room to run it.
  bool ServeNext(const BlockedClients::Key& key, uint64_t* arrival);
  void GiveUp(uint64_t client_id, std::string_view why);
  void Answer(const BlockedClient& client, std::string_view reply, const ShardDone& done, ReplyBudget budget);
  void AnswerWith(const BlockedClient& client, const std::function<void(ReplyWriter&)>& write);

  LoopImpl* const loop_;
  BlockedClients clients_;
  std::vector<std::unique_ptr<BlockedClient>> for_room_;
  bool serving_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_DISPATCH_BLOCKING_H_
