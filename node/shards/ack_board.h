// Who follows this node, and how far: written by the loops that host the flows, read by every loop that waits for it.
//
// One place a replica and shard, held by a seat while there is a flow. Reading takes no lock. A replica that
// was in step is still waited for after its flow has ended, until it is released.
#ifndef SKEIN_NODE_SHARDS_ACK_BOARD_H_
#define SKEIN_NODE_SHARDS_ACK_BOARD_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/types.h"

namespace skein::node {

class AckBoard {
 public:
  // No further replica is served.
  static constexpr size_t kMaxReplicas = 64;

  enum class Stage : uint8_t { kNone, kWaits, kSending, kOnline };

  explicit AckBoard(uint32_t shards) : shards_(shards) {}
  AckBoard(const AckBoard&) = delete;
  AckBoard& operator=(const AckBoard&) = delete;

  struct alignas(64) Place {
    std::atomic<uint64_t> holder{0};  // the seat that counts; 0: none
    std::atomic<storage::Lsn> received{0}, durable{0};
    std::atomic<int64_t> acked_ms{-1};  // CLOCK_MONOTONIC; -1: never
    std::atomic<Stage> stage{Stage::kNone};
    std::atomic<int64_t> in_step_ms{-1};  // when it last took something new, or had all; -1: it has not caught up yet
  };

  // The duty to clear a place. Move-only. A later seat for the same place takes it over.
  class Seat {
   public:
    Seat() = default;
    Seat(Seat&& o) noexcept
        : board_(std::exchange(o.board_, nullptr)), replica_(o.replica_), shard_(o.shard_), number_(o.number_) {}
    Seat& operator=(Seat&& o) noexcept {
      if (this != &o) {
        Leave();
        board_ = std::exchange(o.board_, nullptr);
        replica_ = o.replica_;
        shard_ = o.shard_;
        number_ = o.number_;
      }
      return *this;
    }
    ~Seat() { Leave(); }
    explicit operator bool() const { return board_ != nullptr; }
    // The shard's loop. Nothing once another seat has taken over.
    void SetStage(Stage stage);
    // It has caught up, and goes on taking what comes: it is waited for (write-commit replica).
    void KeepStep(int64_t mono_ms);
    // It is not waited for until it has caught up again.
    void LeaveStep() { KeepStep(-1); }
    // Positions only grow.
    void Acknowledge(storage::Lsn received, storage::Lsn durable, int64_t mono_ms);

   private:
    friend class AckBoard;
    Place* Mine() const;
    void Leave();
    AckBoard* board_ = nullptr;
    uint32_t replica_ = 0, shard_ = 0;
    uint64_t number_ = 0;
  };

  // A seat for a flow; empty if there are too many replicas. Any thread.
  Seat Take(const std::string& id, const std::string& ip, uint16_t port, uint32_t shard);
  // A replica that has not connected yet is waited for as if it had been in step at `mono_ms`. Any thread.
  void Expect(const std::string& id, int64_t mono_ms);
  // Stops waiting for replicas without a flow that were last in step before `since_ms`, or whose ID does not satisfy
  // `electable`. Any thread.
  void Release(int64_t since_ms, const std::function<bool(const std::string& id)>& electable);

  // How many replicas have received (or have durably) what ends at these LSNs, by shard; 0 or absent: does not matter.
  // A replica counts only while all its flows are there. Any thread.
  int64_t Count(const std::vector<storage::Lsn>& ends, bool durable) const;
  // What all replicas in step have received of the shard, so that whoever of them takes over has it. None: there is
  // none that has gone on since `since_ms`. Any thread.
  std::optional<storage::Lsn> Replicated(uint32_t shard, int64_t since_ms) const;
  // The highest LSN of the shard that `replicas` connected replicas have received; `replicas` is at least 1.
  storage::Lsn ReceivedBy(uint32_t shard, uint32_t replicas) const;
  // Replicas all of whose flows are there and acknowledged since `since_ms`, and were in step since `in_step_ms`.
  int64_t CountSince(int64_t since_ms, int64_t in_step_ms = -1) const;
  // Whether anybody holds a seat.
  bool any() const { return seats_.load(std::memory_order_relaxed) != 0; }

  struct View {
    std::string id, ip;
    uint16_t port;
    struct Shard {
      Stage stage;
      storage::Lsn received, durable;
      int64_t acked_ms;
    };
    std::vector<Shard> shards;
  };
  std::vector<View> Look() const;

 private:
  struct Replica {
    std::atomic<Place*> places{nullptr};  // once there are any they stay
    std::unique_ptr<Place[]> owned;
    // Under the mutex:
    uint32_t seats = 0;
    std::string id, ip;
    uint16_t port = 0;
  };

  // Under the mutex.
  // The entry of this replica, else an unused one, prepared for it; null if all have flows.
  Replica* EntryFor(const std::string& id);
  int64_t LastInStep(const Replica& replica) const;
  void SetInStep(Replica* replica, int64_t mono_ms) const;

  const uint32_t shards_;
  mutable std::mutex mutex_;  // who is who
  std::array<Replica, kMaxReplicas> replicas_;
  std::atomic<uint32_t> seats_{0};
  std::atomic<uint32_t> used_{0};  // replicas_ from here on have never been used
  uint64_t next_ = 0;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SHARDS_ACK_BOARD_H_
