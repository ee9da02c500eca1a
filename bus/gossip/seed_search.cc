#include "bus/gossip/seed_search.h"

#include <arpa/inet.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bus/state/announced.h"
#include "storage/base/backoff.h"

namespace skein::bus {
namespace {
constexpr int64_t kFirstWaitMs = 500;
constexpr int64_t kLongestWaitMs = 10000;  // between two rounds while nobody is in reach
constexpr int64_t kSeldomMs = 30000;       // while only some are out of reach
constexpr int64_t kLookMs = 1000;          // how often to look whether they are needed
constexpr int64_t kLookupMs = 30000;       // after which an answer is not awaited any more
constexpr int64_t kOwnAddressMs = 60000;   // for so long this node does not call itself there again
constexpr uint32_t kRoundsToFail = 4;      // about three seconds
}  // namespace

bool SeedSearch::IsNumeric(const std::string& host) {
  unsigned char address[sizeof(in6_addr)];
  return inet_pton(AF_INET, host.c_str(), address) == 1 || inet_pton(AF_INET6, host.c_str(), address) == 1;
}

void SeedSearch::Restart() {
  left_.clear();
  addresses_.clear();
  rounds_ = 0;
  next_ms_ = clock_.now();
}

void SeedSearch::Continue(Greet greet) {
  std::erase_if(lookups_, [&](const auto& l) { return clock_.now() >= l.second.until_ms; });
  for (; !left_.empty() && lookups_.size() < kMaxLookups; left_.pop_front()) {
    Seed& seed = left_.front();
    if (IsNumeric(seed.host)) {
      if (Unknown(seed.host, seed.bus_port)) greet(seed.host, seed.bus_port);
    } else {
      lookups_[next_lookup_] = {seed, clock_.now() + kLookupMs};
      out_->Add(ResolveEffect{next_lookup_++, std::move(seed.host)});
    }
  }
}

size_t SeedSearch::CountLinked() const {
  size_t linked = 0;
  for (const auto& node : table_->all()) {
    linked += node->link() != 0 && clock_.now() - node->direct_ms <= clock_.timeout();
  }
  return linked;
}

void SeedSearch::Look(bool no_slots) {
  own_addresses_.Purge(clock_.now());
  if (const std::string failing = Failing(no_slots); std::exchange(logged_, failing) != failing && !failing.empty()) {
    out_->Note(EventKind::kAddress, "some of cluster-seeds lead to no member of this cluster: " + failing);
  }
  const size_t linked = CountLinked();
  // New nodes that have found each other may not have found the cluster yet.
  const bool alone = linked == 0 || no_slots;
  if (linked + 1 >= table_->size() && !alone) {
    rounds_ = 0;
    next_ms_ = clock_.now() + kLookMs;
    return;
  }
  // What is known is tried first; and many nodes that start together do not ask at once.
  int64_t wait = alone ? storage::Backoff<int64_t>{kFirstWaitMs, kLongestWaitMs}.Delay(rounds_) : kSeldomMs;
  if (++rounds_ == 1) wait = table_->size() == 1 ? kFirstWaitMs / 4 : std::min<int64_t>(clock_.timeout(), 1000);
  next_ms_ = clock_.now() + wait / 2 + static_cast<int64_t>(random_->Below(static_cast<uint64_t>(wait) + 1));
  if (rounds_ > 1) left_.assign(options_->seeds.begin(), options_->seeds.end());
}

bool SeedSearch::Resolved(uint64_t id, const std::vector<std::string>& ips, Greet greet) {
  const auto it = lookups_.find(id);
  if (it == lookups_.end()) return false;
  const Seed seed = std::move(it->second.seed);
  lookups_.erase(it);
  // Of more than can be greeted at once, others each time.
  const size_t count = std::min(ips.size(), kMaxSeedAddresses);
  const size_t start = ips.size() > count ? random_->Below(ips.size()) : 0;
  for (size_t i = 0; i < count; ++i) {
    const std::string& ip = ips[(start + i) % ips.size()];
    if (Unknown(ip, seed.bus_port)) greet(ip, seed.bus_port);
  }
  addresses_[seed.host].assign(ips.begin(), ips.begin() + static_cast<ptrdiff_t>(count));
  return true;
}

std::string SeedSearch::Failing(bool no_slots) const {
  constexpr size_t kNamed = 4;
  if (rounds_ < kRoundsToFail || (!no_slots && CountLinked() != 0)) return "";
  std::vector<std::string> faults;
  for (const Seed& seed : options_->seeds) {
    if (faults.size() == kNamed) return absl::StrJoin(faults, ", ") + ", and perhaps more";
    const std::string name = absl::StrCat(seed.host, ":", seed.bus_port);
    const auto unknown = [&](const std::string& ip) { return Unknown(ip, seed.bus_port); };
    const auto resolved = addresses_.find(seed.host);
    if (IsNumeric(seed.host)) {
      if (unknown(seed.host)) faults.push_back(name);
    } else if (resolved == addresses_.end() || resolved->second.empty()) {
      faults.push_back(name + " (the name does not resolve)");
    } else if (std::ranges::all_of(resolved->second, unknown)) {
      faults.push_back(absl::StrCat(name, " (at ", std::ranges::min(resolved->second), ")"));
    }
  }
  return absl::StrJoin(faults, ", ");
}

void SeedSearch::ReachedSelf(const std::string& ip, uint16_t bus_port) {
  own_addresses_.Add(absl::StrCat(ip, ":", bus_port), clock_.now() + kOwnAddressMs);
}

bool SeedSearch::Unknown(const std::string& ip, uint16_t bus_port) const {
  if (!PlausibleIp(ip, false) || bus_port == 0) return false;
  const Record& own = table_->self()->record();
  if (ip == own.ip && bus_port == own.bus_port) return false;
  if (own_addresses_.Has(absl::StrCat(ip, ":", bus_port), clock_.now())) return false;
  return std::none_of(table_->all().begin(), table_->all().end(), [&](const auto& node) {
    return node->out.state == OutLink::kBound && node->out.ip.str() == ip && node->record().bus_port == bus_port;
  });
}

}  // namespace skein::bus
