// EXEC where some commands are not the business of one shard: it runs in more than one piece.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/dispatch/transaction.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {

LoopImpl::Outcome LoopImpl::ExecInParts(ClientSession& s, Prepared& q, Args exec, std::vector<bool> in_unit) {
  if (MustPark(s, *q.judged_as)) return Outcome::kAgain;
  ++q.info->stats.calls;
  ++stats_.commands;
  s.playlist = std::make_unique<Playlist>();
  s.playlist->ran = std::move(in_unit);
  s.playlist->shard = q.shard;
  const auto unit = std::make_shared<const KeptWork>(WorkOf(CallerOf(s), q, exec));
  s.playlist->queued = std::move(s.transaction->queued);
  s.playlist->words = s.playlist->queued.Words();
  s.transaction.reset();
  s.st.queued = -1;
  s.st.asking = false;

  Caller caller = unit->work.caller;
  caller.muted = false;  // a CLIENT REPLY ON may be queued
  const auto budget = std::make_shared<ReplyBudget>(limits_.Budget(caller, s.output_bytes()));
  const auto run = [unit, budget, slot = q.slot](LoopImpl& loop, std::string* reply) {
    Buffer out;
    ReplyWriter writer(&out, unit->work.caller.resp, budget.get());
    loop.FreshenClock();
    ShardDone done{ShardDone::How::kRefused};
    if (ShardHost* const host = loop.HostOf(slot)) {
      done = loop.Run(unit->work, *host, &writer);
    } else {
      writer.Error(kReshaping);
      SayDiscarded(&out, 0);
    }
    if (done.how == ShardDone::How::kNoRoom) {
      writer.Error("TRYAGAIN the log has no room for a transaction just now");
      loop.watched_.Forget(unit->work.caller.client_id);
    }
    if (writer.overflowed()) out.Truncate(sizeof(Playlist::kRan));
    reply->assign(out.view());
    return done;
  };
  if (q.kind == Prepared::Kind::kHere && !holds_.Holds(unit->work, q.shard)) {
    std::string reply;
    const ShardDone done = run(*this, &reply);
    return !BeginPlaying(s, done, std::move(reply), budget->overflow()) || Play(s) ? Outcome::kDone : Outcome::kStop;
  }
  const uint64_t ticket = DeferReply(s);
  const auto run_and_answer = [this, run, budget, ticket, id = s.st.id, home = index_](LoopImpl& loop) {
    std::string reply;
    const ShardDone done = run(loop, &reply);
    node_->Post(home, [done, budget, ticket, id, reply = std::move(reply)](LoopImpl& home_loop) mutable {
      home_loop.CompleteDeferred(id, ticket, [&](ClientSession& session, ReplyWriter&) {
        // It is played when the session goes on.
        home_loop.BeginPlaying(session, done, std::move(reply), budget->overflow());
      });
    });
  };
  node_->Post(
      node_->LoopOf(q.shard),
      [unit, run_and_answer, shard = q.shard](LoopImpl& loop) {
        loop.holds().RunWhenFree(unit, shard, run_and_answer);
      },
      DuringScript::kOnceBusy);
  return Outcome::kStop;
}

bool LoopImpl::BeginPlaying(ClientSession& s, const ShardDone& done, std::string reply, Overflow overflow) {
  if (overflow != Overflow::kNone) limits_.Drop(s, overflow);
  Playlist& list = *s.playlist;
  if (done.wrote != 0) s.NoteWrite(list.shard, done.wrote);
  if (done.how != ShardDone::How::kRan || reply[0] == Playlist::kChanged) {
    const size_t start = s.out.size();
    Emit(s, [&](ReplyWriter& writer) {
      if (done.how == ShardDone::How::kRan) return writer.NullArray();
      writer.Raw(reply);
    });
    if (done.need != 0 && s.out.size() > start) s.AddBarrier(start, list.shard, done.need, done.write);
    s.playlist.reset();
    return false;
  }
  list.unit_reply = std::move(reply);
  list.reply_at = 1;
  list.need = done.need;
  list.write = done.write;
  Emit(s, [&](ReplyWriter& writer) { writer.Array(list.queued.commands().size()); });
  return true;
}

bool LoopImpl::Play(ClientSession& s) {
  if (busy_ != nullptr) {  // the rest of a transaction is not refused
    ParkSession(s, Park::kRoom);
    return false;
  }
  while (s.playlist != nullptr && s.playlist->next < s.playlist->queued.commands().size()) {
    Playlist& list = *s.playlist;
    const QueuedCommands::Command& c = list.queued.commands()[list.next];
    if (list.ran[list.next]) {
      const std::string_view bytes = list.TakeUnitReply();
      ++list.next;
      if (s.st.reply_mode == ClientReplyMode::kOff) continue;
      Buffer* const buffer = s.ReplyBuffer(/*own_segment=*/true);
      const size_t start = buffer->size();
      buffer->Append(bytes);
      if (buffer != &s.out) {
        s.held_bytes += bytes.size();
        s.segments.back().shard = list.shard;
        s.segments.back().lsn = list.need;
        s.segments.back().write = list.write;
      } else if (list.need != 0) {
        s.AddBarrier(start, list.shard, list.need, list.write);
      }
      continue;
    }
    // As if it had come now.
    const size_t begin = args_.size();
    args_.insert(args_.end(), list.words.begin() + c.begin, list.words.begin() + c.begin + c.argc);
    Prepared p;
    Prepare(s, Args(args_.data() + begin, c.argc), &p);
    p.argv_begin = static_cast<uint32_t>(begin);
    p.argc = c.argc;
    const uint64_t began = ReadCycles();
    const Outcome outcome = ExecuteOne(s, p);
    if (outcome != Outcome::kAgain && p.info != nullptr && p.kind != Prepared::Kind::kElsewhere) {
      CountInside(*p.info, Args(args_.data() + begin, p.argc), s.st.id, began);
    }
    args_.resize(begin);
    if (outcome == Outcome::kAgain) return false;
    ++list.next;
    if (outcome == Outcome::kStop || s.closing || s.st.close_now) return false;
  }
  s.playlist.reset();
  if (s.dropped) s.Close(/*after_replies=*/false);
  return true;
}

}  // namespace skein::node
