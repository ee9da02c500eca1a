// The coordinator's queue of members that want to propose (README.md, "Turns"). Nothing in it needs to be saved.
#ifndef SKEIN_BUS_CATALOG_TURN_QUEUE_H_
#define SKEIN_BUS_CATALOG_TURN_QUEUE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "bus/state/ids.h"
#include "proto/catalog.pb.h"

namespace skein::bus::catalog {

// A message that has not been answered is repeated after this time.
inline constexpr int64_t kResendMs = 200;
// A member repeats its ticket at this interval, which shows both sides that the other is still running.
inline constexpr int64_t kRenewTicketMs = 500;
// After this time, the next member gets a turn even if the current one has not finished.
inline constexpr int64_t kLongestTurnMs = 3000;
// In each of a round's two phases, the proposer saves first and the other members afterwards.
inline constexpr int64_t kSavesPerRound = 4;

class TurnQueue {
 public:
  // It must not call back into the queue.
  using Send = std::function<void(const std::string& to, const proto::CatalogTurn& answer)>;

  // `random` must outlive this object.
  TurnQueue(Send send, Random* random) : send_(std::move(send)), random_(random) {}

  void OnAsk(const std::string& from, uint64_t ticket, int64_t now_ms);
  void OnRelease(const std::string& from, const proto::CatalogTurn& release);
  // Grants the next turn if the current one has ended. `save_ms` is Turns::SaveMs.
  void Advance(int64_t now_ms, int64_t save_ms = 0);

 private:
  struct Waiter {
    uint64_t ticket = 0;
    uint64_t turn = 0;                  // the last turn that this waiter was granted
    uint64_t arrived = 0, granted = 0;  // values of `events_`
    int64_t heard_ms = 0;
  };

  proto::CatalogTurn AnswerFor(const std::string& id, const Waiter& waiter) const;
  void GrantNext(int64_t now_ms);

  const Send send_;
  Random* const random_;
  std::map<std::string, Waiter> waiters_;  // at most one for each member
  uint64_t events_ = 0;                    // counts arrivals and grants, to put them in order
  std::string holder_;                     // the waiter whose turn it is, or empty
  int64_t granted_ms_ = 0, resend_ms_ = 0;
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_TURN_QUEUE_H_
