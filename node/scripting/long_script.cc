#include "node/scripting/long_script.h"

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <utility>
#include <vector>

#include "glog/logging.h"
#include "node/net/listener.h"
#include "node/replication/loop_replication.h"
#include "node/scripting/script_run.h"
#include "node/server/loop_impl.h"
#include "node/server/node_impl.h"

namespace skein::node {
namespace {

constexpr double kLongNanos = 10e6, kPauseNanos = 1e6;
constexpr uint64_t kScriptShare = 4;  // the script runs at least so many times as long as others were served
constexpr int64_t kAwaitMs = 5000;
constexpr std::chrono::microseconds kAwaitStep(20);

}  // namespace

// While it lives the loop is busy, and can execute other sessions' commands: the batch of the script's command is put
// aside, and its session, whose reply is being written, is not to be found.
class LongScript::Interruption {
 public:
  Interruption(LoopImpl& loop, uint64_t client, const char* error) : loop_(loop), session_(loop.Find(client)) {
    std::ranges::copy(loop_.batch_, batch_);
    Exchange();
    loop_.busy_ = error;
    if (session_ == nullptr) return;
    loop_.by_id_.erase(client);
    std::erase(loop_.answered_, session_);
  }
  Interruption(const Interruption&) = delete;
  Interruption& operator=(const Interruption&) = delete;

  ~Interruption() {
    std::ranges::copy(batch_, loop_.batch_);
    Exchange();
    loop_.busy_ = nullptr;
    if (session_ == nullptr) return;
    // The lists that it stood in have been worked off without it.
    loop_.by_id_.emplace(session_->st.id, session_);
    session_->answered = session_->touched = false;
    session_->gate = Gate::kNone;
    loop_.Touch(*session_);
    if (!session_->barriers.empty()) loop_.HoldBack(*session_);
  }

 private:
  void Exchange() {
    std::swap(loop_.parser_, parser_);
    std::swap(loop_.args_, args_);
    std::swap(loop_.read_buffer_, read_buffer_);
    std::swap(loop_.executing_, executing_);
    std::swap(loop_.together_, together_);
  }

