// Who reads and writes, and when: jobs of links, done by the bus thread or by workers.
#include <sched.h>
#include <sys/socket.h>
#include <time.h>
#include <uv.h>

#include <algorithm>

#include "bus/link/links.h"
#include "bus/link/links_internal.h"
#include "glog/logging.h"
#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

// Links served between two polls, and of those that publish.
constexpr size_t kReadyPerTurn = 16, kPublishReadyPerTurn = 32;
// No further link that publishes is served in a turn once they have moved this much, or taken this long.
constexpr uint64_t kPublishBytesPerTurn = 512u << 10;
constexpr int64_t kPublishNsPerTurn = 1'000'000;
constexpr size_t kIdleJobs = 64;
// With workers at hand, so much I/O of a turn is done by the bus thread itself.
constexpr int64_t kShortTurnNs = 500'000;

int64_t ClockNs(clockid_t id) {
  timespec now{};
  clock_gettime(id, &now);
  return static_cast<int64_t>(now.tv_sec) * 1'000'000'000 + now.tv_nsec;
}
int64_t MonotonicNs() { return ClockNs(CLOCK_MONOTONIC); }
int64_t ThreadNs() { return ClockNs(CLOCK_THREAD_CPUTIME_ID); }

// A few of the cores: what the bus takes is not the clients'.
size_t MostWorkers() {
  cpu_set_t set;
  const int cores = sched_getaffinity(0, sizeof(set), &set) == 0 ? CPU_COUNT(&set) : 1;
  return static_cast<size_t>(std::clamp(cores / 4, 1, 8));
}

}  // namespace

// ---- Workers

void Links::SetWorkers(size_t workers) {
  if (workers != kAutoWorkers) {
    demand_.reset();
    return pool_.Resize(workers);
  }
  if (demand_) return;
  demand_.emplace(MostWorkers(), options_.worker_patience_ms);
  thread_ns_ = ThreadNs();
  here_ns_ = there_ns_ = 0;
}

// What preemption adds to a measured time is no work: no more counts than the thread has had of the processor.
void Links::TendWorkers(int64_t now) {
  pool_.Tidy();
  if (!demand_) return;
  const int64_t thread_ns = ThreadNs();
  const int64_t here_ns = std::min(here_ns_, thread_ns - thread_ns_);
  thread_ns_ = thread_ns;
  const size_t wanted = demand_->Tick(now, here_ns + there_ns_);
  here_ns_ = there_ns_ = 0;
  long_turn_ = false;
  if (wanted != pool_.workers()) pool_.Resize(wanted);
}

// Workers that come by themselves are there for what holds others up: handshakes, and what is more than a turn of this
// thread should take. The rest is sooner done than handed over, and never waits behind a handshake.
bool Links::Offload(LinkJob* job) {
  if (job->kind == LinkJob::Kind::kHandshake) {
    return pool_.Submit(job,
                        std::exchange(job->borrow.link()->begun, true) ? IoPool::Rank::kBegun : IoPool::Rank::kNew);
  }
  return (!demand_ || turn_ns_ >= kShortTurnNs) && pool_.Submit(job);
}

void Links::RunHere(LinkJob* job) {
  if (!demand_) return job->Run();
  const int64_t before = MonotonicNs();
  job->Run();
  const int64_t took = MonotonicNs() - before;
  turn_ns_ += took;
  here_ns_ += took;
  if (turn_ns_ <= WorkerDemand::kLongTurnNs || long_turn_ || pool_.workers() > 0) return;
  if (ThreadNs() - thread_ns_ <= WorkerDemand::kLongTurnNs) return;
  long_turn_ = true;
  pool_.Resize(demand_->LongTurn(MonotonicMs()));
}

// ---- Jobs

void Links::OnPoll(uv_poll_t* poll, int status, int events) {
  auto* watch = static_cast<LinkWatch*>(poll->data);
  Link* link = watch->link;
  Links* links = watch->links;
  if (status < 0) {
    // An error is pending on the socket, and libuv has stopped watching it. Reading tells which, after what came
    // before.
    link->watched = false;
    events = UV_READABLE;
  }
  if (link->state == Link::State::kWaiting) return links->AwaitInboundTurn(link);
  if (link->state == Link::State::kConnecting) return links->FinishConnect(link);
  if (link->state == Link::State::kTls) {
    link->read_wants_write = false;
    events = UV_READABLE;
  }
  if (link->io_refs > 0) {
    // Remembered, and served when the job is done; until then the poll must not spin on it.
    if ((events & UV_READABLE) != 0) link->want_read = true;
    return links->Unwatch(link);
  }
  if (link->state == Link::State::kUp && link->link_class == LinkClass::kPublish) {
    // Behind all others (RunReady).
    if ((events & UV_WRITABLE) != 0 && link->read_wants_write) events |= UV_READABLE;
    // A blocked link that is only readable tries to write too, and is watched again if it still cannot.
    if (link->blocked || link->write_wants_read) link->want_write = true;
    if ((events & UV_READABLE) != 0) link->want_read = true;
    // Any other stays watched, which saves two system calls for each read.
    if (link->blocked || link->read_wants_write) links->Unwatch(link);
    link->blocked = link->write_wants_read = link->read_wants_write = false;
    return links->MakeReady(link);
  }
  LinkId id = link->id;
  if ((events & UV_WRITABLE) != 0 && link->read_wants_write) {
    link->read_wants_write = false;
    events |= UV_READABLE;
    links->Watch(link);
  }
  if (((events & UV_WRITABLE) != 0 && link->blocked) || ((events & UV_READABLE) != 0 && link->write_wants_read)) {
    link->blocked = link->write_wants_read = false;
    links->WantWrite(link);
    link = links->Find(id);
    if (link == nullptr) return;
    if (!link->blocked && link->watched) links->Watch(link);
  }
  if ((events & UV_READABLE) != 0 && !(link->in_ready && link->want_read)) links->WantRead(link);
}

