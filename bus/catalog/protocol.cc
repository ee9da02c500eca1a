#include "bus/catalog/protocol.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::bus::catalog {
namespace {

constexpr int64_t kRetrySaveMs = 1000;
// The proposer has sent its state to everybody, so the others need not hurry to compare theirs.
constexpr int64_t kCompareAfterMs = 1000;

// A restored file may lack promises and votes that were given under its token.
Saved WithValidToken(Saved saved, const Topology& topology, Random* random) {
  if (saved.token != 0 && saved.restore_token == topology.restore_token) return saved;
  saved.cluster = topology.cluster_id;
  saved.token = random->Next() | 1;
  saved.restore_token = topology.restore_token;
  return saved;
}

bool Parse(std::string_view bytes, proto::CatalogMessage* message) {
  return message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) && message->has_status();
}

}  // namespace

Protocol::Protocol(Saved saved, const Topology& topology, uint64_t seed, Host* host, Past past)
    : host_(host), past_(past), random_(seed), acceptor_(WithValidToken(std::move(saved), topology, &random_), host) {
  peers_.RefreshContents();
  peers_.SetTopology(topology);
}

void Protocol::Receive(const std::string& from, std::string_view bytes) {
  proto::CatalogMessage message;
  const Peer* const peer = Parse(bytes, &message) ? peers_.TakeStatus(from, message) : nullptr;
  if (peer == nullptr || peer->off()) return;
  const Ballot before = acceptor_.state().version;
  const bool fetched = catch_up_.HasAsked(from);
  const bool distrusts = Distrusts(/*certainly=*/false);
  if (distrusts) message.clear_body();
  switch (message.body_case()) {
    case proto::CatalogMessage::kPrepare:
      // A blocked node changes its users locally, and the first state must not overwrite that.
      if (stage() == Stage::kBlocked || (AwaitsLostState() && peer->version.empty())) break;
      founding_ |= stage() == Stage::kStarting;
      acceptor_.Promise(peer->promised);
      break;
    case proto::CatalogMessage::kUpdate:
      // It fails if it is outdated, or if the state that it is based on is missing.
      acceptor_.Accept(message.update(), fetched).IgnoreError();
      break;
    case proto::CatalogMessage::kCompactUpdate:
      if (const auto update = acceptor_.state().Expand(message.compact_update())) {
        acceptor_.Accept(*update, fetched).IgnoreError();
      }
      break;
    case proto::CatalogMessage::kTurn:
      turns_.Receive(from, message.turn());
      proposer_.FinishUnchanging();
      break;
    case proto::CatalogMessage::kFetch:
      catch_up_.OnFetch(from, *peer, message.fetch());
      break;
    case proto::CatalogMessage::kChunk:
      catch_up_.OnChunk(from, message.chunk());
      break;
    case proto::CatalogMessage::BODY_NOT_SET:
      break;
  }
  if (acceptor_.state().version != before) OnNewVersion(from, /*first=*/before.empty());
  const Ballot missed = Ballot::Of(message.missed());
  if (!missed.empty() && missed <= acceptor_.state().version) acceptor_.OnMissed(missed);
  if (message.absent_size() != 0) host_->OnAbsent();
  if (message.wants_status()) peers_.Send(from, {});
  // Messages about turns often overtake the update of the current round, which need not be fetched.
  if (!distrusts && !message.has_turn()) catch_up_.Consider(from, *peer);
  proposer_.OnStatus(from, *peer);
}

void Protocol::OnNewVersion(const std::string& source, bool first) {
  // All members must know whether this node has a state and can save it, because that decides who changes the voters.
  if (first || !acceptor_.durable().ok()) return peers_.ExpectVersion(kCompareAfterMs);
  peers_.SpotCheckVersion(source, kCompareAfterMs);
}

void Protocol::Submit(Request request) {
  proposer_.Submit(std::move(request));
  proposer_.Advance(/*tick=*/false);
}

void Protocol::Tick() {
  const int64_t now = host_->NowMs();
  const bool tick = now >= next_tick_ms_;
  if (tick) {
    next_tick_ms_ = now + kTickMs / 2;
    if (now >= next_save_ms_) {
      next_save_ms_ = now + kRetrySaveMs;
      acceptor_.RetrySave();
    }
    peers_.RefreshContents();
    peers_.Probe();
    catch_up_.Tick();
    if (busy() && stage() == Stage::kBlocked) proposer_.FailAll(WhyBlocked());
  }
  turns_.Advance();
  proposer_.Advance(tick && !AwaitsLostState());
}

