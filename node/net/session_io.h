// Reading from and writing to the sessions of one loop. The loop's thread.
//
// Clients that are readable at the same time are read from with one system call, and answered with one. Batching must
// not delay a client: replies leave before a command that may take long, and when making them has taken kBatchNanos.
// Sessions with a part of a command, or with large requests are read from alone.
#ifndef SKEIN_NODE_NET_SESSION_IO_H_
#define SKEIN_NODE_NET_SESSION_IO_H_

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "node/net/client_session.h"
#include "node/net/connection_handler.h"
#include "node/net/socket_batch.h"
#include "node/net/warm_buffers.h"
#include "node/runtime/event_loop.h"
#include "node/util/fifo.h"

namespace skein::node {

class SessionIo {
 public:
  static constexpr double kBatchNanos = 50'000;

  SessionIo(EventLoop* loop, Connections* connections, ConnectionHandler* handler);
  // On the loop's own thread.
  void OpenRing();

  // Whether anything has been read since the last call.
  bool TakeWorked() { return std::exchange(worked_, false); }

  // ---- Input
  // Makes the descriptor's events match what the session is waiting for.
  void UpdatePoll(ClientSession& s);
  void OnPoll(ClientSession& s, int status, int ready);
  // Reads from the session alone, and executes.
  void Read(ClientSession& s);
  // Reads from those that have become readable in this turn.
  void ServeReadable() {
    if (!readable_.empty()) ReadTogether();
  }
  // Executes what the session has left, and sends.
  void Resume(ClientSession& s);
  // The session counts as readable only when so many bytes have arrived, or its input has ended.
  void SetLowWater(ClientSession& s, size_t bytes);

  // ---- Output
  // Sends, closes if that is due, keeps the output limits, arms the descriptor.
  void Flush(ClientSession& s);
  // Flush, with the next FlushAnswered.
  void FlushSoon(ClientSession& s);
  bool has_answered() const { return !answered_.empty(); }
  void FlushAnswered();
  // Flush, with the next FlushTouched. Safe in the middle of a command.
  void Touch(ClientSession& s) {
    if (!std::exchange(s.touched, true)) touched_.Push(s.st.id);
  }
  bool has_touched() const { return !touched_.empty(); }
  void FlushTouched();

  // While it lives, the loop can serve other sessions in the middle of a command of this one.
  class Suspension {
   public:
    Suspension(SessionIo* io, ClientSession* session);
    ~Suspension();
    Suspension(const Suspension&) = delete;
    Suspension& operator=(const Suspension&) = delete;

   private:
    SessionIo* const io_;
    ClientSession* const session_;
    std::unique_ptr<char[]> read_buffer_;
    const bool together_;
  };
  // Under a Suspension: does what the event loop would, for as long as `go_on` says so.
  void PollNow(absl::FunctionRef<bool()> go_on);

 private:
  bool ReadsAlone(const ClientSession& s) const;
  void NoteReadable(ClientSession& s);
  void ReadTogether();
  // Executes what ReadTogether has read, as far as it has not been.
  void TakeReads();
  // Replaces what has been received with its plaintext.
  void Decrypt(bus::TlsStream& stream, SocketBatch::Transfer* read);
  // What a read of `n` bytes (or a negative errno) has put behind the `have` bytes of `data`. `own`: that is the
  // session's query buffer.
  void TakeInput(ClientSession& s, char* data, size_t have, ssize_t n, bool own);
  void Process(ClientSession& s, char* data, size_t size, bool own);
  // Lets the kernel collect a large argument, which then takes a few reads instead of one for each packet. `have`: the
  // bytes of its command that have been read.
  void AwaitArgument(ClientSession& s, size_t have);

  // Flush, unless the end of the turn does it, or FlushAnswered: then more leaves with one call.
  void FlushUnlessHeld(ClientSession& s);
  // False: the session has been closed, as too much waits.
  bool KeepsOutputLimit(ClientSession& s);
  // What the session sends in a batch. Empty: nothing, or it must send alone.
  std::string_view BytesToBatch(ClientSession& s);
  void Send(ClientSession& s);
  // Of `offered` bytes so many have been sent, or none, for a negative errno.
  void Sent(ClientSession& s, size_t offered, ssize_t result);
  void AfterSend(ClientSession& s);

  EventLoop* const loop_;
  Connections* const connections_;
  ConnectionHandler* const handler_;
  std::unique_ptr<char[]> read_buffer_;
  WarmBuffers warm_buffers_;
  bool worked_ = false;

  SocketBatch sockets_;
  std::unique_ptr<char[]> small_reads_;   // one piece for each transfer of a batch
  std::vector<ClientSession*> readable_;  // noted in this turn of the event loop
  // What has been read together, and how much of it has been executed.
  SocketBatch::Transfer reads_[SocketBatch::kMost];
  ClientSession* read_from_[SocketBatch::kMost] = {};
  size_t read_count_ = 0, reads_taken_ = 0;

  std::vector<ClientSession*> answered_;
  bool together_ = false;  // FlushAnswered will come
  Fifo<uint64_t> touched_;
  int64_t small_reply_ms_ = 0;  // CLOCK_MONOTONIC, of the last reply that fitted into one slice
};

}  // namespace skein::node

#endif  // SKEIN_NODE_NET_SESSION_IO_H_