void Links::WantRead(Link* link) {
  if (link->io_refs > 0) {
    link->want_read = true;
  } else {
    Start(link, link->state == Link::State::kTls ? LinkJob::Kind::kHandshake : LinkJob::Kind::kRead);
  }
}

void Links::WantWrite(Link* link) {
  if (link->blocked || link->write_wants_read || link->write_error != 0 || link->state <= Link::State::kTls) return;
  if (link->io_refs > 0) {
    link->want_write = true;
  } else {
    Start(link, LinkJob::Kind::kWrite);
  }
}

void Links::Start(Link* link, LinkJob::Kind kind) {
  LinkJob* job = NewJob();
  bool writes = kind == LinkJob::Kind::kWrite;
  job->kind = kind;
  job->borrow = Borrow(link);
  job->io = link->io.get();
  job->budget = options_.budget;
  if (writes) {
    link->want_write = false;
    link->io->Take(&link->handshake_queue);
    if (link->state == Link::State::kUp) link->io->Take(&link->queue);
  } else {
    link->want_read = false;
    job->proven = link->state == Link::State::kUp;
    job->input_limit = BufferLimit(*link) - std::min(link->unsent_bytes, BufferLimit(*link));
  }
  const bool offloaded = Offload(job);
  switch (kind) {
    case LinkJob::Kind::kRead:
      ++(offloaded ? counters_.reads_offloaded : counters_.reads_inline);
      break;
    case LinkJob::Kind::kWrite:
      ++(offloaded ? counters_.writes_offloaded : counters_.writes_inline);
      break;
    case LinkJob::Kind::kHandshake:
      turns_.OnStepBegun(link->id, MonotonicMs());
      // Once a connection, however many steps it takes.
      if (!link->outbound && !std::exchange(link->accept_counted, true)) {
        ++(offloaded ? counters_.accepts_offloaded : counters_.accepts_inline);
      }
  }
  if (offloaded) {
    // Readable until the worker has read: the poll would not block.
    if (!writes) Unwatch(link);
    return;
  }
  RunHere(job);
  Complete(job);
}

LinkJob* Links::NewJob() {
  if (idle_jobs_.empty()) return new LinkJob;
  LinkJob* job = idle_jobs_.back().release();
  idle_jobs_.pop_back();
  return job;
}

void Links::TakeCompletions(size_t most) {
  for (size_t i = 0; i < most; ++i) {
    IoJob* job = pool_.Take();
    if (job == nullptr) return;
    there_ns_ += job->worked_ns;
    Complete(static_cast<LinkJob*>(job));
  }
  uv_async_send(&handles_->completed);
}

void Links::Complete(LinkJob* finished) {
  std::unique_ptr<LinkJob> job(finished);
  Link* link = job->borrow.link();
  switch (job->kind) {
    case LinkJob::Kind::kRead:
      CompleteRead(link, &job->read);
      job->read.Clear();
      break;
    case LinkJob::Kind::kWrite:
      CompleteWrite(link, &job->write);
      job->write.Clear();
      break;
    case LinkJob::Kind::kHandshake:
      turns_.OnStepDone(link->id, MonotonicMs());
      if (!link->async_close) FinishTls(link, job->handshake, job->handshake_wants_write);
  }
  job->borrow.Return();
  if (idle_jobs_.size() < kIdleJobs) idle_jobs_.push_back(std::move(job));
  if (link->async_close) {
    if (link->io_refs == 0) closing_.erase(link->id);
    return;
  }
  if (link->want_read || link->want_write) MakeReady(link);
  // One that waits its turn to read need not be watched, unless to write.
  if (!link->watched && (!link->want_read || link->blocked)) Watch(link);
}