  LoopImpl& loop_;
  ClientSession* const session_;  // null: it is another loop's
  Prepared batch_[LoopImpl::kBatch];
  RequestParser parser_;
  std::vector<std::string_view> args_;
  std::unique_ptr<char[]> read_buffer_ = std::make_unique_for_overwrite<char[]>(kSmallRemainder + kReadSize);
  ClientSession* executing_ = nullptr;
  bool together_ = false;
};

int64_t LongScript::duration_ms() const {
  return began_ == 0 ? 0 : static_cast<int64_t>(loop_->NanosOf(ReadCycles() - began_) / 1e6);
}

void LongScript::OnDue(uint64_t now) {
  if (began_ == 0) {
    began_ = now;
    next_ = now + loop_->rate_.Cycles(kLongNanos);
    return;
  }
  Attend();
  const uint64_t after = ReadCycles();
  next_ = after + std::max(loop_->rate_.Cycles(kPauseNanos), kScriptShare * (after - now));
}

void LongScript::Attend() {
  loop_->RefreshClock();
  loop_->alive_ms_.store(loop_->now_mono_ms(), std::memory_order_relaxed);
  loop_->mailbox().Wake();  // whatever this leaves to be done, a turn follows the script
  loop_->KickLogs();
  loop_->replication().KeepFeeding();
  if (loop_->listener_ != nullptr) loop_->listener_->Accept();
  const RunningScript script = run_->Describe();
  const int64_t threshold = loop_->config().busy_reply_threshold;
  if (!busy_ && threshold != 0 && script.duration_ms >= threshold) {
    busy_ = true;
    LOG(WARNING) << "loop " << loop_->index() << ": a script of client " << client_ << " has run for "
                 << script.duration_ms << " ms; others get BUSY until it ends. "
                 << (script.is_function ? "FUNCTION" : "SCRIPT") << " KILL ends one that has not written";
  }
  HeedStop();
  if (!busy_) return TakeMessages();
  const Interruption interruption(*loop_, client_, script.is_function ? kBusyWithFunction : kBusyWithScript);
  ServeOthers();
}

void LongScript::TakeMessages() {
  const auto overtakes = [this](Message& message) { return message.OvertakesScript(*loop_, client_); };
  for (std::unique_ptr<Message>& message : loop_->mailbox().TakeIf(overtakes)) {
    Message& m = *message;
    m.Run(*loop_, std::move(message));
  }
}

void LongScript::ServeOthers() {
  if (loop_->running_batch_ != nullptr) loop_->AnswerOthers(*loop_->running_batch_, client_);
  loop_->TakeReads();
  PollSessions();
  loop_->secure_.Serve();
  TakeMessages();
  // Who has killed it is served when it has gone, so that nothing behind his command is refused.
  if (!run_->aborted().empty()) return;
  loop_->SendAnswers();
  loop_->ReleaseDurable();
  loop_->ResumeSessions();
  loop_->SendGathered();
  loop_->ReleaseHeld();
}

void LongScript::PollSessions() {
  constexpr std::pair<int, int> kEvents[] = {{UV_READABLE, POLLIN}, {UV_WRITABLE, POLLOUT}, {UV_DISCONNECT, POLLRDHUP}};
  // One that is closed meanwhile is freed by the event loop, after the script.
  const std::vector<ClientSession*> sessions = loop_->sessions_;
  std::vector<pollfd> polled;
  polled.reserve(sessions.size());
  for (const ClientSession* s : sessions) {
    int events = 0;
    for (const auto& [armed, event] : kEvents) events |= (s->armed & armed) != 0 ? event : 0;
    polled.push_back({events == 0 || s->st.id == client_ ? -1 : s->fd, static_cast<int16_t>(events), 0});
  }
  if (poll(polled.data(), polled.size(), 0) <= 0) return;
  for (size_t i = 0; i < sessions.size() && run_->aborted().empty(); ++i) {
    int ready = 0;
    for (const auto& [armed, event] : kEvents)
      ready |= (polled[i].revents & (event | POLLERR | POLLHUP)) != 0 ? armed : 0;
    if (ready != 0) ClientSession::OnPoll(&sessions[i]->poll, 0, ready);
  }
}

bool LongScript::Await(const std::function<bool()>& done) {
  const int64_t deadline = ReadMonoMs() + kAwaitMs;
  while (!done()) {
    if (ReadMonoMs() > deadline) return false;
    std::this_thread::sleep_for(kAwaitStep);
    TakeMessages();
  }
  return true;
}

void LongScript::HeedStop() {
  const bool overdue = busy_ || duration_ms() > int64_t{loop_->config().shutdown_timeout} * 1000;
  if (!overdue || !loop_->node().stopping()) return;
  if (!run_->Describe().has_written) return run_->Abort("ERR Script killed: the node is stopping");
  if (loop_->node().abandons_scripts()) EndProcess();
}

// Half of a script is in memory, and cannot be taken back. Its record stays open, so it is in no file and on no
// replica.
void LongScript::EndProcess() {
  LOG(WARNING) << "stopping in the middle of a script: nothing of what it has written is kept";
  const int64_t deadline = ReadMonoMs() + int64_t{std::max(1u, loop_->config().shutdown_timeout)} * 1000;
  bool synced = true;
  for (uint32_t shard = 0; loop_->logged() && shard < loop_->node_shard_count(); ++shard) {
    storage::Log& log = *loop_->log(shard);
    const storage::Lsn end = loop_->node().ShardEnd(shard);
    log.AskSync(end);
    while (log.durable() < end && ReadMonoMs() < deadline) std::this_thread::sleep_for(kAwaitStep);
    synced = synced && log.durable() >= end;
  }
  LOG_IF(ERROR, !synced) << "the logs were not synced within shutdown-timeout";
  google::FlushLogFiles(google::GLOG_INFO);
  std::quick_exit(synced ? 0 : 1);
}

}  // namespace skein::node
