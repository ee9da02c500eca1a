#include "tests/sim/bus_costs.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::sim {
namespace {

void ChangeSharedState(WholeBus* cluster) {
  const std::string key = absl::StrCat("user/", cluster->world().now());
  WholeBus::Member& node = cluster->member(0);
  node.catalog.Set(key);
  cluster->Await("the shared change gets no reply", [&] { return node.catalog.Has(key); });
  node.timeline.Record(bus::timeline::ClientChange{true, true, "default", "10.9.9.9:50000", "changed " + key});
}

void PublishOneMessage(WholeBus* cluster) {
  SimPubSub& pubsub = cluster->pubsub();
  cluster->Await("SUBSCRIBE gets no reply", [&] { return pubsub.Subscribe(1, "news"); });
  const uint64_t before = pubsub.received(1);
  pubsub.Publish("news");
  cluster->Await("the message does not arrive", [&] { return pubsub.received(1) > before; });
}

void MigrateOneSlot(WholeBus* cluster) {
  const int source = cluster->PrimaryOf(0), target = cluster->PrimaryOf(1);
  World& world = cluster->world();
  cluster->quorum().jobs().StartFirstSlot(source, target, 0);
  cluster->Await("the slot does not move", [&] { return cluster->quorum().jobs().done() != 0; });
  cluster->member(source).timeline.Record(bus::timeline::Migration{world.id(source), world.id(target), {{0, 0}}});
}

void RestartAllNodes(WholeBus* cluster) {
  constexpr uint64_t kSpreadMs = 2000;
  World& world = cluster->world();
  for (int n = 0; n < world.size(); ++n) {
    cluster->Crash(n);
    cluster->quorum().After(static_cast<int64_t>(world.random().Below(kSpreadMs)), [&world, n] { world.Restart(n); });
  }
  cluster->AwaitService();
}

void SilenceOnePrimary(WholeBus* cluster) {
  World& world = cluster->world();
  int victim = 0;
  while (victim < world.size() && (cluster->ZoneOf(victim) != 0 || !world.Accepts(victim))) ++victim;
  if (victim == world.size()) return world.Broken("the first zone has no primary");
  world.Silence(victim);
  cluster->AwaitService();
}

void SilenceOneZone(WholeBus* cluster) {
  for (int n = 0; n < cluster->world().size(); ++n) {
    if (cluster->ZoneOf(n) == 0) cluster->world().Silence(n);
  }
  cluster->AwaitService();
}

struct SituationRow {
  const char* name;
  void (*run)(WholeBus*);
  int64_t aftermath_ms;
};

// A silent node is suspected after one node timeout, and replaced as a voter after two.
constexpr SituationRow kSituationRows[] = {
    {"idle", [](WholeBus*) {}, 10'000},  {"change", ChangeSharedState, 3000},  {"publish", PublishOneMessage, 3000},
    {"migration", MigrateOneSlot, 3000}, {"restart", RestartAllNodes, 20'000}, {"failover", SilenceOnePrimary, 40'000},
    {"zone", SilenceOneZone, 40'000},
};
static_assert(std::size(kSituationRows) == static_cast<size_t>(Situation::kLast) + 1);

uint64_t CountDecisions(WholeBus* cluster) {
  // Node 1 is not in the zone that fails.
  const bus::TopologyPtr& topology = cluster->world().applied(1);
  uint64_t sum = 0;
  for (const bus::ShardConfiguration& shard : topology->quorum.groups) sum += shard.number;
  return sum;
}

}  // namespace

const char* Name(Situation situation) { return kSituationRows[static_cast<size_t>(situation)].name; }

BusCost MeasureCost(WholeBus* cluster, Situation situation) {
  World& world = cluster->world();
  BusCost cost;
  if (!world.failure().empty()) return cost;
  const auto sent = world.sent_by_type();
  const uint64_t completed = cluster->handshakes().completed(), abandoned = cluster->handshakes().abandoned();
  const uint64_t decisions = CountDecisions(cluster);
  for (int n = 0; n < world.size(); ++n) cluster->member(n).state_file = cluster->member(n).other_files = {};

  const SituationRow& row = kSituationRows[static_cast<size_t>(situation)];
  const int64_t began = world.now();
  row.run(cluster);
  cost.ms = world.now() - began;
  cluster->Pass(row.aftermath_ms);
  cost.counted_ms = world.now() - began;
  if (!world.failure().empty()) return cost;

  const auto per_node = [&](uint64_t count) { return static_cast<double>(count) / world.size(); };
  for (size_t type = 0; type < sent.size(); ++type) {
    const World::Sent& total = world.sent_by_type()[type];
    if (total.messages == sent[type].messages) continue;
    const double messages = per_node(total.messages - sent[type].messages);
    cost.messages_by_type[TypeName(type)] = messages;
    cost.messages += messages;
    cost.bytes += per_node(total.bytes - sent[type].bytes);
  }
  for (int n = 0; n < world.size(); ++n) {
    const WholeBus::Member& node = cluster->member(n);
    const uint64_t bytes = node.state_file.bytes + node.other_files.bytes;
    cost.disk_writes += per_node(node.state_file.writes + node.other_files.writes);
    cost.disk_bytes += per_node(bytes);
    cost.most_disk_bytes = std::max(cost.most_disk_bytes, bytes);
    cost.most_state_writes = std::max(cost.most_state_writes, node.state_file.writes);
  }
  cost.handshakes = per_node(cluster->handshakes().completed() - completed);
  cost.abandoned_handshakes = per_node(cluster->handshakes().abandoned() - abandoned);
  cost.decisions = static_cast<double>(CountDecisions(cluster) - decisions) / cluster->shards();
  return cost;
}

std::string ToJson(Situation situation, const BusCost& cost) {
  const auto fields = [](const std::map<std::string, double>& numbers) {
    return absl::StrJoin(numbers, ", ", [](std::string* out, const auto& field) {
      absl::StrAppend(out, "\"", field.first, "\": ", field.second);
    });
  };
  return absl::StrCat(R"({"situation": ")", Name(situation), "\", ",
                      fields({{"ms", cost.ms},
                              {"counted_ms", cost.counted_ms},
                              {"messages", cost.messages},
                              {"bytes", cost.bytes},
                              {"disk_writes", cost.disk_writes},
                              {"disk_bytes", cost.disk_bytes},
                              {"most_disk_bytes", cost.most_disk_bytes},
                              {"most_state_writes", cost.most_state_writes},
                              {"handshakes", cost.handshakes},
                              {"abandoned_handshakes", cost.abandoned_handshakes},
                              {"decisions", cost.decisions}}),
                      R"(, "messages_by_type": {)", fields(cost.messages_by_type), "}}");
}

}  // namespace skein::sim
