#include "node/net/client_session.h"

#include <unistd.h>

#include <utility>

#include "node/net/connections.h"

namespace skein::node {
namespace {

// Under this limit, a reply fails only if its buffer cannot grow.
class AllocationLimit final : public ReplyLimit {
  Overflow Check(size_t) override { return Overflow::kNone; }
};

}  // namespace

ClientSession::~ClientSession() {
  tls.reset();
  if (fd >= 0) close(fd);
}

ClientState& ClientSession::state() {
  if (last_spec != nullptr) {
    st.last_command.clear();
    if (last_spec->parent != nullptr) {
      st.last_command = last_spec->parent;
      st.last_command += '|';
    }
    st.last_command += last_spec->name;
    last_spec = nullptr;
  }
  return st;
}

size_t ClientSession::queued_memory() const {
  return transaction != nullptr ? transaction->queued.bytes() : relay != nullptr ? relay->queued_memory() : 0;
}

size_t ClientSession::memory_usage() const {
  return sizeof(*this) + sizeof(*poll) + buffered_bytes() + query_buffer_free() + (out.capacity() - out.size()) +
         barriers.memory() + held_replies.memory();
}

size_t ClientSession::buffered_bytes() const {
  size_t bytes = out.size() + pushes.size();
  bytes += st.name.size() + st.lib_name.size() + st.lib_ver.size();
  if (subscriber != nullptr) bytes += sizeof(Subscriber) + subscriber->memory();
  if (transaction != nullptr) bytes += transaction->watched_bytes;
  if (exec != nullptr) bytes += exec->reply.size() + exec->made.size() + exec->queued.memory();
  if (partial != nullptr) bytes += sizeof(PartialCommand) + partial->args.capacity() * sizeof(PartialCommand::Range);
  if (relay != nullptr && relay->input_is_counted_elsewhere()) return bytes;
  if (transaction != nullptr) bytes += transaction->queued.memory();
  return bytes + query.size() + (relay != nullptr ? relay->memory() : 0);
}

bool ClientSession::movable() const {
  if (relay != nullptr && !relay->movable()) return false;
  const bool ending = closing || dropped || st.close_now || st.close_after_reply;
  const bool waiting = park == Park::kDeferred || exec != nullptr || continued != nullptr || waits_long();
  return !ending && !waiting && !executing && !st.receives_pushes() && (tls == nullptr || !tls->shaking);
}

void ClientSession::Close(bool after_replies) {
  (after_replies ? st.close_after_reply : st.close_now) = true;
  if (block != nullptr && !after_replies) block->probe->Cancel();
  owner->CloseLater(*this);
}

void ClientSession::Drop() {
  dropped = deaf = true;
  if (exec == nullptr) Close(/*after_replies=*/false);  // otherwise at the end of the transaction
}

bool ClientSession::DropForLackOfMemory() {
  owner->limits().Drop(*this, Overflow::kClientMemory);
  return false;
}

bool ClientSession::Write(Buffer* buffer, absl::FunctionRef<void(ReplyWriter&)> write) {
  if (buffer == replies() && !MakeRoomForReply()) return false;
  AllocationLimit limit;
  ReplyWriter writer(buffer, st.resp, &limit);
  write(writer);
  if (!writer.overflowed()) return true;
  writer.Discard();
  return DropForLackOfMemory();
}

void ClientSession::ReleaseBuffers() {
  ConsumeQuery(query_buffer_used());
  out.Release();
  references.Clear();
  barriers.Clear();
  held_replies.Clear();
  refusal_awaits.reset();
  sent = 0;
}

void ClientSession::ConsumeQuery(size_t n) {
  query_done += n;
  if (query_done == query.size()) {
    query.Release();
    query_done = 0;
  } else if (query_done >= query_buffer_used()) {  // so that a long backlog is moved in linear time
    query.Consume(std::exchange(query_done, 0));
    query.Shrink();
  }
}

Buffer ClientSession::TakeQuery(std::string_view command) {
  const size_t begin = reinterpret_cast<uintptr_t>(command.data()) - reinterpret_cast<uintptr_t>(query.data());
  if (begin >= query.size() || command.size() < query.size() / 2) return {};
  Buffer taken;
  if (!Append(&taken, query.view().substr(begin + command.size()))) return {};
  std::swap(taken, query);
  taken.Truncate(begin + command.size());
  taken.Consume(begin);
  query_done = 0;
  query_taken = true;
  return taken;
}

std::string_view ClientSession::Outgoing() {
  const size_t limit = barriers.empty() ? out.size() : static_cast<size_t>(barriers.front().begin - out_base);
  want_write = false;
  if (deaf) sent = limit;
  return {out.data() + sent, limit - sent};
}

}  // namespace skein::node