// A minority may have missed that sharing was turned off. A state that this node has promised to take is not that old.
bool Protocol::Distrusts(bool certainly) const {
  if (past_ != Past::kWasOff || !acceptor_.state().empty()) return false;
  size_t holders = 0;
  bool unpromised = false;
  for (const auto& [id, peer] : peers_.all()) {
    holders += !peer.version.empty() || (certainly && !peer.heard) ? 1 : 0;
    if (!peer.version.empty() && peer.version <= acceptor_.promised()) return false;
    unpromised |= !peer.version.empty();
  }
  return unpromised && 2 * holders <= peers_.all().size() + 1;
}

std::string Protocol::WhyBlocked() const {
  for (const auto& [id, peer] : peers_.all()) {
    if (peer.version.empty()) continue;
    return absl::StrCat(peer.name(),
                        " has a shared state from before most nodes turned cluster-shared-state off; to discard it, "
                        "turn the directive off and on there; to take it, delete nodes.conf.shared.old on the other "
                        "nodes and restart them");
  }
  if (!AwaitsLostState()) return peers_.Difference();
  return "this node has lost nodes.conf.shared, and no other node has the shared state; restore the node's directory "
         "from a backup, or start it once with cluster-shared-state no to use the users of its own configuration";
}

size_t Protocol::CountHolders() const {
  if (peers_.highest_version().empty()) return 0;
  return std::ranges::count_if(peers_.all(), [](const auto& member) { return !member.second.version.empty(); });
}

Stage Protocol::stage() const {
  if (!acceptor_.state().empty()) return Stage::kActive;
  if (CountHolders() != 0) return Distrusts(/*certainly=*/true) ? Stage::kBlocked : Stage::kJoining;
  if (AwaitsLostState()) {
    const auto may_have_it = [](const auto& member) { return !member.second.heard; };
    return std::ranges::any_of(peers_.all(), may_have_it) ? Stage::kJoining : Stage::kBlocked;
  }
  return peers_.Difference().empty() ? Stage::kStarting : Stage::kBlocked;
}

std::string Protocol::WaitingFor() const {
  const Stage now = stage();
  if (now == Stage::kJoining && CountHolders() == 0) {
    return "this node has lost nodes.conf.shared, and no node that has the shared state answers; start the other "
           "nodes, or CLUSTER FORGET those that are gone for good";
  }
  if (now == Stage::kJoining) return "this node has not received the shared state yet";
  if (now == Stage::kBlocked) return WhyBlocked();
  std::string obstacle = electorate_.Obstacle();
  return obstacle.empty() && now == Stage::kStarting ? "the nodes have not agreed on the first state yet" : obstacle;
}

bool Protocol::LacksState() const {
  if (!acceptor_.state().empty()) return false;
  if (past_ == Past::kLost) return true;
  const size_t holders = CountHolders();
  // A minority that has missed that sharing was turned off must not take the other nodes out of service.
  if (past_ == Past::kWasOff && 2 * holders <= peers_.all().size()) return false;
  return holders != 0 && !founding_;
}

bool Protocol::Informed() const {
  const State& state = acceptor_.state();
  size_t owners = peers_.owner() ? 1 : 0, heard = owners;
  for (const auto& [id, peer] : peers_.all()) {
    if (!state.empty() && peer.failing) continue;
    if (!state.empty() && peer.version > state.version) return false;
    owners += peer.owner ? 1 : 0;
    heard += peer.owner && peer.heard ? 1 : 0;
  }
  // One of two owners would otherwise rely on nothing but its own saved state.
  return state.empty() ? 2 * heard >= owners : 2 * heard > owners || owners == 0;
}

bool Protocol::Forgotten() const {
  size_t owners = peers_.owner() ? 1 : 0, forgot = 0;
  for (const auto& [id, peer] : peers_.all()) {
    owners += peer.owner ? 1 : 0;
    forgot += peer.owner && peer.forgot_us ? 1 : 0;
  }
  return 2 * forgot > owners;
}

bool Protocol::ClusterDeclines() const {
  if (!acceptor_.state().empty() || CountHolders() != 0) return false;
  return HeardFromAll() && std::ranges::any_of(peers_.all(), [](const auto& member) { return member.second.off(); });
}

bool Protocol::HeardFromAll() const {
  return std::ranges::all_of(peers_.all(),
                             [](const auto& member) { return member.second.heard || member.second.failing; });
}

std::string Protocol::Decline(std::string_view bytes) {
  proto::CatalogMessage message, answer;
  if (!Parse(bytes, &message) || !message.wants_status()) return "";
  answer.mutable_status();
  return answer.SerializeAsString();
}

}  // namespace skein::bus::catalog
