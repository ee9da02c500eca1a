#include "node/net/descriptor_budget.h"

#include <sys/eventfd.h>
#include <sys/resource.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "bus/util/file_reserve.h"
#include "glog/logging.h"
#include "node/config/check.h"
#include "node/util/clock.h"

namespace skein::node {
namespace {

constexpr uint64_t kFewestClients = 32;
// Further clients do not get the highest descriptors, so links can reconnect even if they have outgrown their share.
constexpr uint64_t kLinkHeadroom = 64;
constexpr size_t kSpareDescriptors = 8;
constexpr int64_t kExhaustionReportedMs = 60'000;
constexpr char kHowToRaiseLimit[] = "the limit on open files (ulimit -n, or LimitNOFILE in systemd)";

rlimit OpenFileLimit() {
  rlimit limit{};
  PCHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
  return limit;
}

// Raises the soft limit to the hard limit, and both to `wanted` if the process has the privilege. Returns the result.
uint64_t RaiseOpenFileLimit(uint64_t wanted) {
  const rlimit before = OpenFileLimit();
  for (const rlim_t value : {std::max<rlim_t>(wanted, before.rlim_max), before.rlim_max}) {
    const rlimit raised{value, value};
    if (setrlimit(RLIMIT_NOFILE, &raised) == 0) return value;
  }
  return before.rlim_cur;
}

}  // namespace

ClusterSize ClusterSize::Of(const bus::Topology* topology) {
  if (topology == nullptr) return {};
  const auto copies = std::ranges::count_if(topology->nodes, [&](const bus::TopologyNode& node) {
    return !node.myself && node.shard_id() == topology->me().shard_id();
  });
  return {.members = topology->nodes.size(), .primaries = topology->size, .replicas = static_cast<uint64_t>(copies)};
}

DescriptorNeeds DescriptorNeeds::Of(const Config& config, ClusterSize cluster) {
  const uint64_t loops = LoopCount(config), shards = ShardCount(config), peers = cluster.members - 1;
  // A standalone server does not know in advance how many replicas it will have.
  const uint64_t flows = shards * std::max<uint64_t>(cluster.replicas, 2);
  DescriptorNeeds needs;
  needs.files = 64;                       // logs, locks, nodes.conf, shared state, the timeline, RDB files
  needs.files += 7 * config.bind.size();  // a listener for each port
  needs.files += 6 * loops;               // epoll, io_uring and wake-ups
  needs.files += 4 * shards;              // the AOF, and its successors during a rewrite
  needs.files += 2 * flows;               // the files that are sent to a replica, and the records that wait for it

  needs.links = kLinkHeadroom;
  needs.links += 2 * flows;  // a full synchronization can take a second connection
  needs.links += 64 + 32;    // the cached connections of MIGRATE; SYNC and CHANGEFEED
  if (config.proxy_tunnels) needs.links += 256;
  // An HTTPS connection is relayed through a pair of sockets.
  needs.links += config.https_port != 0 ? 3 * 64 : config.http_port != 0 ? 64 : 0;
  if (config.tls_port != 0) needs.links += ClientLimiter::kRefusals;
  if (!config.cluster_enabled) return needs;
  needs.links += ClientLimiter::kReserve;
  needs.links += 5 * peers;  // the bus and Pub/Sub in both directions, and a slot migration
  // Each loop dials every primary. The other nodes are assumed to have as many loops, and to do the same.
  // Queries may go to replicas too, and share these links.
  const uint64_t dialled = cluster.searches ? cluster.members : cluster.primaries;
  if (config.proxy_port != 0 || cluster.searches) needs.links += loops * (dialled + peers);
  return needs;
}

uint64_t DescriptorNeeds::ClientsWithin(uint64_t limit) const {
  return std::max(limit - std::min(limit, files + links), kFewestClients);
}

absl::Status FitMaxClients(Config* config) {
  // The cluster is not known yet. A small one must be able to form without a shortage.
  const DescriptorNeeds needs = DescriptorNeeds::Of(*config, {.members = 16, .primaries = 8});
  const uint64_t wanted = needs.files + needs.links + config->maxclients, limit = RaiseOpenFileLimit(wanted);
  if (limit < needs.files + kLinkHeadroom + kFewestClients) {
    return absl::FailedPreconditionError(absl::StrCat("the system allows this process only ", limit,
                                                      " open files. Raise ", kHowToRaiseLimit, " to ", wanted));
  }
  if (const uint64_t room = needs.ClientsWithin(limit); room < config->maxclients) {
    LOG(WARNING) << "maxclients is lowered from " << config->maxclients << " to " << room
                 << ": the system allows this process " << limit << " open files. Raise " << kHowToRaiseLimit << " to "
                 << wanted;
    config->maxclients = static_cast<uint32_t>(room);
  }
  return absl::OkStatus();
}

absl::Status RaiseLimitForClients(const Config& config, ClusterSize cluster) {
  const DescriptorNeeds needs = DescriptorNeeds::Of(config, cluster);
  const uint64_t wanted = needs.files + needs.links + config.maxclients;
  const uint64_t room = needs.ClientsWithin(RaiseOpenFileLimit(wanted));
  if (config.maxclients <= room) return absl::OkStatus();
  // The first sentence is that of Redis.
  return absl::ResourceExhaustedError(
      absl::StrCat("The operating system is not able to handle the specified number of clients, try with ", room,
                   ", or raise ", kHowToRaiseLimit, " to ", wanted));
}

DescriptorBudget::DescriptorBudget(const ConfigPtr& config, ClientLimiter* clients) : clients_(clients) {
  Review([&] { return config; }, {});
}

void DescriptorBudget::Review(absl::FunctionRef<ConfigPtr()> newest_config, ClusterSize cluster) {
  const storage::MutexLock lock(&mutex_);
  const ConfigPtr config = newest_config();
  const DescriptorNeeds needs = DescriptorNeeds::Of(*config, cluster);
  const uint64_t limit = OpenFileLimit().rlim_cur;
  bus::SetFileReserve(static_cast<int>(needs.files));
  limit_.store(limit, std::memory_order_relaxed);
  clients_->set_limit(std::min<uint64_t>(config->maxclients, needs.ClientsWithin(limit)));
  if (limit <= needs.files) {
    spares_.clear();
  } else if (spares_.empty()) {
    for (size_t i = 0; i < kSpareDescriptors; ++i) spares_.emplace_back(eventfd(0, EFD_CLOEXEC));
  }

  if (ReadMonoMs() >= measured_until_ms_) measured_ = 0;
  const bool was_short = figures_.needed > figures_.limit;
  figures_ = {.limit = limit, .needed = std::max(needs.files + needs.links, measured_) + config->maxclients};
  const bool is_short = figures_.needed > limit;
  LOG_IF(WARNING, is_short && !was_short)
      << "this node needs " << figures_.needed << " file descriptors but may open only " << limit
      << ", so it refuses clients before maxclients is reached. Raise " << kHowToRaiseLimit << ", or lower maxclients";
  LOG_IF(INFO, was_short && !is_short) << "this node has enough file descriptors again";
}

Admission DescriptorBudget::Admit(int* fd, bool tls, absl::FunctionRef<bool()> is_member) {
  // Read first: a client that leaves in the meantime must not be mistaken for a link.
  const uint64_t clients = clients_->count();
  if (!bus::LeaveFileReserve(fd)) {
    NoteExhaustion(OpenFileLimit().rlim_cur, clients);
    return {};
  }
  // The connection has got the lowest free number, so all numbers between the file reserve and it are in use.
  const auto used = static_cast<uint64_t>(*fd);
  const bool in_headroom = used + kLinkHeadroom >= limit_.load(std::memory_order_relaxed);
  if (clients >= kFewestClients && in_headroom) {
    NoteExhaustion(used, clients);
  } else if (Admission admission = clients_->Admit()) {
    return admission;
  }
  if (is_member()) return clients_->AdmitToReserve();
  return tls && !in_headroom ? clients_->AdmitToRefuse() : Admission();
}

void DescriptorBudget::NoteExhaustion(uint64_t used, uint64_t clients) {
  const storage::MutexLock lock(&mutex_);
  measured_ = used - std::min(used, clients) + kLinkHeadroom;
  measured_until_ms_ = ReadMonoMs() + kExhaustionReportedMs;
}

DescriptorFigures DescriptorBudget::figures() const {
  const storage::MutexLock lock(&mutex_);
  return figures_;
}

}  // namespace skein::node
