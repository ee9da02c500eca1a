#include "node/scripting/long_script.h"

#include <algorithm>

#include "glog/logging.h"
#include "node/scripting/script_run.h"
#include "node/scripting/scripts.h"

namespace skein::node {
namespace {

constexpr double kLongNanos = 10e6, kPauseNanos = 1e6;
constexpr uint64_t kScriptShare = 4;  // the script runs at least so many times as long as others were served

}  // namespace

LongScript::~LongScript() {
  if (!attended_) return;
  env_.locks->ClearBusy();
  env_.loop->set_in_script(false);
  env_.loop->NotifyProgress();
}

int64_t LongScript::duration_ms() const {
  return began_ == 0 ? 0 : static_cast<int64_t>(env_.loop->rate().Nanos(ReadCycles() - began_) / 1e6);
}

const char* LongScript::overdue() const { return run_->aborted().empty() ? busy_ : nullptr; }

void LongScript::OnDue(uint64_t now) {
  const CycleRate& rate = env_.loop->rate();
  if (began_ == 0) {
    began_ = now;
    next_ = now + rate.Cycles(kLongNanos);
    return;
  }
  if (!run_->aborted().empty()) return;
  Attend();
  const uint64_t after = ReadCycles();
  next_ = after + std::max(rate.Cycles(kPauseNanos), kScriptShare * (after - now));
}

void LongScript::Attend() {
  EventLoop& loop = *env_.loop;
  attended_ = true;
  loop.set_in_script(true);
  loop.RefreshClock();
  loop.Heartbeat();
  const RunningScript script = run_->Describe();
  const int64_t threshold = loop.config().busy_reply_threshold;
  if (busy_ == nullptr && threshold != 0 && script.duration_ms >= threshold) {
    busy_ = script.is_function ? kBusyWithFunction : kBusyWithScript;
    LOG(WARNING) << "loop " << loop.index() << ": a script of client " << client_ << " has run for "
                 << script.duration_ms << " ms; others get BUSY until it ends. "
                 << (script.is_function ? "FUNCTION" : "SCRIPT") << " KILL ends one that has not written";
    loop.NotifyProgress();
  }
  env_.locks->MarkLong(busy_);
  HeedStop();
  // A new primary waits half a node timeout for the other replicas.
  if (script.duration_ms >= loop.config().cluster_node_timeout / 4 && run_->DelaysFailover()) {
    run_->Abort("ERR Script killed: the primary has failed, and the failover needs this replica");
  }
  env_.busy->ServeOnce(client_, [this] { return run_->aborted().empty(); });
}

void LongScript::HeedStop() {
  const bool overdue = busy_ != nullptr || duration_ms() > int64_t{env_.loop->config().shutdown_timeout} * 1000;
  if (!overdue || !env_.busy->stopping()) return;
  if (!run_->Describe().has_written) return run_->Abort("ERR Script killed: the node is stopping");
  if (env_.busy->abandons_scripts()) env_.busy->EndProcess();
}

}  // namespace skein::node