void Links::CompleteRead(Link* link, ReadResult* result) {
  counters_.bytes_received += result->bytes;
  counters_.unknown_received += result->unknown;
  const bool publishes = link->link_class == LinkClass::kPublish;
  for (size_t i = 0; i < result->messages.size() && !link->async_close; ++i) {
    ++counters_.received[result->kinds[i]];
    const uint8_t kind = result->kinds[i];
    if (kind == proto::BusMessage::kLinkRenewal) {
      HandleRenewal(link, result->messages[i]->link_renewal());
      continue;
    }
    if (link->name == 0) return End(link, CloseReason::kUnexpectedFrame);
    link->used = true;
    if (IsPublishKind(kind) != publishes || (publishes && link->outbound != IsPublishReplyKind(kind))) {
      return End(link, CloseReason::kWrongClass);
    }
    if (publishes) {
      handler_->OnPublished(link->name, std::move(result->messages[i]));
    } else {
      handler_->OnMessage(link->name, std::move(result->messages[i]), link->remote.ip);
    }
  }
  if (result->handshake && !link->async_close) HandleHandshake(link, *result->handshake);
  if (link->async_close) return;
  if (result->close != CloseReason::kNone) {
    bool cut = result->close == CloseReason::kEndOfStream || result->close == CloseReason::kIoError;
    if (cut && link->write_error != 0) {
      result->close = CloseReason::kIoError;
      result->error = link->write_error;
    }
    // Who has dialled and is closed upon before it is up has not been told why.
    if (cut && link->outbound && link->state != Link::State::kUp) {
      const bool refused = link->handshake != nullptr && link->handshake->password_wanted;
      result->close = refused ? CloseReason::kNotAdmitted : CloseReason::kHandshakeEnded;
    }
    return End(link, result->close, result->error, nullptr, cut ? link->io->transport()->error() : "");
  }
  if (link->memory() + result->message_bytes > BufferLimit(*link)) return End(link, CloseReason::kOverBufferLimit);
  if (result->more) link->want_read = true;
  if (result->wants_write) {
    link->read_wants_write = true;
    if (link->watched) Watch(link);
  }
}

void Links::CompleteWrite(Link* link, WriteResult* result) {
  counters_.bytes_sent += result->bytes;
  for (uint8_t kind : result->kinds) ++counters_.sent[kind];
  DCHECK_GE(link->unsent_bytes, result->done_bytes);
  link->unsent_bytes -= result->done_bytes;
  if (link->async_close) return;
  if (result->close == CloseReason::kIoError) {
    // What the peer had said before it went is delivered first. Whatever the error was, reading comes to an end now.
    link->write_error = result->error;
    link->want_read = true;
    shutdown(link->fd.get(), SHUT_RDWR);
    return;
  }
  if (result->close != CloseReason::kNone) return End(link, result->close, result->error);
  if (result->blocked && result->wants_read) {
    link->write_wants_read = true;
  } else if (result->blocked && !link->blocked) {
    link->blocked = true;
    if (link->watched) Watch(link);
  }
  if (result->more) link->want_write = true;
  if (link->link_class == LinkClass::kPublish && result->done_bytes != 0 && link->name != 0) {
    handler_->OnPublishLinkWritten(link->name);
  }
}

void Links::MakeReady(Link* link) {
  if (link->in_ready) return;
  link->in_ready = true;
  if (link->state == Link::State::kUp && link->link_class == LinkClass::kPublish) {
    publish_ready_.push_back(link->id);
  } else {
    ready_.push_back(link->id);
  }
  uv_idle_start(&handles_->idle, [](uv_idle_t*) {});
}

void Links::Serve(LinkId id) {
  Link* link = Find(id);
  if (link == nullptr) return;
  link->in_ready = false;
  bool write = link->want_write;
  if (link->want_read) WantRead(link);
  link = Find(id);
  if (link != nullptr && write) WantWrite(link);
  link = Find(id);
  if (link != nullptr && !link->watched && link->io_refs == 0 && !link->want_read) Watch(link);
}

void Links::ServePublishLinks() {
  const auto moved = [this] { return counters_.bytes_sent + counters_.bytes_received; };
  const uint64_t last_byte = moved() + kPublishBytesPerTurn;
  const int64_t last_ns = MonotonicNs() + kPublishNsPerTurn;
  for (size_t left = std::min(publish_ready_.size(), kPublishReadyPerTurn); left > 0; --left) {
    const LinkId id = publish_ready_.front();
    publish_ready_.pop_front();
    Serve(id);
    if (moved() >= last_byte || MonotonicNs() >= last_ns) return;
  }
}

void Links::RunReady() {
  // What a turn makes ready waits for the next one, behind what came from the sockets meanwhile.
  size_t turn = std::min(ready_.size(), kReadyPerTurn);
  if (turn > 0) {
    std::vector<LinkId> served(ready_.begin(), ready_.begin() + static_cast<ptrdiff_t>(turn));
    ready_.erase(ready_.begin(), ready_.begin() + static_cast<ptrdiff_t>(turn));
    for (LinkId id : served) Serve(id);
  }
  GrantTurns();
  // Sending may close a link, whose handler may send again: by index, and until nothing is left.
  for (size_t i = 0; i < dirty_.size(); ++i) {
    Link* link = Find(dirty_[i]);
    if (link == nullptr) continue;
    link->in_dirty = false;
    WantWrite(link);
  }
  dirty_.clear();
  if (!publish_ready_.empty()) ServePublishLinks();
  if (ready_.empty() && publish_ready_.empty()) uv_idle_stop(&handles_->idle);
  ScheduleTurns();
  turn_ns_ = 0;
}

}  // namespace skein::bus
