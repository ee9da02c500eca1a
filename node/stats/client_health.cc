#include "node/stats/client_health.h"

#include <algorithm>

namespace skein::node {
namespace {

constexpr int64_t kTroubleQuietMs = 5000;     // without an event, after which trouble is over
constexpr int64_t kTroubleMaxGapMs = 30'000;  // between the failures of a client that tries rarely
constexpr int64_t kTroubleBriefMs = 1000, kTroubleLastingMs = 3000;
constexpr int64_t kTroubleCurrentMs = 300;  // a few ticks of a loop
constexpr uint64_t kTroubleMinFailures = 3;

}  // namespace

int64_t ClientHealth::Episode::max_gap_ms() const { return passing ? kTroubleQuietMs : kTroubleMaxGapMs; }

bool ClientHealth::Episode::IsTrouble(int64_t now_ms) const {
  // The verdict must last from one attempt of the clients to the next, or an alert would never fire.
  return count >= kTroubleMinFailures && last_ms - began_ms >= (passing ? kTroubleLastingMs : kTroubleBriefMs) &&
         now_ms - last_ms <= std::clamp(2 * longest_gap_ms, kTroubleQuietMs, max_gap_ms());
}

void ClientHealth::NoteFailures(const ClientError& error, uint64_t count, int64_t now_ms) {
  const std::string code(error.code);
  const storage::MutexLock lock(&mutex_);
  std::erase_if(episodes_, [now_ms](const auto& one) { return now_ms - one.second.last_ms > one.second.max_gap_ms(); });
  if (episodes_.size() == kMaxCodes && !episodes_.contains(code)) return;
  Episode& episode = episodes_[code];
  if (episode.count == 0) episode.began_ms = episode.last_ms = now_ms;
  episode.passing = error.kind == ErrorKind::kPassing;
  episode.example = error.example;
  episode.count += count;
  episode.longest_gap_ms = std::max(episode.longest_gap_ms, now_ms - episode.last_ms);
  episode.last_ms = std::max(episode.last_ms, now_ms);
}

void ClientHealth::NoteCommitWait(int64_t wait_ms, bool own_disk, int64_t now_ms) {
  if (wait_ms < kSlowCommitMs) return;
  const storage::MutexLock lock(&mutex_);
  const bool continues = delay_.wait_ms != 0 && now_ms - delay_.last_ms <= kTroubleQuietMs;
  // Another loop has just reported a longer wait.
  if (continues && wait_ms < delay_.wait_ms && now_ms - delay_.last_ms < kTroubleCurrentMs) return;
  delay_ = {continues ? delay_.began_ms : now_ms - wait_ms, now_ms, wait_ms, own_disk};
}

void ClientHealth::Reset() {
  const storage::MutexLock lock(&mutex_);
  episodes_.clear();
  delay_ = {};
}

proto::ClientTrouble ClientHealth::Trouble(int64_t now_ms) const {
  proto::ClientTrouble trouble;
  const storage::MutexLock lock(&mutex_);
  for (const auto& [code, episode] : episodes_) {
    if (!episode.IsTrouble(now_ms)) continue;
    proto::ClientTrouble::Failure* const failure = trouble.add_failure();
    failure->set_code(code);
    failure->set_example(episode.example);
    failure->set_count(episode.count);
    failure->set_duration_ms(now_ms - episode.began_ms);
  }
  const int64_t quiet_ms = now_ms - delay_.last_ms;
  const bool stalled = delay_.wait_ms >= kTroubleBriefMs && quiet_ms <= kTroubleCurrentMs;
  const bool lasting = delay_.last_ms - delay_.began_ms >= kTroubleLastingMs && quiet_ms <= kTroubleQuietMs;
  if (stalled || lasting) {
    trouble.mutable_slow_commits()->set_wait_ms(delay_.wait_ms);
    trouble.mutable_slow_commits()->set_own_disk(delay_.own_disk);
  }
  return trouble;
}

}  // namespace skein::node
