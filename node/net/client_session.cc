#include "node/net/client_session.h"

#include <errno.h>
#include <glog/logging.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "node/api/command.h"
#include "node/scripting/loop_scripts.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

// A step in which the buffer of a large argument grows, unless as much has arrived already: what a client announces is
// not believed before it sends.
constexpr size_t kGrowStep = 1u << 20;
// How often paused sessions look whether CLIENT PAUSE is over.
constexpr uint64_t kPausePollMs = 5;

}  // namespace

// ---- The session ---------------------------------------------------------------------------------------------------

ClientSession::ClientSession(LoopImpl* loop, int fd, Admission admission)
    : loop(loop), fd(fd), admission(std::move(admission)) {}

ClientSession::~ClientSession() = default;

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

size_t ClientSession::memory_usage() const {
  return sizeof(*this) + buffered_bytes() + query_buffer_free() + (out.capacity() - out.size()) + segments.memory() +
         barriers.memory();
}

size_t ClientSession::buffered_bytes() const {
  size_t bytes = query.size() + out.size() + held_bytes + pushes.size();
  bytes += st.name.size() + st.lib_name.size() + st.lib_ver.size();
  if (subscriber != nullptr) bytes += sizeof(Subscriber) + subscriber->memory();
  if (transaction != nullptr) bytes += transaction->queued.memory() + transaction->watched_bytes;
  if (partial != nullptr) bytes += sizeof(PartialCommand) + partial->args.capacity() * sizeof(PartialCommand::Range);
  return bytes;
}

void ClientSession::Drop() {
  dropped = deaf = true;
  if (playlist == nullptr) Close(/*after_replies=*/false);  // otherwise at the end of the transaction
}

void ClientSession::ReleaseBuffers() {
  ConsumeQuery(query_buffer_used());
  out.Release();
  segments.Clear();
  barriers.Clear();
  sent = held_bytes = 0;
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

void ClientSession::Close(bool after_replies) {
  if (after_replies) {
    st.close_after_reply = true;
  } else {
    st.close_now = true;
  }
  loop->CloseLater(*this);
}

Buffer* ClientSession::ReplyBuffer(bool own_segment) {
  if (segments.empty()) return &out;
  if (own_segment || !segments.back().ready || segments.back().lsn != 0) segments.Push().ready = true;
  return &segments.back().bytes;
}

void ClientSession::Advance() {
  while (!segments.empty() && segments.front().ready) {
    Segment& s = segments.front();
    if (!s.bytes.empty()) {
      const size_t begin = out.size();
      held_bytes -= std::min(held_bytes, s.bytes.size());
      if (begin == 0 && out.capacity() < s.bytes.size()) {
        std::swap(out, s.bytes);
      } else {
        out.Append(s.bytes.view());
      }
      if (s.lsn != 0) AddBarrier(begin, s.shard, s.lsn, s.write);
    }
    segments.Pop();
    ++first_sequence;
  }
}

void ClientSession::NoteWrite(uint32_t shard, storage::Lsn end) {
  if (shard >= wrote.size()) [[unlikely]]
    wrote.resize(loop->node_shard_count());
  wrote[shard] = end;
}

void ClientSession::AddBarrier(size_t begin, uint32_t shard, storage::Lsn lsn, bool write) {
  if (begin == out.size()) return;
  write = write && loop->counts_replicas();
  const std::string& failure = loop->shard_failure(shard);
  const uint64_t from = out_base + begin, to = out_base + out.size();
  if (!barriers.empty() && failure.empty()) {
    Barrier& last = barriers.back();
    // (Not where several shards' barriers stand over the same bytes.)
    const bool alone = barriers.size() < 2 || barriers[barriers.size() - 2].begin != last.begin;
    if (last.shard == shard && last.end == from && last.write == write && alone) {
      // The same batch, the same write or sync.
      last.end = to;
      last.lsn = std::max(last.lsn, lsn);
      ++last.replies;
      return;
    }
  }
  storage::Log* const log = loop->log(shard);
  if (log == nullptr) return;
  if (loop->Committed(shard, *log) >= lsn && (!write || loop->EnoughReplicasHave(shard, lsn))) return;
  if (!failure.empty()) {
    out.Truncate(begin);
    ReplyWriter(&out, st.resp).Error(failure);
    ++loop->stats().commit_failures;
    return;
  }
  barriers.Push(Barrier{from, to, lsn, shard, 1, loop->latest_cycles(), write});
  loop->HoldBack(*this);
}

std::string_view ClientSession::Outgoing() {
  const size_t limit = Sendable();
  want_write = false;
  if (deaf) sent = limit;
  return {out.data() + sent, limit - sent};
}

void ClientSession::Send() {
  const std::string_view bytes = Outgoing();
  if (bytes.empty()) return TrimOutput();
  const ssize_t n =
      tls == nullptr ? send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) : SendSecure(bytes.data(), bytes.size());
  Sent(bytes.size(), n < 0 ? -errno : n);
}

