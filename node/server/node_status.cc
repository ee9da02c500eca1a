// What this node says of itself to consoles, here and on other nodes: each loop adds its part on its own thread.
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "bus/diagnosis/diagnosis.h"
#include "bus/tls/validity.h"
#include "node/catalog/member_login.h"
#include "node/config/directives.h"
#include "node/replication/replication_service.h"
#include "node/server/compared_status.h"
#include "node/server/console_access.h"
#include "node/server/copy_status.h"
#include "node/server/node_impl.h"
#include "node/util/allocator.h"
#include "node/util/version.h"
#include "proto/bus.pb.h"
#include "storage/base/wall_clock.h"

namespace skein::node {
namespace {

struct SlowLimits {
  size_t entries, text_bytes;
};
constexpr SlowLimits kBrief{3, 160}, kInDetail{32, 1024};
constexpr size_t kClientBytes = 128;

struct Part {
  LoopStats stats;
  LogSummaries logs;
  uint64_t keys = 0, data = 0, expired = 0, evicted = 0;
};

Part PartOf(Loop& loop) {
  Part part;
  part.stats = loop.stats();
  for (const ShardFigures& shard : loop.shard_figures()) {
    part.data += shard.memory.data;
    part.expired += shard.expired_keys;
    part.evicted += shard.evicted_keys;
    part.keys += shard.keys;
  }
  return part;
}

// Ends with a whole character.
void Shorten(std::string* text, size_t bytes) {
  if (text->size() <= bytes) return;
  while (bytes > 0 && (static_cast<unsigned char>((*text)[bytes]) & 0xc0) == 0x80) --bytes;
  text->resize(bytes);
  text->append("…");
}

void Add(const Part& part, proto::NodeStatus* account) {
  account->set_keys(account->keys() + part.keys);
  account->set_data(account->data() + part.data);
  account->set_expired(account->expired() + part.expired);
  account->set_evicted(account->evicted() + part.evicted);
  account->set_commands(account->commands() + part.stats.commands);
  account->set_hits(account->hits() + part.stats.keyspace_hits);
  account->set_misses(account->misses() + part.stats.keyspace_misses);
  account->set_bytes_in(account->bytes_in() + part.stats.net_in);
  account->set_bytes_out(account->bytes_out() + part.stats.net_out);
}

// Only if every storage shard has been described.
void AddCopy(const std::vector<Part>& parts, proto::NodeStatus* account) {
  LogSummaries logs;
  for (const Part& part : parts) logs.insert(part.logs.begin(), part.logs.end());
  if (logs.size() != account->storage_shards()) return;
  for (auto& entry : logs) *account->mutable_copy()->add_log() = std::move(entry.second);
}

bool IsAuthRefusal(const ReplicationInfo::Flow& flow) {
  const auto mentions = [&](const char* word) { return absl::StrContains(flow.error, word); };
  return flow.state != FlowState::kConnected && (mentions("NOAUTH") || mentions("NOPERM") || mentions("masterauth"));
}

void AddSlow(const CommandLogs& logs, SlowLimits limits, proto::NodeStatus* account) {
  std::vector<CommandLogEntry> entries = logs.Newest(CommandLogType::kSlow, limits.entries);
  std::ranges::reverse(entries);
  for (const CommandLogEntry& entry : entries) {
    proto::SlowCommand* const slow = account->add_slow();
    slow->set_unix_seconds(entry.unix_seconds);
    slow->set_micros(entry.value);
    std::string text, client = entry.client_addr;
    for (const std::string& word : entry.argv) absl::StrAppend(&text, text.empty() ? "" : " ", word);
    Shorten(&text, limits.text_bytes);
    slow->set_text(std::move(text));
    if (!entry.client_name.empty()) absl::StrAppend(&client, " ", entry.client_name);
    Shorten(&client, kClientBytes);
    slow->set_client(std::move(client));
  }
}

void AddReplication(const ReplicationInfo& info, int64_t data_age_ms, proto::NodeStatus* account) {
  if (!info.upstream) return;
  account->set_follows(absl::StrCat(info.upstream->host, ":", info.upstream->port));
  account->set_data_age_ms(data_age_ms);
  account->set_holds_last_copy(!info.last_copy.empty());
  account->set_auth_refused(std::ranges::any_of(info.flows, IsAuthRefusal));
  uint64_t behind = 0;
  for (const ReplicationInfo::Flow& flow : info.flows)
    behind += flow.upstream_end - std::min(flow.upstream_end, flow.received);
  account->set_behind(behind);
}

uint64_t Millis(const timeval& t) {
  return static_cast<uint64_t>(t.tv_sec) * 1000 + static_cast<uint64_t>(t.tv_usec) / 1000;
}

}  // namespace

void NodeImpl::Describe(bool details, std::function<void(std::string)> done) {
  struct Gather {
    explicit Gather(NodeImpl* node)
        : survey(node->shared_.placement.BeginSurvey()), parts(node->loop_count()), left(node->loop_count()) {}
    std::shared_ptr<void> survey;
    std::vector<Part> parts;
    std::atomic<uint32_t> left;
    std::function<void(std::string)> done;
  };
  const SlowLimits limits = details ? kInDetail : kBrief;
  auto gather = std::make_shared<Gather>(this);
  gather->done = std::move(done);
  for (uint32_t i = 0; i < loop_count(); ++i) {
    loops().Post(
        i,
        [this, gather, limits, i] {
          gather->parts[i] = PartOf(loop(i));
          if (!starting()) gather->parts[i].logs = SummarizeLogs(loop(i).home(), shard_count());
          // The last one has seen what all have written.
          if (gather->left.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
          proto::NodeStatus account = OwnStatus();
          for (const Part& part : gather->parts) Add(part, &account);
          AddCopy(gather->parts, &account);
          AddSlow(shared_.command_logs, limits, &account);
          gather->done(account.SerializeAsString());
        },
        MessageKind::kImmediate);
  }
}

void NodeImpl::Inquire(const std::string& id, bool details, std::function<void(std::string)> done) {
  bus::Bus* const bus = this->bus();
  // Nobody else is there to be asked, or not yet.
  if (bus == nullptr) return id == ShownCluster()->me().id() ? Describe(details, std::move(done)) : done("");
  bus->Submit(bus::InquireCommand{id, details}, [done = std::move(done)](const bus::OperatorReply& reply) {
    done(reply.kind == bus::OperatorReply::Kind::kStatus ? reply.text : std::string());
  });
}

bus::TopologyPtr NodeImpl::ShownCluster() const {
  if (bus::TopologyPtr cluster = topology(); cluster != nullptr) return cluster;
  auto alone = std::make_shared<bus::Topology>();
  bus::TopologyNode& me = alone->nodes.emplace_back();
  me.SetIdentity({run_id_, run_id_, "", ""});
  me.port = port();
  me.tls_port = tls_port();
  me.myself = true;
  alone->ok = !config()->cluster_enabled;
  if (alone->ok) {
    me.slots = {{0, bus::kSlots - 1}};
    me.slot_count = alone->slots_assigned = alone->slots_ok = bus::kSlots;
  } else {
    alone->why_not_ok = "this node has not joined its cluster yet";
  }
  return alone;
}

// What no loop has to be asked for.
proto::NodeStatus NodeImpl::OwnStatus() const {
  proto::NodeStatus account;
  const ConfigPtr now = config();
  account.set_name(now->cluster_announce_human_nodename);
  account.set_version(kSkeinVersion);
  account.set_availability_zone(now->availability_zone);
  account.set_uptime_ms(static_cast<uint64_t>(std::max<int64_t>(0, storage::WallClock() - start_time_ms_)));
  const std::optional<AllocatorFigures> allocator = ReadAllocator();
  account.set_memory(allocator ? allocator->allocated : ResidentBytes());
  account.set_max_memory(now->maxmemory);
  account.set_clients(connected_clients());
  account.set_max_clients(now->maxclients);
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  account.set_cpu_ms(Millis(usage.ru_utime) + Millis(usage.ru_stime));
  account.set_loops(loop_count());
  account.set_storage_shards(shard_count());
  if (const absl::Status ready = Ready(); !ready.ok()) account.set_not_ready(std::string(ready.message()));
  AddReplication(replication_->Info(), replication_->data_age_ms(), &account);
  if (!starting()) AddDiskErrors(data(), disk_status(), &account);
  AddMigrationStatus(&account);
  account.set_requires_password(!shared_.acl.open() && !(now->tls_replication && now->tls_auth_clients_user != "off"));
  account.set_lacks_masterauth(now->masterauth.empty() && !UsesMemberLogin(*now));
  AddComparedStatus(shared_.acl, shared_.libraries, *now, &account);
  if (now->cluster_shared_state) AddSharedStateStatus(*catalog_, &account);
  for (const bus::SharedSetting& shared : bus::kSharedSettings) {
    proto::NodeStatus::Setting* const setting = account.add_setting();
    setting->set_name(shared.name);
    setting->set_value(DirectiveValue(*FindDirective(shared.name), *now));
  }
  if (Unsharded(*now)) {
    proto::NodeStatus::Setting* const setting = account.add_setting();
    setting->set_name("databases");
    setting->set_value(std::to_string(ConfiguredShape(*now).databases));
  }
  if (ExposesPasswords(shared_.acl, *now)) {
    proto::NodeStatus::Setting* const setting = account.add_setting();
    setting->set_name("http-plain-logins");
    setting->set_value("yes");
  }
  if (const bus::TlsContextPtr tls = tls_context(); tls != nullptr) {
    const bus::CertificateExpiry expiry = bus::FirstExpiry(*tls);
    account.set_certificate_directive(expiry.directive);
    account.set_certificate_expiry_unix_seconds(expiry.unix_seconds);
  }
  return account;
}

}  // namespace skein::node
