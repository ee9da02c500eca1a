#include "node/http/accounts.h"

#include <algorithm>

namespace skein::node {
namespace {

constexpr size_t kMostAsking = 64;
constexpr int64_t kFreshMs = 900;  // the page looks once a second
// Of large clusters at most so many are asked in a second, however often somebody looks.
constexpr int64_t kMostASecond = 500;
constexpr int64_t kSilentPauseMs = 5000;  // who has not answered is asked again after it
constexpr int64_t kForgetMs = 10'000;

double Rate(uint64_t now, uint64_t before, uint64_t ms) {
  // Counters begin again with CONFIG RESETSTAT.
  return now < before ? -1 : static_cast<double>(now - before) * 1000 / static_cast<double>(ms);
}

void Learn(proto::NodeStatus account, int64_t now_ms, Told* told) {
  const proto::NodeStatus& old = told->account;
  if (told->at_ms != 0 && account.uptime_ms() > old.uptime_ms()) {
    const uint64_t ms = account.uptime_ms() - old.uptime_ms();
    told->commands = Rate(account.commands(), old.commands(), ms);
    told->bytes_in = Rate(account.bytes_in(), old.bytes_in(), ms);
    told->bytes_out = Rate(account.bytes_out(), old.bytes_out(), ms);
    told->cpu = Rate(account.cpu_ms(), old.cpu_ms(), ms) / 1000;
  } else if (account.uptime_ms() < old.uptime_ms()) {
    *told = Told();
  }
  told->account = std::move(account);
  told->at_ms = now_ms;
}

}  // namespace

Accounts::Accounts(Inquire inquire, bool details, std::function<void()> wake)
    : inquire_(std::move(inquire)), details_(details) {
  const storage::MutexLock lock(&inbox_->mutex);
  inbox_->wake = std::move(wake);
}

Accounts::~Accounts() {
  const storage::MutexLock lock(&inbox_->mutex);
  inbox_->wake = nullptr;
}

void Accounts::Take(int64_t now_ms) {
  std::vector<std::pair<std::string, std::string>> answers;
  {
    const storage::MutexLock lock(&inbox_->mutex);
    answers.swap(inbox_->answers);
  }
  for (const auto& [id, bytes] : answers) {
    --asking_;
    Member& member = members_[id];
    member.asking = false;
    proto::NodeStatus account;
    if (bytes.empty() || !account.ParseFromString(bytes)) {
      member.again_ms = now_ms + kSilentPauseMs;
    } else {
      Learn(std::move(account), now_ms, &member.told);
      member.has_told = true;
    }
  }
  std::erase_if(members_, [now_ms](const auto& entry) {
    return !entry.second.asking && now_ms - entry.second.asked_ms > 2 * kForgetMs;
  });
}

bool Accounts::Refresh(const std::vector<std::string>& ids, int64_t now_ms) {
  Take(now_ms);
  const int64_t fresh = std::max(kFreshMs, static_cast<int64_t>(ids.size()) * 1000 / kMostASecond);
  bool settled = true;
  for (const std::string& id : ids) {
    Member& member = members_[id];
    if (member.asking) {
      settled = false;
      continue;
    }
    if (now_ms < member.again_ms) continue;
    settled = false;
    if (asking_ >= kMostAsking) break;
    ++asking_;
    member.asking = true;
    member.asked_ms = now_ms;
    member.again_ms = now_ms + fresh;
    inquire_(id, details_, [inbox = inbox_, id](std::string account) {
      const storage::MutexLock lock(&inbox->mutex);
      inbox->answers.emplace_back(id, std::move(account));
      if (inbox->wake) inbox->wake();
    });
  }
  return settled;
}

const Told* Accounts::Find(const std::string& id, int64_t now_ms) const {
  const auto member = members_.find(id);
  if (member == members_.end() || !member->second.has_told) return nullptr;
  const Told& told = member->second.told;
  return now_ms - told.at_ms < kForgetMs ? &told : nullptr;
}

}  // namespace skein::node
