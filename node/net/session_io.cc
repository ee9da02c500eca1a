#include "node/net/session_io.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "glog/logging.h"
#include "node/net/connections.h"

namespace skein::node {
namespace {

// One read: what a wake-up takes from the kernel at most, unless a large argument is on its way.
constexpr size_t kReadSize = size_t{64} << 10;
// What is read from one of several clients together. Larger reads do not benefit from batching.
constexpr size_t kSmallRead = size_t{16} << 10;
// A remainder up to this size is put in front of the next read's bytes; a larger one grows where it is.
constexpr size_t kSmallRemainder = size_t{16} << 10;
// A step in which the buffer of a large argument grows, unless as much has arrived already: what a client announces is
// not believed before it sends.
constexpr size_t kGrowStep = size_t{1} << 20;
// The most that is encrypted to be sent in a batch.
constexpr size_t kSmallRecord = size_t{4} << 10;
// The most of a large argument that the kernel collects before it wakes the loop.
constexpr size_t kMostAwaited = size_t{1} << 20;
// Bytes encrypted for one session before others have their turn.
constexpr size_t kSecureSendSlice = size_t{256} << 10;
// The same for large values that are sent without encryption.
constexpr size_t kSendSlice = size_t{512} << 10;
// Each further slice costs system calls, so slices are larger once no client has had a small reply for kOnlyLargeMs.
constexpr size_t kLargeSendSlice = size_t{1088} << 10;
constexpr int64_t kOnlyLargeMs = 100;

std::unique_ptr<char[]> NewReadBuffer() { return std::make_unique_for_overwrite<char[]>(kSmallRemainder + kReadSize); }

// Whether its input is kept for later. The end of a blocked client's connection arrives only behind all its input.
bool BuffersInput(const ClientSession& s) { return s.park == Park::kOutput || (s.park != Park::kNo && s.st.blocked); }

ssize_t OrErrno(ssize_t result) { return result < 0 ? -errno : result; }

ssize_t SendGathered(const ClientSession& s, size_t size) {
  iovec parts[512];
  msghdr message{};
  message.msg_iov = parts;
  message.msg_iovlen = s.references.Gather(s.out, s.sent, s.sent + size, parts);
  return OrErrno(sendmsg(s.fd, &message, MSG_NOSIGNAL));
}

}  // namespace

SessionIo::SessionIo(EventLoop* loop, Connections* connections, ConnectionHandler* handler)
    : loop_(loop), connections_(connections), handler_(handler), read_buffer_(NewReadBuffer()) {}

void SessionIo::OpenRing() {
  if (!loop_->config().io_uring || small_reads_ != nullptr) return;
  small_reads_ = std::make_unique_for_overwrite<char[]>(SocketBatch::kMaxTransfers * kSmallRead);
  const int error = sockets_.Open();
  if (error != 0 && loop_->index() == 0) {  // each loop hears the same
    LOG(INFO) << "io_uring is unavailable (" << std::strerror(error)
              << "): using separate system calls for each client";
  }
}

// ---- Events

void SessionIo::UpdatePoll(ClientSession& s) {
  if (s.closing || s.st.forwarded) return;
  const bool reading = !s.stop_reading && !s.end_of_input;
  // A paused client is not read from, but its end must be noticed.
  uint8_t events = (reading ? UV_READABLE | UV_DISCONNECT : 0) | (s.want_write ? UV_WRITABLE : 0) |
                   (s.waits_long() ? UV_DISCONNECT : 0);
  if (s.tls != nullptr) events = connections_->secure().Events(s, events);
  if (std::exchange(s.armed, events) == events) return;
  if (events == 0) {
    uv_poll_stop(s.poll);
    return;
  }
  uv_poll_start(s.poll, events, [](uv_poll_t* handle, int status, int ready) {
    ClientSession& session = *static_cast<ClientSession*>(handle->data);
    session.owner->io().OnPoll(session, status, ready);
  });
}

void SessionIo::OnPoll(ClientSession& s, int status, int ready) {
  loop_->EndIdle();
  if (s.closing) return;
  // An error (a reset, mostly): the system calls find out what is wrong, perhaps only behind data that came before.
  // libuv has stopped watching.
  if (status < 0) {
    s.armed = 0;
    ready = UV_READABLE | UV_WRITABLE;
  }
  if (s.tls != nullptr && s.tls->shaking) return connections_->secure().QueueHandshake(s);
  if (s.waits_long() && (status < 0 || (ready & UV_DISCONNECT) != 0)) return connections_->Close(s);
  if ((ready & UV_WRITABLE) != 0) Flush(s);
  if ((ready & UV_READABLE) == 0 || s.closing) return;
  // Who leaves makes room at once: the next event may be somebody who comes (maxclients).
  if (status == 0 && (ready & UV_DISCONNECT) == 0) return NoteReadable(s);
  Read(s);
  if (status < 0) UpdatePoll(s);
}

SessionIo::Suspension::Suspension(SessionIo* io, ClientSession* session)
    : io_(io),
      session_(session),
      read_buffer_(std::exchange(io->read_buffer_, NewReadBuffer())),
      together_(std::exchange(io->together_, false)) {
  if (session_ != nullptr && std::exchange(session_->answered, false)) std::erase(io_->answered_, session_);
}

SessionIo::Suspension::~Suspension() {
  io_->read_buffer_ = std::move(read_buffer_);
  io_->together_ = together_;
}

void SessionIo::PollNow(absl::FunctionRef<bool()> go_on) {
  TakeReads();
  constexpr std::pair<int, int> kEvents[] = {{UV_READABLE, POLLIN}, {UV_WRITABLE, POLLOUT}, {UV_DISCONNECT, POLLRDHUP}};
  // One that is closed meanwhile is freed by the event loop, later.
  const std::vector<ClientSession*> sessions = connections_->sessions();
  std::vector<pollfd> polled;
  polled.reserve(sessions.size());
  for (const ClientSession* s : sessions) {
    int events = 0;
    for (const auto& [armed, event] : kEvents) events |= (s->armed & armed) != 0 ? event : 0;
    polled.push_back({events == 0 || s->executing ? -1 : s->fd, static_cast<int16_t>(events), 0});
  }
  if (poll(polled.data(), polled.size(), 0) <= 0) return;
  for (size_t i = 0; i < sessions.size() && go_on(); ++i) {
    int ready = 0;
    for (const auto& [armed, event] : kEvents)
      ready |= (polled[i].revents & (event | POLLERR | POLLHUP)) != 0 ? armed : 0;
    if (ready != 0) OnPoll(*sessions[i], 0, ready);
  }
}

// ---- Input

bool SessionIo::ReadsAlone(const ClientSession& s) const {
  if (s.tls != nullptr && s.tls->ready) return true;
  return !sockets_.open() || s.bulky || !s.query.empty() || s.park != Park::kNo || s.end_of_input;
}

void SessionIo::NoteReadable(ClientSession& s) {
  if (ReadsAlone(s) || loop_->in_script()) return Read(s);
  // (Where very many are readable, libuv asks again before its turn ends, and hears of the same ones.)
  if (std::exchange(s.noted, true)) return;
  readable_.push_back(&s);
  if (readable_.size() == SocketBatch::kMaxTransfers) ReadTogether();
}

void SessionIo::ReadTogether() {
  size_t n = 0;
  for (ClientSession* const s : readable_) {
    s->noted = false;
    // What else this turn has brought may have closed it, or changed how it is read from: epoll tells again.
    if (s->closing || (s->armed & UV_READABLE) == 0 || ReadsAlone(*s)) continue;
    read_from_[n] = s;
    reads_[n] = {s->fd, small_reads_.get() + n * kSmallRead, kSmallRead};
    ++n;
  }
  readable_.clear();
  if (n == 0) return;
  if (n == 1) return Read(*read_from_[0]);
  ++loop_->stats().io_uring_calls;
  sockets_.Receive({reads_, n});
  ConnectionHandler::Input inputs[SocketBatch::kMaxTransfers];
  for (size_t i = 0; i < n; ++i) {
    SocketBatch::Transfer& read = reads_[i];
    if (read_from_[i]->tls != nullptr) Decrypt(*read_from_[i]->tls->stream, &read);
    inputs[i] = {read_from_[i], {read.data, static_cast<size_t>(std::max<ssize_t>(read.result, 0))}};
  }
  handler_->Anticipate({inputs, n});
  read_count_ = n;
  reads_taken_ = 0;
  TakeReads();
}

void SessionIo::TakeReads() {
  together_ = true;
  const uint64_t patience = loop_->rate().Cycles(kBatchNanos);
  uint64_t since = ReadCycles();
  while (reads_taken_ < read_count_) {
    const size_t i = reads_taken_++;
    ClientSession& s = *read_from_[i];
    if (!s.closing) TakeInput(s, reads_[i].data, 0, reads_[i].result, /*own=*/false);
    if (const uint64_t now = loop_->latest_cycles(); now > since + patience) {
      FlushAnswered();
      since = now;
    }
  }
  together_ = false;
  FlushAnswered();
}

void SessionIo::Decrypt(bus::TlsStream& stream, SocketBatch::Transfer* read) {
  if (read->result <= 0) {  // the stream has to see the end for itself
    read->result = stream.Read(read->data, read->length);
    return;
  }
  read->result = stream.Decrypt({read->data, static_cast<size_t>(read->result)}, read_buffer_.get(), read->length);
  if (read->result > 0) std::memcpy(read->data, read_buffer_.get(), read->result);
}

void SessionIo::Read(ClientSession& s) {
  const bool buffers = BuffersInput(s);
  if ((s.park != Park::kNo && !buffers) || s.end_of_input) {
    // Lazily disarmed: most parks are over before the client sends more.
    s.stop_reading = true;
    return UpdatePoll(s);
  }
  char* data = read_buffer_.get();
  const size_t have = s.query_buffer_used();
  size_t room = kReadSize;
  const bool own = have > kSmallRemainder || buffers;
  if (own) {
    room = buffers ? kReadSize : kSmallRead;
    if (s.partial != nullptr && s.partial->needed() > have) {
      room = std::min(s.partial->needed() - have, std::max(kGrowStep, have));
    }
    if (!s.Reserve(&s.query, room)) return;
    data = s.query.data() + s.query_done;
  } else if (have != 0) {
    std::memcpy(data, s.query.data() + s.query_done, have);
  }
  const ssize_t n =
      s.tls == nullptr ? OrErrno(recv(s.fd, data + have, room, 0)) : s.tls->stream->Read(data + have, room);
  TakeInput(s, data, have, n, own);
}

void SessionIo::TakeInput(ClientSession& s, char* data, size_t have, ssize_t n, bool own) {
  if (n == -EAGAIN || n == -EINTR) return;
  LoopStats& stats = loop_->stats();
  ++stats.reads;
  if (n <= 0) {
    // After a reset, the commands that wait at the entry of proxy-port still run, as they would have on one server.
    if (((n < 0 && !s.awaits_forwarded()) || s.Quiet() || s.st.blocked) && s.park != Park::kOutput)
      return connections_->Close(s);
    // The client has finished sending; what it is owed still goes out.
    s.end_of_input = true;
    return UpdatePoll(s);
  }
  worked_ = true;
  s.bulky = static_cast<size_t>(n) >= kSmallRead;
  s.st.net_in += n;
  stats.net_in += n;
  stats.largest_input = std::max<uint64_t>(stats.largest_input, have + n);
  if (own) {
    s.query.Advance(n);
    if (!connections_->limits().CheckMemory(s)) return;  // before it runs: the last read of a request may be half of it
  }
  // Before the command runs, because it may hand the socket to another owner.
  if (s.low_water != 1) AwaitArgument(s, have + n);
  Process(s, data, have + n, own);
  if (s.partial != nullptr) AwaitArgument(s, s.query_buffer_used());
}

void SessionIo::AwaitArgument(ClientSession& s, size_t have) {
  if (s.closing || s.tls != nullptr) return;
  const size_t needed = s.partial != nullptr && s.park == Park::kNo ? s.partial->needed() : 0;
  SetLowWater(s, needed >= have + kReadSize ? std::min(needed - have, kMostAwaited) : 1);
}

void SessionIo::SetLowWater(ClientSession& s, size_t bytes) {
  const auto mark = static_cast<int>(bytes);
  if (mark != s.low_water && setsockopt(s.fd, SOL_SOCKET, SO_RCVLOWAT, &mark, sizeof(mark)) == 0) s.low_water = mark;
}

void SessionIo::Process(ClientSession& s, char* data, size_t size, bool own) {
  SessionLimits& limits = connections_->limits();
  loop_->FreshenClock();
  s.st.last_active_ms = loop_->now_mono_ms();
  if (s.out.capacity() == 0) warm_buffers_.Lend(&s.out);
  if (s.park == Park::kOutput && !limits.Postpones(s, size)) s.park = Park::kNo;
  const size_t done = BuffersInput(s) ? 0 : handler_->OnInput(s, data, size);
  if (s.closing) return;
  if (!std::exchange(s.query_taken, false)) s.ConsumeQuery(own ? done : s.query_buffer_used());
  if (!own) s.query.Append({data + done, size - done});
  // Smaller amounts are counted after the send, when they are usually gone.
  if (s.query.size() + s.unsent_bytes() > ReplyLimit::kStep && limits.CheckInput(s)) limits.Check(s);
  if (s.dropped && s.exec == nullptr) return connections_->Close(s);
  // One whom it has woken has waited longer, and has work to do: that reply leaves first.
  ClientSession* const woken = connections_->NextToResume();
  if (woken != nullptr && woken != &s && woken->park == Park::kDeferred && woken->query.empty())
    FlushUnlessHeld(*woken);
  FlushUnlessHeld(s);
}

void SessionIo::Resume(ClientSession& s) {
  if (s.closing) return;
  s.park = Park::kNo;
  s.stop_reading = loop_->draining();
  if (s.exec != nullptr || (!s.query.empty() && !s.st.close_after_reply)) {
    // Executed where it lies: a session that is parked again has nothing to copy.
    Process(s, s.query.data() + s.query_done, s.query_buffer_used(), /*own=*/true);
  } else {
    FlushUnlessHeld(s);
  }
}

// ---- Output

bool SessionIo::KeepsOutputLimit(ClientSession& s) {
  // Before sending, as redis-server does: what the kernel would take does not count in the client's favour.
  if (connections_->limits().CheckOutput(s) || s.exec != nullptr) return true;
  connections_->Close(s);
  return false;
}

void SessionIo::Flush(ClientSession& s) {
  // A session that is executing is flushed when its commands are done.
  if (s.closing || s.executing || !KeepsOutputLimit(s)) return;
  Send(s);
  AfterSend(s);
}

void SessionIo::FlushUnlessHeld(ClientSession& s) {
  if (s.gate == Gate::kTurn) return;
  together_ ? FlushSoon(s) : Flush(s);
}

void SessionIo::FlushSoon(ClientSession& s) {
  if (s.st.forwarded) [[unlikely]]
    return Flush(s);
  if (s.executing || std::exchange(s.answered, true)) return;
  answered_.push_back(&s);
  if (answered_.size() == SocketBatch::kMaxTransfers) FlushAnswered();
}

void SessionIo::FlushTouched() {
  if (touched_.empty()) return;
  together_ = true;
  while (!touched_.empty()) {
    ClientSession* const s = connections_->Find(touched_.front());
    touched_.Pop();
    if (s == nullptr) continue;
    s->touched = false;
    FlushUnlessHeld(*s);
  }
  together_ = false;
  FlushAnswered();
}

void SessionIo::FlushAnswered() {
  SocketBatch::Transfer sends[SocketBatch::kMaxTransfers];
  ClientSession* to[SocketBatch::kMaxTransfers];
  size_t n = 0;
  for (ClientSession* const s : answered_) {
    s->answered = false;
    if (s->closing || s->executing || !KeepsOutputLimit(*s)) continue;
    const std::string_view bytes = BytesToBatch(*s);
    if (bytes.empty()) {
      Send(*s);
      AfterSend(*s);
      continue;
    }
    to[n] = s;
    sends[n] = {s->fd, const_cast<char*>(bytes.data()), bytes.size()};
    ++n;
  }
  answered_.clear();
  if (n > 1 && sockets_.open()) ++loop_->stats().io_uring_calls;
  sockets_.Send({sends, n});
  for (size_t i = 0; i < n; ++i) {
    if (to[i]->tls == nullptr) {
      Sent(*to[i], sends[i].length, sends[i].result);
    } else if (!to[i]->closing) {
      to[i]->tls->stream->NoteSent(static_cast<size_t>(std::max<ssize_t>(sends[i].result, 0)));
      Send(*to[i]);
    }
    AfterSend(*to[i]);
  }
}

std::string_view SessionIo::BytesToBatch(ClientSession& s) {
  if (!s.references.empty()) return {};
  const std::string_view bytes = s.Outgoing();
  if (s.tls == nullptr || bytes.empty()) return bytes;
  if (!sockets_.open() || answered_.size() == 1 || bytes.size() > kSmallRecord) return {};
  return s.tls->stream->Encrypt(bytes);
}

void SessionIo::Send(ClientSession& s) {
  const std::string_view bytes = s.Outgoing();
  if (bytes.empty()) return;
  if (s.st.forwarded) [[unlikely]] {
    s.sent += s.relay->Send(bytes.size());
    return;
  }
  if (!s.references.empty()) {
    const size_t slice = loop_->now_mono_ms() - small_reply_ms_ > kOnlyLargeMs ? kLargeSendSlice : kSendSlice;
    return Sent(s, bytes.size(), SendGathered(s, std::min(bytes.size(), slice)));
  }
  Sent(s, bytes.size(),
       s.tls == nullptr ? OrErrno(send(s.fd, bytes.data(), bytes.size(), MSG_NOSIGNAL))
                        : s.tls->stream->Write(bytes.data(), std::min(bytes.size(), kSecureSendSlice)));
}

void SessionIo::Sent(ClientSession& s, size_t offered, ssize_t result) {
  LoopStats& stats = loop_->stats();
  ++stats.writes;
  const bool remainder = (s.armed & UV_WRITABLE) != 0;
  if (offered < kSendSlice && !remainder) small_reply_ms_ = loop_->now_mono_ms();
  stats.largest_output = std::max<uint64_t>(stats.largest_output, s.unsent_bytes());
  if (result >= 0) {
    s.sent += result;
    s.st.net_out += result;
    s.st.last_active_ms = loop_->now_mono_ms();  // a slow reader is not idle
    stats.net_out += result;
    s.want_write = static_cast<size_t>(result) < offered;
  } else if (result == -EAGAIN || result == -EINTR) {
    s.want_write = true;
  } else {
    // Whatever it was, reading ends behind what has arrived, and that ends the session.
    s.deaf = true;
    s.sent += offered;
    shutdown(s.fd, SHUT_RDWR);
  }
}

void SessionIo::AfterSend(ClientSession& s) {
  const size_t held = s.unsent_bytes();
  if (!s.references.empty()) s.references.Release(s.sent);
  if (held == 0) {
    s.out_base += std::exchange(s.sent, 0);
    s.out.Clear();
    warm_buffers_.TakeBack(&s.out);
    s.over_soft_limit_since = 0;
  } else if (s.sent >= kReadSize && s.sent >= held) {
    s.references.Consume(s.sent, &s.out);
    s.out_base += std::exchange(s.sent, 0);
  }
  loop_->stats().output_bytes += held - std::exchange(s.counted_output, held);
  if (s.relay != nullptr) [[unlikely]]
    s.relay->OnSent();
  if (s.st.close_now || ((s.st.close_after_reply || (s.end_of_input && s.park == Park::kNo)) && s.Quiet())) {
    return connections_->Close(s);
  }
  SessionLimits& limits = connections_->limits();
  limits.CheckMemory(s);
  if (s.park == Park::kOutput && held <= limits.OutputMark(s) / 2) connections_->Park(s, Park::kTurn);
  UpdatePoll(s);
}

}  // namespace skein::node
