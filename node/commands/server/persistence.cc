// BGSAVE, SAVE, LASTSAVE, BGREWRITEAOF. Replies in Redis's words; "started" is said once something has.
#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "node/api/loop.h"
#include "node/api/node.h"
#include "node/commands/families.h"
#include "node/commands/parse.h"
#include "node/commands/rows.h"
#include "storage/data_set.h"
#include "storage/save/saver.h"

namespace skein::node {
namespace {

// A reply that whoever comes first may give.
class OwedReply {
 public:
  explicit OwedReply(DeferredReply reply) : reply_(std::move(reply)) {}
  void Status(std::string text) {
    Give([text = std::move(text)](ReplyWriter& reply) { reply.Status(text); });
  }
  void Error(std::string text) {
    Give([text = std::move(text)](ReplyWriter& reply) { reply.Error(text); });
  }

 private:
  void Give(std::function<void(ReplyWriter&)> write) {
    if (!given_.exchange(true)) reply_.Complete(std::move(write));
  }
  std::atomic<bool> given_{false};
  DeferredReply reply_;
};

storage::Saver* SaverOf(Call& call) {
  storage::Saver* const saver = call.node->data().saver();
  if (saver == nullptr) call.reply->Error("ERR the node is starting");
  return saver;
}

std::string SaveError(const absl::Status& status) { return "ERR " + std::string(status.message()); }

void CancelBgsave(Call& call, storage::Saver* saver) {
  using Cancelled = storage::Saver::Cancelled;
  switch (saver->CancelRdb()) {
    case Cancelled::kRunning:
      return call.reply->Status("Background saving cancelled");
    case Cancelled::kScheduled:
      return call.reply->Status("Scheduled background saving cancelled");
    case Cancelled::kNothing:
      return call.reply->Error("ERR Background saving is currently not in progress or scheduled");
  }
}

void Bgsave(Call& call) {
  const bool schedule = call.argv.size() == 2 && IsWord(call.argv[1], "SCHEDULE");
  const bool cancel = call.argv.size() == 2 && IsWord(call.argv[1], "CANCEL");
  if (call.argv.size() > 1 && !schedule && !cancel) return call.reply->SyntaxError();
  storage::Saver* const saver = SaverOf(call);
  if (saver == nullptr) return;
  if (cancel) return CancelBgsave(call, saver);
  bool scheduled = false;
  if (call.caller.queued) {  // the snapshots begin when the transaction has released its locks
    const absl::Status status = saver->StartRdb(/*schedule=*/true, &scheduled, {});
    return status.ok() ? call.reply->Status("Background saving scheduled") : call.reply->Error(SaveError(status));
  }
  auto owed = std::make_shared<OwedReply>(call.loop->Defer(call));
  const absl::Status started = saver->StartRdb(
      schedule, &scheduled,
      {.begun =
           [owed](const absl::Status& status) {
             status.ok() ? owed->Status("Background saving started")
                         : owed->Error("ERR Background saving could not start: " + std::string(status.message()));
           },
       .ended = nullptr});
  if (!started.ok()) return owed->Error(SaveError(started));
  if (scheduled) owed->Status("Background saving scheduled");
}

// Saves while others are served; this client waits.
void Save(Call& call) {
  storage::Saver* const saver = SaverOf(call);
  if (saver == nullptr) return;
  auto owed = std::make_shared<OwedReply>(call.loop->Defer(call));
  bool scheduled = false;
  const absl::Status started = saver->StartRdb(/*schedule=*/true, &scheduled,
                                               {.begun = nullptr, .ended = [owed](const absl::Status& status) {
                                                  status.ok() ? owed->Status("OK") : owed->Error(SaveError(status));
                                                }});
  if (!started.ok()) owed->Error(SaveError(started));
}

void Lastsave(Call& call) {
  const storage::Saver* const saver = call.node->data().saver();
  // Before there is one the node has just started.
  const int64_t last = saver != nullptr ? saver->status().last_save : call.node->process().start_time_ms;
  call.reply->Integer(last / 1000);
}

void Bgrewriteaof(Call& call) {
  storage::Saver* const saver = SaverOf(call);
  if (saver == nullptr) return;
  static constexpr char kScheduled[] = "Background append only file rewriting scheduled";
  bool scheduled = false;
  if (call.caller.queued) {
    const absl::Status status = saver->StartRewrite(&scheduled, {});
    return status.ok() ? call.reply->Status(kScheduled) : call.reply->Error(SaveError(status));
  }
  auto owed = std::make_shared<OwedReply>(call.loop->Defer(call));
  const absl::Status started = saver->StartRewrite(
      &scheduled, {.begun =
                       [owed](const absl::Status& status) {
                         status.ok() ? owed->Status("Background append only file rewriting started")
                                     : owed->Error("ERR Background append only file rewriting could not start: " +
                                                   std::string(status.message()));
                       },
                   .ended = nullptr});
  if (!started.ok()) return owed->Error(SaveError(started));
  if (scheduled) owed->Status(kScheduled);
}

constexpr uint32_t kAdmin = kFlagAdmin | kFlagNoscript | kFlagNoAsyncLoading;
constexpr CommandSpec kRows[] = {
    OnSession("bgrewriteaof", 1, kAdmin, 0, Bgrewriteaof),
    OnSession("bgsave", -1, kAdmin, 0, Bgsave),
    OnSession("lastsave", 1, kFlagLoading | kFlagStale | kFlagFast, kAclAdmin | kAclDangerous, Lastsave),
    OnSession("save", 1, kAdmin | kFlagNoMulti, 0, Save),
};

}  // namespace

std::span<const CommandSpec> PersistenceCommands() { return kRows; }

}  // namespace skein::node