void ClientSession::Sent(size_t offered, ssize_t result) {
  if (result >= 0) {
    sent += result;
    st.net_out += result;
    st.last_active_ms = loop->now_mono_ms();  // a slow reader is not idle
    loop->stats().net_out += result;
    want_write = static_cast<size_t>(result) < offered;
  } else if (result == -EAGAIN || result == -EINTR) {
    want_write = true;
  } else {
    // Whatever it was, reading ends behind what has arrived, and that ends the session.
    deaf = true;
    sent += offered;
    shutdown(fd, SHUT_RDWR);
  }
  TrimOutput();
}

void ClientSession::TrimOutput() {
  if (sent == out.size()) {
    out_base += sent;
    sent = 0;
    out.Clear();
    loop->warm_buffers().TakeBack(&out);
  } else if (sent >= 64 * 1024 && sent >= out.size() / 2) {
    out.Consume(sent);
    out.Shrink();
    out_base += sent;
    sent = 0;
  }
}

void ClientSession::UpdatePoll() {
  if (closing) return;
  const bool reading = !stop_reading && !end_of_input;
  // One that waits, perhaps for ever, is not read from: its end must be noticed all the same.
  uint8_t events =
      (reading ? UV_READABLE | UV_DISCONNECT : 0) | (want_write ? UV_WRITABLE : 0) | (waits_long() ? UV_DISCONNECT : 0);
  if (tls != nullptr) events = SecureEvents(events);
  if (events == armed) return;
  armed = events;
  if (events == 0) {
    uv_poll_stop(&poll);
    return;
  }
  uv_poll_start(&poll, events, OnPoll);
}

void ClientSession::OnPoll(uv_poll_t* handle, int status, int ready) {
  ClientSession& s = *static_cast<ClientSession*>(handle->data);
  LoopImpl& loop = *s.loop;
  if (s.closing) return;
  // An error (a reset, mostly): the system calls find out what is wrong, perhaps only behind data that came before.
  // libuv has stopped watching.
  if (status < 0) {
    s.armed = 0;
    ready = UV_READABLE | UV_WRITABLE;
  }
  if (s.tls != nullptr && s.tls->shaking) return loop.secure_sessions().QueueHandshake(s);
  if (s.waits_long() && (status < 0 || (ready & UV_DISCONNECT))) {
    loop.CloseSession(s);
    return;
  }
  if (ready & UV_WRITABLE) loop.Flush(s);
  if ((ready & UV_READABLE) == 0 || s.closing) return;
  // Who leaves makes room at once: the next event may be somebody who comes (maxclients).
  if (status == 0 && (ready & UV_DISCONNECT) == 0) return loop.NoteReadable(s);
  loop.OnReadable(s);
  if (status < 0) s.UpdatePoll();
}

// ---- The loop's side -----------------------------------------------------------------------------------------------

