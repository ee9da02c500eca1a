// Clients that have something at the same time are read from with one system call, and answered with one.
//
// Company must not cost a client time: replies leave before a command begins that may take long, and when making them
// has taken kCompanyNanos. Sessions with TLS, with a part of a command, or with much to say are read from alone.
#include <glog/logging.h>

#include <cstring>
#include <memory>
#include <string_view>

#include "node/server/loop_impl.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

constexpr double kCompanyNanos = 50'000;

}  // namespace

void LoopImpl::OpenSockets() {
  small_reads_ = std::make_unique_for_overwrite<char[]>(SocketBatch::kMost * kSmallRead);
  const int error = sockets_.Open();
  if (error != 0 && index_ == 0) {  // each loop hears the same
    LOG(INFO) << "io_uring is not to be had (" << std::strerror(error)
              << "): each client takes system calls of its own";
  }
}

bool LoopImpl::ReadsAlone(const ClientSession& s) const {
  return !sockets_.open() || s.tls != nullptr || s.bulky || !s.query.empty() || s.park != Park::kNo || s.end_of_input;
}

void LoopImpl::NoteReadable(ClientSession& s) {
  if (ReadsAlone(s) || busy_ != nullptr) return OnReadable(s);
  // (Where very many are readable, libuv asks again before its turn ends, and hears of the same ones.)
  if (s.noted) return;
  s.noted = true;
  readable_.push_back(&s);
  if (readable_.size() == SocketBatch::kMost) ServeReadable();
}

void LoopImpl::ServeReadable() {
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
  if (n == 1) return OnReadable(*read_from_[0]);
  worked_ = true;
  waits_.Withdraw();
  ++stats_.io_uring_calls;
  sockets_.Receive({reads_, n});
  read_count_ = n;
  reads_taken_ = 0;
  TakeReads();
}

void LoopImpl::TakeReads() {
  together_ = true;
  const uint64_t patience = rate_.Cycles(kCompanyNanos);
  uint64_t since = ReadCycles();
  while (reads_taken_ < read_count_) {
    const size_t i = reads_taken_++;
    ClientSession& s = *read_from_[i];
    if (!s.closing) TakeInput(s, reads_[i].data, 0, reads_[i].result, /*own=*/false);
    if (const uint64_t now = ReadCycles(); now - since > patience) {
      FlushAnswered();
      since = now;
    }
  }
  together_ = false;
  FlushAnswered();
}

bool LoopImpl::MayTakeLong(const Prepared& p) const {
  if (p.info == nullptr || p.info->cheap) return false;
  // As it mostly has; nothing is known of the first one.
  return rate_.Nanos(p.info->cycles) >= kCompanyNanos * static_cast<double>(p.info->stats.calls);
}

void LoopImpl::FlushSoon(ClientSession& s) {
  if (s.answered) return;
  s.answered = true;
  answered_.push_back(&s);
  if (answered_.size() == SocketBatch::kMost) FlushAnswered();
}

void LoopImpl::FlushAnswered() {
  SocketBatch::Transfer sends[SocketBatch::kMost];
  ClientSession* to[SocketBatch::kMost];
  size_t n = 0;
  for (ClientSession* const s : answered_) {
    s->answered = false;
    if (s->closing || !KeepsOutputLimit(*s)) continue;
    const std::string_view bytes = s->tls == nullptr ? s->Outgoing() : std::string_view();
    if (bytes.empty()) {
      s->Send();
      AfterSend(*s);
      continue;
    }
    to[n] = s;
    sends[n] = {s->fd, const_cast<char*>(bytes.data()), bytes.size()};
    ++n;
  }
  answered_.clear();
  if (n > 1 && sockets_.open()) ++stats_.io_uring_calls;
  sockets_.Send({sends, n});
  for (size_t i = 0; i < n; ++i) {
    to[i]->Sent(sends[i].length, sends[i].result);
    AfterSend(*to[i]);
  }
}

}  // namespace skein::node
