// Replies that are owed, and questions to all loops or all shards.
#include <string>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/scripting/script_run.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {

// ---- DeferredReply -------------------------------------------------------------------------------------------------

struct DeferredReply::State {
  NodeImpl* node;
  uint32_t loop;
  uint64_t session_id;
  uint64_t ticket;

  void Answer(std::function<void(ReplyWriter&)> write) {
    node->Post(loop, [id = session_id, ticket = ticket, write = std::move(write)](LoopImpl& loop) {
      loop.CompleteDeferred(id, ticket, [&](ClientSession&, ReplyWriter& reply) { write(reply); });
    });
  }
};

DeferredReply::DeferredReply() = default;
DeferredReply::DeferredReply(std::unique_ptr<State> state) : state_(std::move(state)) {}
DeferredReply::DeferredReply(DeferredReply&&) noexcept = default;

DeferredReply& DeferredReply::operator=(DeferredReply&& o) noexcept {
  std::swap(state_, o.state_);
  return *this;
}

DeferredReply::~DeferredReply() {
  if (state_ == nullptr) return;
  state_->Answer([](ReplyWriter& reply) { reply.Error("ERR the command was abandoned"); });
}

void DeferredReply::Complete(std::function<void(ReplyWriter&)> write) {
  CHECK(state_ != nullptr) << "a deferred reply was completed twice";
  std::unique_ptr<State> state = std::move(state_);
  state->Answer(std::move(write));
}

DeferredReply NodeImpl::Defer(Call& call) {
  auto& loop = static_cast<LoopImpl&>(*call.loop);
  auto& session = static_cast<ClientSession&>(*call.session);
  return DeferredReply(std::unique_ptr<DeferredReply::State>(
      new DeferredReply::State{this, loop.index(), session.st.id, loop.DeferReply(session)}));
}

// ---- The session's loop --------------------------------------------------------------------------------------------

uint64_t LoopImpl::DeferReply(ClientSession& s) {
  DCHECK(s.segments.empty());
  s.park = Park::kDeferred;
  s.deferred_ticket = next_ticket_++;
  return s.deferred_ticket;
}

void LoopImpl::CompleteDeferred(uint64_t session_id, uint64_t ticket,
                                const std::function<void(ClientSession&, ReplyWriter&)>& write) {
  ClientSession* s = Find(session_id);
  if (s == nullptr || s->park != Park::kDeferred || s->deferred_ticket != ticket) return;
  const size_t start = s->out.size();
  ReplyWriter reply(&s->out, s->st.resp);
  write(*s, reply);
  if (s->out.size() > start && s->out.data()[start] == '-') {
    CountError(std::string_view(s->out.data() + start, s->out.size() - start));
  }
  if (s->st.reply_mode != ClientReplyMode::kOn) {
    // Nothing is gated behind bytes that were never there.
    if (s->barriers.empty() || s->barriers.back().end <= s->out_base + start) s->out.Truncate(start);
    if (s->st.reply_mode == ClientReplyMode::kSkipThis) s->st.reply_mode = ClientReplyMode::kOn;
  }
  limits_.Check(*s);
  s->deferred_ticket = 0;
  s->st.last_active_ms = mono_ms_;  // who has waited has not been idle
  resume_later_.Push(session_id);
}

// ---- All loops, all shards -----------------------------------------------------------------------------------------

void LoopImpl::RunOnShards(const ShardTask& part, bool write, std::vector<ShardPart>* out) {
  RefreshClock();
  for (ShardHost* host : own_hosts_) {
    ShardPart& p = out->emplace_back();
    p.shard = host->index;
    if (busy_ != nullptr) {
      p.error = busy_;
      continue;
    }
    if (write) {
      const absl::Status room = MayWrite(*host);
      // A full buffer alone is no reason: what is appended here is small.
      if (room.code() == absl::StatusCode::kFailedPrecondition) {
        p.error = std::string(room.message());
        continue;
      }
      if (frozen_until_ms_ != 0) {
        p.error = kFrozen;
        continue;
      }
    }
    host->shard->Begin(unix_ms_, write);
    p.bytes = part(*this, *host->shard);
    const storage::Lsn end = host->shard->End();
    if (end != 0) host->dirty = true;
    p.wrote = end;
    p.write = write;
    p.lsn = gating_ ? Requirement(*host, storage::kNoSlot, end) : 0;
  }
}