void LoopImpl::OnReadable(ClientSession& s) {
  worked_ = true;
  waits_.Withdraw();
  if ((s.park != Park::kNo && s.park != Park::kOutput) || s.end_of_input) {
    // Lazily disarmed: most parks are over before the client sends more.
    s.stop_reading = true;
    s.UpdatePoll();
    return;
  }
  char* data;
  size_t have = s.query_buffer_used(), room;
  const bool own = have > kSmallRemainder || s.park == Park::kOutput;
  if (own) {
    size_t want = s.park == Park::kOutput ? kReadSize : kSmallRead;
    if (s.partial != nullptr && s.partial->needed() > have) {
      want = std::min(s.partial->needed() - have, std::max(kGrowStep, have));
    }
    if (!s.query.TryReserve(want)) return limits_.Drop(s, Overflow::kClientMemory);
    data = s.query.data() + s.query_done;
    room = want;
  } else {
    data = read_buffer_.get();
    if (have != 0) std::memcpy(data, s.query.data() + s.query_done, have);
    room = kReadSize;
  }
  const ssize_t n = s.tls == nullptr ? recv(s.fd, data + have, room, 0) : s.ReadSecure(data + have, room);
  TakeInput(s, data, have, n < 0 ? -errno : n, own);
}

void LoopImpl::TakeInput(ClientSession& s, char* data, size_t have, ssize_t n, bool own) {
  if (n <= 0) {
    if (n == -EAGAIN || n == -EINTR) return;
    if ((n == 0 && !s.Quiet()) || s.park == Park::kOutput) {
      // The client has finished sending; what it is owed still goes out.
      s.end_of_input = true;
      s.UpdatePoll();
      return;
    }
    CloseSession(s);
    return;
  }
  s.bulky = static_cast<size_t>(n) >= kSmallRead;
  s.st.net_in += n;
  stats_.net_in += n;
  gathering_.Count(&s.gathered);
  if (own) {
    s.query.Advance(n);
    if (!limits_.CheckMemory(s)) return;  // before it runs: the last read of a request may be half of it
  }
  Process(s, data, have + n, own);
}

void LoopImpl::Process(ClientSession& s, char* data, size_t size, bool own) {
  FreshenClock();
  s.st.last_active_ms = mono_ms_;
  if (s.out.capacity() == 0) warm_buffers_.Lend(&s.out);
  if (s.park == Park::kOutput && !limits_.Postpones(s, size)) s.park = Park::kNo;
  const size_t done = s.park == Park::kOutput ? 0 : Execute(s, data, size);
  if (s.closing) return;
  s.ConsumeQuery(own ? done : s.query_buffer_used());
  if (!own) s.query.Append({data + done, size - done});
  // Smaller amounts are counted after the send, when they are usually gone.
  if (s.query.size() + s.output_bytes() > ReplyLimit::kStep && limits_.CheckInput(s)) limits_.Check(s);
  if (s.dropped && s.playlist == nullptr) return CloseSession(s);
  // One whom it has woken has waited longer, and has work to do: that reply leaves first.
  ClientSession* const woken = resume_later_.empty() ? nullptr : Find(resume_later_.front());
  if (woken != nullptr && woken != &s && woken->park == Park::kDeferred && woken->query.empty() &&
      woken->playlist == nullptr) {
    FlushUnlessHeld(*woken);
  }
  FlushUnlessHeld(s);
}

void LoopImpl::Resume(ClientSession& s) {
  if (s.closing) return;
  s.park = Park::kNo;
  s.stop_reading = draining_;
  if ((!s.query.empty() || s.playlist != nullptr) && !s.st.close_after_reply) {
    // Executed where it lies: a session that is parked again has nothing to copy.
    Process(s, s.query.data() + s.query_done, s.query_buffer_used(), true);
  } else {
    FlushUnlessHeld(s);
  }
}

