#include "ops/admin/data/replay_queue.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "ops/admin/base/status_macros.h"

namespace skein::admin {

void ReplayQueue::Add(const Key& key, const Words& words, bool needs_result) {
  steps_.push_back({key, Request(key, words), needs_result, {}});
}

void ReplayQueue::AddPushOfPopped(const Key& key, std::string_view push) {
  steps_.push_back({key, Request(key, {}), false, push});
}

void ReplayQueue::AddTakers(KeySet* keys) const {
  for (size_t i = 1; i < steps_.size(); ++i) {
    if (!steps_[i].push.empty() && keys->contains(steps_[i - 1].key)) keys->insert(steps_[i].key);
  }
}

absl::Status ReplayQueue::Send(Primaries& target, KeySet* failed) {
  // Each round is one pipeline. A push comes a round after its pop, and holds up only the commands of its own key.
  std::vector<std::vector<size_t>> rounds;
  std::unordered_map<Key, size_t, KeyHash> round_of;
  for (size_t i = 0, previous = 0; i < steps_.size(); ++i) {
    size_t& round = round_of[steps_[i].key];
    if (!steps_[i].push.empty()) round = std::max(round, previous + 1);
    if (round == rounds.size()) rounds.emplace_back();
    rounds[round].push_back(i);
    previous = round;
  }
  for (const std::vector<size_t>& round : rounds) {
    std::vector<Request> requests;
    requests.reserve(round.size());
    for (const size_t i : round) {
      Step& step = steps_[i];
      if (!step.push.empty()) {
        step.request = Request(step.key, {step.push, step.key.name, steps_[i - 1].request.reply.text});
      }
      requests.push_back(std::move(step.request));
    }
    RETURN_IF_ERROR(target.Execute(requests));
    for (size_t i = 0; i < round.size(); ++i) {
      Step& step = steps_[round[i]];
      step.request = std::move(requests[i]);
      const Reply& reply = step.request.reply;
      const bool empty = reply.type != Reply::Type::kString && reply.elements.empty();
      if (step.request.redirected || reply.is_error() || (step.needs_result && empty)) failed->insert(step.key);
    }
  }
  return absl::OkStatus();
}

}  // namespace skein::admin
