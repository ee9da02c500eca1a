#include "node/catalog/catalog_service.h"

#include <chrono>

#include "node/catalog/member_login.h"
#include "node/catalog/runner.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {
// Beyond this, messages are dropped, and their senders repeat them.
constexpr size_t kMaxInboxBytes = size_t{64} << 20;
}  // namespace

CatalogService::CatalogService(CatalogParts parts) : parts_(std::move(parts)) {}

CatalogService::~CatalogService() { Stop(); }

absl::Status CatalogService::Open(uint64_t noted_round) {
  if (!parts_.node->config()->cluster_enabled) return absl::OkStatus();
  runner_ = std::make_unique<CatalogRunner>(&parts_, &applier_, &baseline_,
                                            [this](const CatalogReport& report) { Publish(report); });
  return runner_->Open(noted_round);
}

void CatalogService::Publish(const CatalogReport& report) {
  const storage::MutexLock lock(&mutex_);
  report_ = report;
  const bool forgotten = report.active && report.joining;
  const bool settled = (report.active && report.vouches) || report.blocked || forgotten;
  if (settled || report.state == "off") settling_.End();
  may_forward_.store(report.vouches, std::memory_order_release);
  // The runner reports at every tick, so a waiting command also learns that the settling period has ended.
  const bool was_settled = settled_.exchange(settled, std::memory_order_acq_rel);
  const auto renews = [](std::atomic<int64_t>& permission, int64_t until_ms) {
    return permission.exchange(until_ms, std::memory_order_acq_rel) <= ReadMonoMs() && until_ms != 0;
  };
  const bool may_write_again = renews(current_until_ms_, report.current_until_ms);
  const bool may_publish_again = renews(awake_until_ms_, report.awake_until_ms);
  if ((!was_settled || may_write_again || may_publish_again) && running_) parts_.wake_commands();
}

bool CatalogService::IsSettling() {
  if (settled_.load(std::memory_order_acquire)) [[likely]]
    return false;
  const ConfigPtr config = parts_.node->config();
  const bus::TopologyPtr topology = parts_.node->topology();
  if (!config->cluster_shared_state || topology == nullptr) return false;
  const storage::MutexLock lock(&mutex_);
  return running_ && !settled_.load(std::memory_order_relaxed) && settling_.Lasts(*config, *topology, ReadMonoMs());
}

void CatalogService::RestoreSettings() {
  if (runner_ != nullptr) runner_->RestoreSettings();
}

absl::Status CatalogService::Start() {
  if (absl::Status status = thread_.Reserve("catalog"); !status.ok()) return status;
  const storage::MutexLock lock(&mutex_);
  running_ = true;
  thread_.Run([this] { Run(); });
  return absl::OkStatus();
}

void CatalogService::Stop() {
  {
    const storage::MutexLock lock(&mutex_);
    running_ = false;
    inbox_.stop = true;
  }
  Wake();
  thread_.Join();
}

void CatalogService::Run() {
  for (int64_t wait_ms = 0;; wait_ms = runner_->Tick()) {
    Inbox inbox = Wait(wait_ms);
    runner_->Follow();
    IsSettling();  // The period passes even if no command is waiting.
    for (const auto& [from, message] : inbox.messages) runner_->Receive(from, message);
    for (CatalogRequest& request : inbox.requests) runner_->Submit(std::move(request));
    if (inbox.stop) return runner_->Stop("this node is shutting down");
  }
}

CatalogService::Inbox CatalogService::Wait(int64_t ms) {
  const storage::MutexLock lock(&mutex_);
  if (!woken_) wake_.WaitUntil(&mutex_, std::chrono::steady_clock::now() + std::chrono::milliseconds(ms));
  woken_ = false;
  return std::exchange(inbox_, {});
}

void CatalogService::Wake() {
  const storage::MutexLock lock(&mutex_);
  woken_ = true;
  wake_.Signal();
}

void CatalogService::Receive(std::string from, std::string message) {
  {
    const storage::MutexLock lock(&mutex_);
    const size_t bytes = sizeof(inbox_.messages[0]) + from.size() + message.size();
    if (inbox_.message_bytes + bytes > kMaxInboxBytes) return;
    inbox_.message_bytes += bytes;
    inbox_.messages.emplace_back(std::move(from), std::move(message));
  }
  Wake();
}

void CatalogService::Submit(CatalogRequest request) {
  const char* refusal = nullptr;
  {
    const storage::MutexLock lock(&mutex_);
    if (running_ && inbox_.requests.size() < bus::catalog::kMaxRequests) {
      inbox_.requests.push_back(std::move(request));
      woken_ = true;
      wake_.Signal();
      return;
    }
    refusal = running_ ? "too many changes are waiting" : "this node is starting or shutting down";
  }
  request.done(absl::UnavailableError(refusal));
}

bool CatalogService::shares() const {
  if (!parts_.node->config()->cluster_shared_state) return false;
  const bus::TopologyPtr topology = parts_.node->topology();
  const bool formed = topology != nullptr && MayBeInFormedCluster(*topology);
  const storage::MutexLock lock(&mutex_);
  return report_.active || (formed && !report_.blocked);
}

bool CatalogService::SharesUser(std::string_view name) const {
  return shares() && !IsLocalEntry(*parts_.node->config(), kUserPrefix, name);
}

bool CatalogService::AcceptsMember(const bus::Topology* topology, std::string_view password) const {
  return IsMemberPassword(*parts_.node->config(), parts_.secrets(topology, MemberIdIn(password)).get(), password);
}

std::string CatalogService::error() const {
  std::string error = applier_.error();
  return error.empty() ? baseline_.conflict() : error;
}

CatalogReport CatalogService::report() const {
  const storage::MutexLock lock(&mutex_);
  return report_;
}

}  // namespace skein::node