void LoopImpl::ParkSession(ClientSession& s, Park why) {
  s.park = why;
  if (why == Park::kTurn) CallLater(s);
  if (why == Park::kRoom) waiting_for_room_.push_back(s.st.id);
  if (why == Park::kPause) {
    paused_.push_back(s.st.id);
    paused_writes_only_ = pause_.writes_only;
    if (!uv_is_active(reinterpret_cast<uv_handle_t*>(&pause_timer_))) {
      uv_timer_start(&pause_timer_, Call_<&LoopImpl::OnPauseTimer, uv_timer_t>, kPausePollMs, kPausePollMs);
    }
  }
}

bool LoopImpl::KeepsOutputLimit(ClientSession& s) {
  // Before sending, as redis-server does: what the kernel would take does not count in the client's favour.
  if (limits_.CheckOutput(s) || s.playlist != nullptr) return true;
  CloseSession(s);
  return false;
}

void LoopImpl::Flush(ClientSession& s) {
  if (s.closing || !KeepsOutputLimit(s)) return;
  s.Send();
  AfterSend(s);
}

void LoopImpl::FlushUnlessHeld(ClientSession& s) {
  if (s.gate == Gate::kTurn) return;
  together_ ? FlushSoon(s) : Flush(s);
}

void LoopImpl::AfterSend(ClientSession& s) {
  const size_t held = s.output_bytes();
  stats_.output_bytes += held - s.counted_output;
  s.counted_output = held;
  if (held == 0) s.over_soft_limit_since = 0;
  if (s.st.close_now || ((s.st.close_after_reply || (s.end_of_input && s.park == Park::kNo)) && s.Quiet())) {
    CloseSession(s);
    return;
  }
  limits_.CheckMemory(s);
  if (s.park == Park::kOutput && held <= limits_.OutputMark(s) / 2) ParkSession(s, Park::kTurn);
  s.UpdatePoll();
}

void LoopImpl::CloseLater(ClientSession& s) {
  if (close_later_.empty()) mailbox_.Wake();  // this turn may already be past the point where they are closed
  close_later_.push_back(s.st.id);
}

void LoopImpl::CloseSession(ClientSession& s) {
  if (s.closing) return;
  s.closing = true;
  ForgetWait(s);
  blocking_.Forget(s);
  DropTransaction(s);
  publisher_.Forget(s);
  node_->monitors().Forget(s);
  if (s.st.script_debug == ScriptDebug::kRunning) scripts_->EndDebugging(s.st.id);
  stats_.output_bytes -= s.counted_output;
  limits_.Forget(s);
  by_id_.erase(s.st.id);
  sessions_.back()->position = s.position;
  sessions_[s.position] = sessions_.back();
  sessions_.pop_back();
  session_count_.fetch_sub(1, std::memory_order_relaxed);
  stats_.clients = sessions_.size();
  if (s.tls != nullptr) s.tls->stream->Shutdown();
  // The place is free when the client sees the end of its connection.
  s.admission = Admission();
  uv_close(reinterpret_cast<uv_handle_t*>(&s.poll),
           [](uv_handle_t* handle) { delete static_cast<ClientSession*>(handle->data); });
  if (s.fd >= 0) close(s.fd);
  s.fd = -1;
}

void LoopImpl::PushTo(ClientSession& s, std::string_view bytes) {
  if (s.closing || s.st.close_after_reply || s.st.close_now) return;
  // Before the copy: one message may go to thousands of clients.
  const size_t pending = s.output_bytes() + s.pushes.size() + bytes.size();
  if (pending >= ClientMemory::kUnit && !limits_.Check(s, bytes.size())) return;
  if (executing_ == &s) {
    s.pushes.Append(bytes);
  } else {
    s.out.Append(bytes);
    Touch(s);
  }
}

void LoopImpl::TakePushes(ClientSession& s) {
  if (s.pushes.empty()) return;
  s.out.Append(s.pushes.view());
  s.pushes.Release();
}

}  // namespace skein::node
