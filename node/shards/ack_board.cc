#include "node/shards/ack_board.h"

#include <algorithm>

namespace skein::node {

AckBoard::Place* AckBoard::Seat::Mine() const {
  if (board_ == nullptr) return nullptr;
  Place* const place = &board_->replicas_[replica_].places.load(std::memory_order_acquire)[shard_];
  return place->holder.load(std::memory_order_acquire) == number_ ? place : nullptr;
}

void AckBoard::Seat::SetStage(Stage stage) {
  if (Place* const place = Mine()) place->stage.store(stage, std::memory_order_release);
}

void AckBoard::Seat::KeepStep(int64_t mono_ms) {
  if (Place* const place = Mine()) place->in_step_ms.store(mono_ms, std::memory_order_release);
}

void AckBoard::Seat::Acknowledge(storage::Lsn received, storage::Lsn durable, int64_t mono_ms) {
  Place* const place = Mine();
  if (place == nullptr) return;
  // Read by loops that have announced that they wait (CommitQueue::NotifyAcks).
  if (received > place->received.load(std::memory_order_relaxed)) place->received.store(received);
  const storage::Lsn known = place->durable.load(std::memory_order_relaxed);
  const bool disabled_aof = durable == 0 && known != 0 && received != 0;
  if (durable > known || disabled_aof) place->durable.store(durable);
  place->acked_ms.store(mono_ms, std::memory_order_release);
}

void AckBoard::Seat::Leave() {
  AckBoard* const board = std::exchange(board_, nullptr);
  if (board == nullptr) return;
  const std::lock_guard lock(board->mutex_);
  Replica& replica = board->replicas_[replica_];
  Place& place = replica.owned[shard_];
  if (place.holder.load(std::memory_order_relaxed) == number_) {
    place.holder.store(0, std::memory_order_release);
    place.stage.store(Stage::kNone, std::memory_order_release);
    place.received.store(0);
    place.durable.store(0);
    place.acked_ms.store(-1, std::memory_order_release);
  }
  --replica.seats;
  board->seats_.fetch_sub(1, std::memory_order_relaxed);
}

int64_t AckBoard::LastInStep(const Replica& replica) const {
  int64_t last = -1;
  for (uint32_t shard = 0; replica.owned != nullptr && shard < shards_; ++shard) {
    last = std::max(last, replica.owned[shard].in_step_ms.load(std::memory_order_acquire));
  }
  return last;
}

void AckBoard::SetInStep(Replica* replica, int64_t mono_ms) const {
  for (uint32_t shard = 0; shard < shards_; ++shard) {
    replica->owned[shard].in_step_ms.store(mono_ms, std::memory_order_release);
  }
}

AckBoard::Replica* AckBoard::EntryFor(const std::string& id) {
  const auto find = [this](const auto& matches) {
    const auto found = std::ranges::find_if(replicas_, matches);
    return found == replicas_.end() ? nullptr : &*found;
  };
  Replica* found = find([&](const Replica& r) { return r.owned != nullptr && r.id == id; });
  if (found != nullptr) return found;
  found = find([this](const Replica& r) { return r.seats == 0 && LastInStep(r) < 0; });
  if (found == nullptr) found = find([](const Replica& r) { return r.seats == 0; });
  if (found == nullptr) return nullptr;
  if (found->owned == nullptr) {
    found->owned = std::make_unique<Place[]>(shards_);
    found->places.store(found->owned.get(), std::memory_order_release);
  }
  SetInStep(found, -1);
  const auto index = static_cast<uint32_t>(found - replicas_.data());
  used_.store(std::max(used_.load(std::memory_order_relaxed), index + 1), std::memory_order_release);
  return found;
}

void AckBoard::Expect(const std::string& id, int64_t mono_ms) {
  const std::lock_guard lock(mutex_);
  // It may be connected already, as a chained replica.
  const auto connected = [&](const Replica& r) { return r.seats != 0 && r.id == id; };
  if (std::ranges::any_of(replicas_, connected)) return;
  Replica* const replica = EntryFor(id);
  if (replica == nullptr) return;
  replica->id = id;
  SetInStep(replica, mono_ms);
}

void AckBoard::Release(int64_t since_ms, const std::function<bool(const std::string& id)>& electable) {
  const std::lock_guard lock(mutex_);
  for (Replica& r : replicas_) {
    const int64_t last = r.seats == 0 ? LastInStep(r) : -1;
    if (last >= 0 && (last < since_ms || !electable(r.id))) SetInStep(&r, -1);
  }
}

AckBoard::Seat AckBoard::Take(const std::string& id, const std::string& ip, uint16_t port, uint32_t shard) {
  const std::lock_guard lock(mutex_);
  Replica* const found = EntryFor(id);
  if (found == nullptr) return {};
  const auto index = static_cast<uint32_t>(found - replicas_.data());
  found->id = id;
  found->ip = ip;
  found->port = port;
  ++found->seats;
  seats_.fetch_add(1, std::memory_order_relaxed);
  Seat seat;
  seat.board_ = this;
  seat.replica_ = index;
  seat.shard_ = shard;
  seat.number_ = ++next_;
  Place& place = found->owned[shard];
  place.received.store(0);
  place.durable.store(0);
  place.acked_ms.store(-1, std::memory_order_release);
  place.stage.store(Stage::kWaits, std::memory_order_release);
  place.holder.store(seat.number_, std::memory_order_release);
  return seat;
}

int64_t AckBoard::Count(const std::vector<storage::Lsn>& ends, bool durable) const {
  int64_t count = 0;
  const uint32_t used = used_.load(std::memory_order_acquire);
  for (uint32_t i = 0; i < used; ++i) {
    const Place* const places = replicas_[i].places.load(std::memory_order_acquire);
    bool all = places != nullptr;
    for (uint32_t shard = 0; all && shard < shards_; ++shard) {
      const Place& p = places[shard];
      const storage::Lsn end = shard < ends.size() ? ends[shard] : 0;
      // Sequentially consistent, after the announcement that somebody waits for it.
      all =
          p.stage.load(std::memory_order_acquire) == Stage::kOnline && (durable ? p.durable : p.received).load() >= end;
      // Writes from before the log existed have no LSN. A replica has them once it has loaded its snapshot, and
      // acknowledges 0 until then.
      all = all && p.received.load() != 0;
    }
    if (all) ++count;
  }
  return count;
}

std::optional<storage::Lsn> AckBoard::Replicated(uint32_t shard, int64_t since_ms) const {
  std::optional<storage::Lsn> all;
  const uint32_t used = used_.load(std::memory_order_acquire);
  for (uint32_t i = 0; i < used; ++i) {
    const Place* const places = replicas_[i].places.load(std::memory_order_acquire);
    if (places == nullptr || shard >= shards_) continue;
    const int64_t in_step_ms = places[shard].in_step_ms.load(std::memory_order_acquire);
    if (in_step_ms < 0 || in_step_ms < since_ms) continue;
    // Sequentially consistent, as in Count.
    const storage::Lsn received = places[shard].received.load();
    all = std::min(all.value_or(received), received);
  }
  return all;
}

storage::Lsn AckBoard::ReceivedBy(uint32_t shard, uint32_t replicas) const {
  const uint32_t used = used_.load(std::memory_order_acquire);
  if (replicas > used || shard >= shards_) return 0;
  std::array<storage::Lsn, kMaxReplicas> received;
  for (uint32_t i = 0; i < used; ++i) {
    const Place* const places = replicas_[i].places.load(std::memory_order_acquire);
    received[i] = places == nullptr ? 0 : places[shard].received.load();
  }
  std::nth_element(received.begin(), received.begin() + replicas - 1, received.begin() + used, std::greater<>());
  return received[replicas - 1];
}

int64_t AckBoard::CountSince(int64_t since_ms, int64_t in_step_ms) const {
  int64_t count = 0;
  const uint32_t used = used_.load(std::memory_order_acquire);
  for (uint32_t i = 0; i < used; ++i) {
    const Place* const places = replicas_[i].places.load(std::memory_order_acquire);
    bool all = places != nullptr;
    for (uint32_t shard = 0; all && shard < shards_; ++shard) {
      all = places[shard].stage.load(std::memory_order_acquire) == Stage::kOnline &&
            places[shard].acked_ms.load(std::memory_order_acquire) >= std::max<int64_t>(since_ms, 0) &&
            places[shard].in_step_ms.load(std::memory_order_acquire) >= in_step_ms;
    }
    if (all) ++count;
  }
  return count;
}

std::vector<AckBoard::View> AckBoard::Look() const {
  const std::lock_guard lock(mutex_);
  std::vector<View> views;
  for (const Replica& r : replicas_) {
    if (r.seats == 0) continue;
    View& view = views.emplace_back(View{r.id, r.ip, r.port, {}});
    for (uint32_t shard = 0; shard < shards_; ++shard) {
      const Place& p = r.owned[shard];
      view.shards.push_back({p.stage.load(), p.received.load(), p.durable.load(), p.acked_ms.load()});
    }
  }
  return views;
}

}  // namespace skein::node
