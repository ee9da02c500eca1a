#include "node/pubsub/trackers.h"

#include <iterator>
#include <utility>

namespace skein::node {
namespace {

// For the prefixes of one client, including an estimate of each one's overhead.
constexpr size_t kMaxPrefixBytes = size_t{16} << 20, kPrefixOverhead = 128;

// A member of `prefixes` that begins with `prefix`, or with which `prefix` begins; else null.
const std::string* FindOverlap(const std::set<std::string, std::less<>>& prefixes, const std::string& prefix) {
  if (prefixes.empty()) return nullptr;
  if (prefixes.begin()->empty()) return &*prefixes.begin();
  const auto next = prefixes.lower_bound(prefix);
  if (next != prefixes.end() && next->starts_with(prefix)) return &*next;
  return next != prefixes.begin() && prefix.starts_with(*std::prev(next)) ? &*std::prev(next) : nullptr;
}

absl::Status Overlaps(const std::string& prefix, const char* which, const std::string& other) {
  return absl::InvalidArgumentError("ERR Prefix '" + prefix + "' overlaps with " + which + " prefix '" + other +
                                    "'. Prefixes for a single client must not overlap.");
}

}  // namespace

using storage::MutexLock;

void Trackers::AddReceiver(uint64_t client, uint32_t loop) {
  const MutexLock lock(&mutex_);
  receivers_[client] = loop;
}

bool Trackers::IsReceiver(uint64_t client) const {
  const MutexLock lock(&mutex_);
  return receivers_.contains(client);
}

absl::Status Trackers::CheckPrefixes(const Tracker& tracker, const std::vector<std::string>& added) {
  if (tracker.role == Role::kChannel) return absl::OkStatus();
  std::set<std::string, std::less<>> earlier;
  size_t bytes = tracker.prefix_bytes;
  for (const std::string& prefix : added) {
    bytes += prefix.size() + kPrefixOverhead;
    if (tracker.role == Role::kProxied && bytes > kMaxProxiedPrefixBytes)
      return absl::InvalidArgumentError("ERR The prefixes of a proxy-port client may take at most 256 KiB: use fewer");
    if (bytes > kMaxPrefixBytes)
      return absl::InvalidArgumentError("ERR The prefixes of a client may take at most 16 MiB: use fewer");
    if (const std::string* const other = FindOverlap(tracker.prefixes, prefix))
      return Overlaps(prefix, "an existing", *other);
    if (const std::string* const other = FindOverlap(earlier, prefix))
      return Overlaps(*other, "another provided", prefix);
    earlier.insert(prefix);
  }
  return absl::OkStatus();
}

absl::Status Trackers::Enable(uint64_t client, uint32_t loop, std::shared_ptr<const User> user,
                              const Options& options) {
  const MutexLock lock(&mutex_);
  const auto [entry, added] = trackers_.try_emplace(client);
  Tracker& tracker = entry->second;
  tracker.role = options.role;
  if (absl::Status status = CheckPrefixes(tracker, options.prefixes); !status.ok()) {
    if (added) trackers_.erase(entry);
    return status;
  }
  tracker.loop = loop;
  tracker.user = std::move(user);
  tracker.redirect = options.redirect;
  tracker.noloop = options.noloop;
  tracker.broadcast = options.broadcast;
  for (const std::string& prefix : options.prefixes) AddPrefix(client, prefix, &tracker);
  if (options.broadcast && options.prefixes.empty()) AddPrefix(client, "", &tracker);
  DropGroups(tracker);
  count_ = trackers_.size();
  ++version_;
  return absl::OkStatus();
}

void Trackers::SetUser(uint64_t client, std::shared_ptr<const User> user) {
  const MutexLock lock(&mutex_);
  const auto tracker = trackers_.find(client);
  if (tracker == trackers_.end()) return;
  tracker->second.user = std::move(user);
  DropGroups(tracker->second);
}

void Trackers::ReplaceUser(const User* outdated, const std::shared_ptr<const User>& user) {
  const MutexLock lock(&mutex_);
  for (auto& [client, tracker] : trackers_) {
    if (tracker.user.get() != outdated) continue;
    tracker.user = user;
    DropGroups(tracker);
  }
}

void Trackers::DropGroups(const Tracker& tracker) {
  for (const std::string& prefix : tracker.prefixes) by_prefix_.at(prefix).groups.clear();
}

void Trackers::MakeGroups(Prefix* prefix) const {
  std::unordered_map<const User*, std::shared_ptr<Group>> by_user;
  for (const uint64_t client : prefix->clients) {
    const Tracker& tracker = trackers_.at(client);
    if (tracker.role == Role::kProxied) continue;
    std::shared_ptr<Group>& group = by_user[tracker.user.get()];
    if (group == nullptr) {
      group = std::make_shared<Group>();
      group->user = tracker.user;
      prefix->groups.push_back(group);
    }
    Address(client, tracker, /*author=*/0, &group->recipients);
    group->ignored_authors.push_back(tracker.noloop ? client : 0);
  }
}

void Trackers::AddPrefix(uint64_t client, const std::string& prefix, Tracker* tracker) {
  if (!tracker->prefixes.insert(prefix).second) return;
  tracker->prefix_bytes += prefix.size() + kPrefixOverhead;
  std::set<uint64_t>& clients = by_prefix_[prefix].clients;
  if (clients.empty()) ++prefix_lengths_[prefix.size()];
  clients.insert(client);
  prefix_count_ = by_prefix_.size();
}

void Trackers::Disable(uint64_t client) {
  const MutexLock lock(&mutex_);
  const auto tracker = trackers_.find(client);
  if (tracker == trackers_.end()) return;
  DropGroups(tracker->second);
  for (const std::string& prefix : tracker->second.prefixes) {
    const auto clients = by_prefix_.find(prefix);
    clients->second.clients.erase(client);
    if (!clients->second.clients.empty()) continue;
    by_prefix_.erase(clients);
    if (--prefix_lengths_[prefix.size()] == 0) prefix_lengths_.erase(prefix.size());
  }
  trackers_.erase(tracker);
  count_ = trackers_.size();
  prefix_count_ = by_prefix_.size();
}

void Trackers::Remove(uint64_t client) {
  Disable(client);
  const MutexLock lock(&mutex_);
  if (receivers_.erase(client) == 0) return;
  for (const auto& [id, tracker] : trackers_) {
    if (tracker.redirect == client) DropGroups(tracker);
  }
}

std::vector<std::string> Trackers::PrefixesOf(uint64_t client) const {
  const MutexLock lock(&mutex_);
  const auto tracker = trackers_.find(client);
  if (tracker == trackers_.end()) return {};
  return {tracker->second.prefixes.begin(), tracker->second.prefixes.end()};
}

void Trackers::Address(uint64_t client, const Tracker& tracker, uint64_t author, Recipients* out) const {
  if (tracker.noloop && client == author) return;
  const auto receiver = receivers_.find(tracker.redirect);
  const bool redirected = receiver != receivers_.end();
  out->list.push_back({redirected ? tracker.redirect : client, redirected ? 0 : tracker.redirect, redirected});
  out->loops |= LoopBit(redirected ? receiver->second : tracker.loop);
}

void Trackers::FindReaders(std::span<const uint64_t> readers, uint64_t author, Recipients* out) const {
  out->list.clear();
  out->loops = 0;
  const MutexLock lock(&mutex_);
  for (const uint64_t client : readers) {
    const auto tracker = trackers_.find(client);
    if (tracker != trackers_.end() && !tracker->second.broadcast) Address(client, tracker->second, author, out);
  }
}

void Trackers::FindByPrefix(std::string_view key, Groups* out) {
  out->clear();
  const MutexLock lock(&mutex_);
  for (const auto& [length, count] : prefix_lengths_) {
    if (length > key.size()) break;
    const auto found = by_prefix_.find(key.substr(0, length));
    if (found == by_prefix_.end()) continue;
    Prefix& prefix = found->second;
    if (prefix.groups.empty()) MakeGroups(&prefix);
    out->insert(out->end(), prefix.groups.begin(), prefix.groups.end());
  }
}

void Trackers::FindReceiver(uint64_t client, Recipients* out) const {
  out->list.clear();
  out->loops = 0;
  const MutexLock lock(&mutex_);
  const auto tracker = trackers_.find(client);
  if (tracker != trackers_.end()) Address(client, tracker->second, /*author=*/0, out);
}

void Trackers::FindAll(Recipients* out) const {
  out->list.clear();
  out->loops = 0;
  const MutexLock lock(&mutex_);
  for (const auto& [client, tracker] : trackers_) Address(client, tracker, /*author=*/0, out);
}

}  // namespace skein::node
