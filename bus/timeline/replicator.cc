#include "bus/timeline/replicator.h"

#include <algorithm>
#include <cstddef>

namespace skein::bus::timeline {
namespace {

constexpr int64_t kIdleProbeMs = 5000, kEagerProbeMs = 100;
// During a burst of events, every probe finds a difference, although the entries are already on their way.
constexpr int64_t kEagerProbeMsPerPeer = 20;
constexpr size_t kMaxEagerProbes = 8;
constexpr int kRepairFanout = 3;
// Heartbeats share the link, so messages are small.
constexpr int kBatchEntries = 32;

}  // namespace

void Replicator::OnTopology(const Topology& topology) {
  size_t same = 0;
  const auto unchanged = [&](const TopologyNode& node) {
    return !IsPeer(node) || (same < peers_.size() && peers_[same++] == node.id());
  };
  if (std::ranges::all_of(topology.nodes, unchanged) && same == peers_.size()) return;
  std::vector<std::string> peers;
  for (const TopologyNode& node : topology.nodes) {
    if (!IsPeer(node)) continue;
    peers.push_back(node.id());
    if (to_probe_.size() < kMaxEagerProbes && !std::ranges::binary_search(peers_, node.id())) ProbeSoon(node.id());
  }
  if (!std::ranges::is_sorted(peers)) std::ranges::sort(peers);
  peers_ = std::move(peers);
}

void Replicator::ProbeSoon(const std::string& peer) {
  if (to_probe_.size() < kMaxEagerProbes && std::ranges::count(to_probe_, peer) == 0) to_probe_.push_back(peer);
}

void Replicator::ProbeSome(int count) {
  for (int i = 0; i < count && !peers_.empty(); ++i) ProbeSoon(peers_[random_.Below(peers_.size())]);
}

void Replicator::Publish(const Entry& entry) {
  if (!entries_->Add(entry)) return;
  if (std::ssize(unsent_) < kBatchEntries) {
    unsent_[entry.id()] = entry;
  } else {
    ProbeSome(1);  // peers fetch the rest of a burst at their own pace
  }
}

int64_t Replicator::Tick(int64_t now_ms) {
  proto::TimelineMessage message;
  for (auto& [id, entry] : std::exchange(unsent_, {})) *message.mutable_entries()->add_entries() = std::move(entry);
  if (peers_.empty()) return INT64_MAX;
  if (message.has_entries()) send_(peers_, message.SerializeAsString());
  if (now_ms >= probed_ms_ + kIdleProbeMs) ProbeSome(1);
  const int64_t eager_ms =
      std::clamp<int64_t>(kEagerProbeMsPerPeer * std::ssize(peers_), kEagerProbeMs, kIdleProbeMs / 2);
  if (!to_probe_.empty() && now_ms >= probed_ms_ + eager_ms) {
    probed_ms_ = now_ms;
    message.mutable_probe()->set_sent_ms(now_ms);
    if (std::ranges::binary_search(peers_, to_probe_.front())) send_({to_probe_.front()}, message.SerializeAsString());
    to_probe_.pop_front();
  }
  return probed_ms_ + (to_probe_.empty() ? kIdleProbeMs : eager_ms);
}

void Replicator::OnMessage(const std::string& from, const std::string& bytes, Now now) {
  proto::TimelineMessage message;
  if (!message.ParseFromString(bytes)) return;
  if (message.has_probe()) {
    proto::TimelineMessage answer;
    answer.mutable_status()->set_probe_sent_ms(message.probe().sent_ms());
    answer.mutable_status()->set_unix_ms(now.unix_ms);
    answer.mutable_status()->set_digest(entries_->digest());
    send_({from}, answer.SerializeAsString());
  } else if (message.has_status()) {
    clock_->AddSample(from, message.status().unix_ms(), message.status().probe_sent_ms(), now.mono_ms);
    if (message.status().digest() != entries_->digest()) Fetch(from, /*mutual=*/true);
  } else if (message.has_fetch()) {
    OnFetch(from, message.fetch());
  } else if (message.has_entries()) {
    OnEntries(from, message.entries());
  }
}

void Replicator::Fetch(const std::string& from, bool mutual) {
  proto::TimelineMessage message;
  message.mutable_fetch()->set_mutual(mutual);
  for (const uint64_t fingerprint : entries_->Fingerprints()) message.mutable_fetch()->add_fingerprints(fingerprint);
  send_({from}, message.SerializeAsString());
}

void Replicator::OnFetch(const std::string& from, const proto::TimelineMessage::Fetch& fetch) {
  absl::flat_hash_set<uint64_t> theirs(fetch.fingerprints().begin(), fetch.fingerprints().end());
  proto::TimelineMessage message;
  message.mutable_entries()->set_fetched(true);
  for (const EntryPtr& entry : entries_->List(theirs)) {
    *message.mutable_entries()->add_entries() = *entry;
    if (message.entries().entries_size() == kBatchEntries) break;
  }
  if (!message.entries().entries().empty()) send_({from}, message.SerializeAsString());
  if (!fetch.mutual()) return;
  for (const uint64_t fingerprint : entries_->Fingerprints()) theirs.erase(fingerprint);
  if (!theirs.empty()) Fetch(from, /*mutual=*/false);
}

void Replicator::OnEntries(const std::string& from, const proto::TimelineMessage::Entries& batch) {
  if (batch.entries_size() > kBatchEntries) return;
  bool learned = false;
  for (const Entry& entry : batch.entries()) learned |= entries_->Add(entry);
  // Of several peers that offer the same entries, only the fastest is asked for more.
  if (!learned || !batch.fetched()) return;
  if (batch.entries_size() == kBatchEntries) return Fetch(from, /*mutual=*/false);
  ProbeSome(kRepairFanout);  // others may have missed them too
}

}  // namespace skein::bus::timeline
