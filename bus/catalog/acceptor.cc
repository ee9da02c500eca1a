#include "bus/catalog/acceptor.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace skein::bus::catalog {
namespace {
constexpr size_t kMaxHistory = 32;
// A single stall of the disk must not lengthen the waits without a limit.
constexpr int64_t kLongestSaveMs = 2000;
}  // namespace

Acceptor::Acceptor(Saved saved, Host* host)
    : saved_(std::move(saved)), host_(host), durable_(host->Save(saved_, nullptr)) {}

void Acceptor::Promise(Ballot ballot) {
  if (ballot <= saved_.promised) return;
  saved_.promised = ballot;
  proto::CatalogRecord record;
  ballot.Write(record.mutable_promised());
  Save(record);
}

absl::Status Acceptor::Accept(const proto::CatalogUpdate& update, bool fetched) {
  if (absl::Status status = state().Check(update); !status.ok()) return status;
  const bool first = state().empty();
  const Changes changes = saved_.state.Apply(update);
  saved_.promised = std::max(saved_.promised, state().version);
  if (update.has_base() && update.ByteSizeLong() <= kMaxPartBytes) {
    if (history_.size() == kMaxHistory) history_.pop_front();
    history_.push_back(update);
    proto::CatalogRecord record;
    *record.mutable_update() = update;
    Save(record);
  } else {
    history_.clear();
    durable_ = host_->Save(saved_, nullptr);
  }
  host_->Apply(state(), changes, first);
  if (fetched) {
    std::vector<std::string> keys;
    for (const auto& [key, value] : changes) keys.push_back(key);
    host_->OnLate(keys);
  }
  return absl::OkStatus();
}

void Acceptor::OnMissed(Ballot version) {
  if (std::exchange(reviewed_, version) == version) return;
  std::vector<std::string> keys;
  if (history_.empty() || version <= Ballot::Of(history_.front().base())) {
    // It is no longer known which entries have changed since that version.
    for (const auto& [key, value] : state().entries) keys.push_back(key);
    return host_->OnLate(keys);
  }
  for (const proto::CatalogUpdate& update : history_) {
    if (Ballot::Of(update.version()) < version) continue;
    for (const auto& entry : update.entries()) keys.push_back(entry.key());
  }
  host_->OnLate(keys);
}

void Acceptor::Save(const proto::CatalogRecord& record) {
  const int64_t began_ms = host_->NowMs();
  durable_ = host_->Save(saved_, durable_.ok() ? &record : nullptr);
  save_ms_ = std::min(host_->NowMs() - began_ms, kLongestSaveMs);
}

void Acceptor::RetrySave() {
  if (!durable_.ok()) durable_ = host_->Save(saved_, nullptr);
}

const proto::CatalogUpdate* Acceptor::UpdateAfter(Ballot version) const {
  const auto found = std::ranges::find(history_, version, [](const auto& update) { return Ballot::Of(update.base()); });
  return found == history_.end() ? nullptr : &*found;
}

}  // namespace skein::bus::catalog
