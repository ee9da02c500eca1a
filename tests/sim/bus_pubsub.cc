#include "tests/sim/bus_pubsub.h"

#include <functional>
#include <optional>
#include <utility>

#include "bus/pubsub/relay.h"
#include "tests/sim/world_parts.h"

namespace skein::sim {

class SimPubSub::Endpoint final : public bus::RelayLinks {
 public:
  Endpoint(SimPubSub* all, int node) : all_(*all), node_(node) {
    exchange_.SetWake([this] { woken_ = true; });
    relay_.SetTopology(node == 0 ? world_.applied(0) : OnlyThePublisher(), now());
  }

  bus::Exchange& exchange() { return exchange_; }
  uint64_t received() const { return received_; }

  void Step() {
    if (node_ == 0 && std::exchange(topology_, world_.applied(0)) != world_.applied(0)) {
      relay_.SetTopology(topology_, now());
    }
    if (now() >= tick_ms_) {
      tick_ms_ = now() + kTickMs;
      relay_.Tick(now());
    }
    if (std::exchange(woken_, false)) relay_.Work(now());
    while (exchange_.has_arrivals()) {
      const std::optional<bus::Parcel> parcel = exchange_.TakeArrival();
      if (parcel.has_value() && parcel->kind == bus::Parcel::Kind::kMessages) received_ += parcel->batch.count();
    }
  }
  void CloseAll() {
    while (!far_ends_.empty()) Close(far_ends_.begin()->first, "");
  }

  void Dial(LinkId link, const std::string& ip, uint16_t) override {
    far_ends_[link] = {};
    const auto done = [this, link, ip, world = &world_, n = node_, life = world_.life(node_)](bool answered) {
      if (world->life(n) == life && far_ends_.contains(link)) OnDialled(link, answered ? world_.ListenerAt(ip) : -1);
    };
    all_.handshakes_.Connect(node_, ip, bus::DialPriority::kUrgent, done);
  }
  void Send(LinkId link, const bus::MessagePtr& message) override {
    world_.CountSent(node_, *message);
    Transmit(link, [message](Endpoint& peer, LinkId id) { peer.relay_.OnFrame(id, message, peer.now()); });
  }
  size_t Unsent(LinkId) const override { return 0; }
  void Close(LinkId link, const char*) override {
    Transmit(link, &Endpoint::OnDown);
    far_ends_.erase(link);
  }
  std::string PeerOf(LinkId link) const override { return world_.id(far_ends_.at(link).node); }

 private:
  struct FarEnd {
    int node = -1;  // until the link is up
    uint32_t life = 0;
    LinkId link = 0;
  };

  int64_t now() const { return world_.clock(node_); }

  bus::TopologyPtr OnlyThePublisher() const {
    auto topology = std::make_shared<bus::Topology>();
    topology->owner.fill(bus::kNobody);
    const std::string publisher = world_.id(0);
    for (const bus::TopologyNode& node : world_.applied(node_)->nodes) {
      if (node.myself || node.id() == publisher) topology->nodes.emplace_back(node).primary_index = bus::kNobody;
    }
    return topology;
  }

  void OnDialled(LinkId link, int to) {
    if (to < 0 || !world_.Runs(to) || world_.applied(to) == nullptr) return OnDown(link);
    Endpoint& peer = all_.At(to);
    peer.last_inbound_ += 2;
    peer.far_ends_[peer.last_inbound_] = {node_, world_.life(node_), link};
    far_ends_[link] = {to, world_.life(to), peer.last_inbound_};
    relay_.OnLinkUp(link, now());
  }
  void OnDown(LinkId link) {
    far_ends_.erase(link);
    relay_.OnLinkDown(link, now());
  }
  // The delay is constant, which keeps the order. A frozen node receives nothing.
  void Transmit(LinkId link, std::function<void(Endpoint&, LinkId)> arrive) {
    const auto found = far_ends_.find(link);
    if (found == far_ends_.end() || found->second.node < 0) return;
    world_.At(world_.now() + world_.faults.delay_max, [all = &all_, far = found->second, arrive = std::move(arrive)] {
      if (all->world_.life(far.node) != far.life || !all->world_.Runs(far.node)) return;
      if (Endpoint& peer = all->At(far.node); peer.far_ends_.contains(far.link)) arrive(peer, far.link);
    });
  }

  SimPubSub& all_;
  World& world_ = all_.world_;
  const int node_;
  bus::Exchange exchange_{/*created_ms=*/0};  // A real one exists before the first message, although this is lazy.
  bus::Relay relay_{this, &exchange_, bus::RelayOptions()};
  bus::TopologyPtr topology_;
  std::map<LinkId, FarEnd> far_ends_;
  LinkId last_inbound_ = bus::kPublishLinks;
  uint64_t received_ = 0;
  int64_t tick_ms_ = 0;
  bool woken_ = false;
};

SimPubSub::SimPubSub(World* world, SimHandshakes* handshakes) : world_(*world), handshakes_(*handshakes) {}
SimPubSub::~SimPubSub() = default;

SimPubSub::Endpoint& SimPubSub::At(int n) {
  std::unique_ptr<Endpoint>& endpoint = endpoints_[n];
  if (endpoint == nullptr) endpoint = std::make_unique<Endpoint>(this, n);
  return *endpoint;
}

bool SimPubSub::Subscribe(int n, const std::string& channel) {
  bus::Exchange& exchange = At(n).exchange();
  if (!exchange.subscribed().MayHave(channel)) exchange.subscribed().Count(channel, 1);
  return exchange.Announce({channel}, world_.clock(n));
}

void SimPubSub::Publish(const std::string& channel) {
  bus::BatchBuilder batch;
  batch.Add({false, channel, "text"});
  At(0).exchange().Send(batch.Finish(), world_.clock(0));
}

uint64_t SimPubSub::received(int n) { return At(n).received(); }

void SimPubSub::Step() {
  for (const auto& [n, endpoint] : endpoints_) {
    if (world_.Runs(n)) endpoint->Step();
  }
}

void SimPubSub::Crash(int n) {
  if (const auto gone = endpoints_.extract(n)) gone.mapped()->CloseAll();
}

}  // namespace skein::sim