void NodeImpl::AskShards(LoopImpl& home, bool write, ShardTask part,
                         std::function<void(LoopImpl&, std::vector<ShardPart>)> done, DuringScript when) {
  struct Gather {
    explicit Gather(NodeImpl* node) : counted(node) {}
    Gathering counted;
    std::vector<ShardPart> parts;
    uint32_t left = 0;
    std::function<void(LoopImpl&, std::vector<ShardPart>)> done;
  };
  auto gather = std::make_shared<Gather>(this);
  gather->parts.resize(shard_count());
  gather->left = loop_count();
  gather->done = std::move(done);
  const auto take = [gather](LoopImpl& loop, std::vector<ShardPart> parts) {
    for (ShardPart& p : parts) gather->parts[p.shard] = std::move(p);
    if (--gather->left == 0) gather->done(loop, std::move(gather->parts));
  };
  for (uint32_t i = 0; i < loop_count(); ++i) {
    if (i == home.index()) continue;
    const auto ask = [this, part, write, take, when, home = home.index()](LoopImpl& loop) {
      std::vector<ShardPart> parts;
      loop.RunOnShards(part, write, &parts);
      auto answer = [take, parts = std::move(parts)](LoopImpl& loop) mutable { take(loop, std::move(parts)); };
      Post(home, std::move(answer), when);
    };
    Post(i, ask, when);
  }
  std::vector<ShardPart> parts;
  home.RunOnShards(part, write, &parts);
  take(home, std::move(parts));
}

void NodeImpl::GatherLoops(Call& call, std::function<std::string(Loop&)> part,
                           std::function<void(ReplyWriter&, const std::vector<std::string>&)> whole) {
  auto& home = static_cast<LoopImpl&>(*call.loop);
  if (loop_count() == 1) {
    whole(*call.reply, {part(home)});
    return;
  }
  struct Gather {
    explicit Gather(NodeImpl* node) : counted(node) {}
    Gathering counted;
    std::vector<std::string> parts;
    uint32_t left = 0;
    std::function<void(ReplyWriter&, const std::vector<std::string>&)> whole;
    uint64_t session_id = 0, ticket = 0;
  };
  auto gather = std::make_shared<Gather>(this);
  gather->parts.resize(loop_count());
  gather->left = loop_count();
  gather->whole = std::move(whole);
  gather->session_id = call.caller.client_id;
  if (!call.caller.scripted) gather->ticket = home.DeferReply(static_cast<ClientSession&>(*call.session));
  const auto take = [gather](LoopImpl& loop, uint32_t from, std::string text) {
    gather->parts[from] = std::move(text);
    if (--gather->left != 0 || gather->ticket == 0) return;
    loop.CompleteDeferred(gather->session_id, gather->ticket,
                          [&](ClientSession&, ReplyWriter& reply) { gather->whole(reply, gather->parts); });
  };
  for (uint32_t i = 0; i < loop_count(); ++i) {
    if (i == home.index()) continue;
    const auto ask = [this, part, take, home = home.index()](LoopImpl& loop) {
      auto answer = [take, from = loop.index(), text = part(loop)](LoopImpl& loop) mutable {
        take(loop, from, std::move(text));
      };
      Post(home, std::move(answer), DuringScript::kAtOnce);
    };
    Post(i, ask, DuringScript::kAtOnce);
  }
  take(home, home.index(), part(home));
  if (!call.caller.scripted) return;
  if (home.script().Await([&] { return gather->left == 0; })) return gather->whole(*call.reply, gather->parts);
  call.reply->Error("TRYAGAIN another loop of this node does not answer the script");
}

void NodeImpl::CollectShards(Loop& from, std::function<std::string(storage::Shard&)> part,
                             std::function<void(std::vector<std::string>)> done) {
  AskShards(
      static_cast<LoopImpl&>(from), /*write=*/false,
      [part = std::move(part)](LoopImpl&, storage::Shard& shard) { return part(shard); },
      [done = std::move(done)](LoopImpl&, std::vector<ShardPart> parts) {
        std::vector<std::string> texts;
        for (ShardPart& p : parts) texts.push_back(std::move(p.bytes));
        done(std::move(texts));
      });
}

void NodeImpl::GatherShards(Call& call, std::function<std::string(storage::Shard&)> part,
                            std::function<void(ReplyWriter&, const std::vector<std::string>&)> whole) {
  auto& session = static_cast<ClientSession&>(*call.session);
  auto& home = static_cast<LoopImpl&>(*call.loop);
  AskShards(
      home, /*write=*/false, [part = std::move(part)](LoopImpl&, storage::Shard& shard) { return part(shard); },
      [whole = std::move(whole), id = session.st.id, ticket = home.DeferReply(session)](LoopImpl& loop,
                                                                                        std::vector<ShardPart> parts) {
        loop.CompleteDeferred(id, ticket, [&](ClientSession& s, ReplyWriter& reply) {
          std::vector<std::string> texts;
          for (ShardPart& p : parts) texts.push_back(std::move(p.bytes));
          const size_t start = s.out.size();
          whole(reply, texts);
          loop.AddBarriers(s, start, parts);
        });
      });
}

}  // namespace skein::node
