#include "node/net/client_placement.h"

namespace skein::node {
namespace {

// See EventLoop::load.
constexpr uint32_t kLightLoad = 50, kSaturatedLoad = EventLoop::kSaturatedLoad;

std::shared_ptr<void> Counted(std::atomic<uint32_t>* count) {
  ++*count;
  return {count, [](std::atomic<uint32_t>* counted) { --*counted; }};
}

}  // namespace

uint32_t ClientPlacement::Place(uint32_t clients_per_loop) {
  std::optional<uint32_t> best;
  for (uint32_t i = 0; i < loops_->count(); ++i) {
    const EventLoop& loop = loops_->at(i);
    if (loop.in_script()) continue;
    const bool first = count(i) < clients_per_loop && loop.load() < kSaturatedLoad;
    if (first || !best.has_value() || count(i) < count(*best)) best = i;
    if (first) break;
  }
  Count(best.value_or(0), 1);
  return best.value_or(0);
}

std::optional<uint32_t> ClientPlacement::LeastLoaded(uint32_t from) const {
  std::optional<uint32_t> best;
  for (uint32_t i = 0; i < loops_->count(); ++i) {
    if (i == from || loops_->at(i).in_script()) continue;
    if (!best.has_value() || loops_->at(i).load() < loops_->at(*best).load()) best = i;
  }
  return best;
}

std::optional<uint32_t> ClientPlacement::RebalanceTarget(uint32_t from) const {
  if (loops_->at(from).load() < kSaturatedLoad) return std::nullopt;
  const std::optional<uint32_t> other = LeastLoaded(from);
  if (!other.has_value()) return std::nullopt;
  // A loop that has only a few busy clients idles while they read their replies or wait for the log.
  const uint32_t most = count(from) >= 2 * count(*other) + 2 ? kSaturatedLoad : kLightLoad;
  return loops_->at(*other).load() <= most ? other : std::nullopt;
}

std::shared_ptr<void> ClientPlacement::BeginSurvey() {
  const storage::MutexLock lock(&mutex_);
  return Counted(&surveys_);
}

bool ClientPlacement::Move(absl::FunctionRef<void(std::shared_ptr<void>)> post) {
  const storage::MutexLock lock(&mutex_);
  if (surveys_.load() != 0) return false;
  post(Counted(&moves_));
  return true;
}

}  // namespace skein::node
