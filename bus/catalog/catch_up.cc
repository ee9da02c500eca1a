#include "bus/catalog/catch_up.h"

#include <utility>
#include <vector>

namespace skein::bus::catalog {
namespace {
constexpr int64_t kFetchAgainMs = 500;
constexpr int64_t kKeepSnapshotMs = 10'000;
// With room for the voters and receipts.
constexpr size_t kMaxSnapshotBytes = kMaxStateBytes + (size_t{4} << 20);
}  // namespace

bool CatchUp::Waiting() { return asked_at_ == acceptor_->state().version && host_->NowMs() < wait_until_ms_; }

void CatchUp::Consider(const std::string& id, const Peer& peer) {
  if (peer.version <= acceptor_->state().version || Waiting()) return;
  // Changing the source would discard the chunks so far.
  if (id == source_ || incoming_.bytes.empty()) Fetch(id);
}

void CatchUp::Fetch(const std::string& source) {
  if (source != source_ || incoming_.version <= acceptor_->state().version) incoming_ = {};
  source_ = source;
  if (std::exchange(asked_at_, acceptor_->state().version) != acceptor_->state().version) asked_.clear();
  asked_.insert(source);
  wait_until_ms_ = host_->NowMs() + kFetchAgainMs;
  proto::CatalogMessage message;
  incoming_.version.Write(message.mutable_fetch()->mutable_version());
  message.mutable_fetch()->set_offset(incoming_.bytes.size());
  peers_->Send(source_, std::move(message));
}

void CatchUp::OnChunk(const std::string& from, const proto::CatalogMessage::Chunk& chunk) {
  const Ballot version = Ballot::Of(chunk.version());
  if (from != source_ || version <= acceptor_->state().version || chunk.data().empty()) return;
  if (chunk.size() > kMaxSnapshotBytes) return;
  if (chunk.offset() == 0 && version != incoming_.version) incoming_ = {version, ""};
  if (version != incoming_.version || chunk.offset() != incoming_.bytes.size()) return;
  incoming_.bytes += chunk.data();
  if (incoming_.bytes.size() < chunk.size()) return Fetch(from);
  proto::CatalogUpdate update;
  // What is invalid is fetched again after the usual wait.
  if (update.ParseFromString(std::exchange(incoming_, {}).bytes))
    acceptor_->Accept(update, /*fetched=*/true).IgnoreError();
}

void CatchUp::OnFetch(const std::string& from, const Peer& peer, const proto::CatalogMessage::Fetch& fetch) {
  const State& state = acceptor_->state();
  proto::CatalogMessage message;
  if (state.version <= peer.version) return peers_->Send(from, std::move(message));
  if (const proto::CatalogUpdate* const update = acceptor_->UpdateAfter(peer.version)) {
    *message.mutable_update() = *update;
    message.set_wants_status(true);
    return peers_->Send(from, std::move(message));
  }
  // A transfer that has begun is finished with its version, or constant changes would starve it.
  const bool continues = Ballot::Of(fetch.version()) == outgoing_.version && fetch.offset() < outgoing_.bytes.size();
  if (!continues && outgoing_.version != state.version) {
    proto::CatalogUpdate whole;
    state.WriteWhole(&whole);
    outgoing_ = {state.version, whole.SerializeAsString()};
  }
  outgoing_until_ms_ = host_->NowMs() + kKeepSnapshotMs;
  proto::CatalogMessage::Chunk* const chunk = message.mutable_chunk();
  outgoing_.version.Write(chunk->mutable_version());
  chunk->set_size(outgoing_.bytes.size());
  chunk->set_offset(continues ? fetch.offset() : 0);
  chunk->set_data(outgoing_.bytes.substr(chunk->offset(), kMaxPartBytes));
  message.set_wants_status(chunk->offset() + chunk->data().size() == chunk->size());
  peers_->Send(from, std::move(message));
}

void CatchUp::Tick() {
  if (host_->NowMs() >= outgoing_until_ms_) std::exchange(outgoing_, {});
  if (Waiting() || (incoming_.bytes.empty() && peers_->highest_version() <= acceptor_->state().version)) return;
  std::vector<const std::string*> ahead;
  for (const auto& [id, peer] : peers_->all()) {
    if (!peer.reachable || peer.version <= acceptor_->state().version) continue;
    if (id == source_ && !incoming_.bytes.empty()) return Fetch(id);
    ahead.push_back(&id);
  }
  std::exchange(incoming_, {});
  if (!ahead.empty()) Fetch(*ahead[random_->Below(ahead.size())]);
}

}  // namespace skein::bus::catalog
