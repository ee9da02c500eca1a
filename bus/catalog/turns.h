// Obtains this node's turns to propose from the coordinator, and serves the members that take this node for the
// coordinator (README.md, "Turns").
#ifndef SKEIN_BUS_CATALOG_TURNS_H_
#define SKEIN_BUS_CATALOG_TURNS_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "bus/catalog/acceptor.h"
#include "bus/catalog/host.h"
#include "bus/catalog/peers.h"
#include "bus/catalog/turn_queue.h"
#include "bus/state/ids.h"

namespace skein::bus::catalog {

class Turns {
 public:
  // The pointers must outlive this object.
  Turns(const Acceptor* acceptor, Peers* peers, Host* host, Random* random);
  Turns(const Turns&) = delete;
  Turns& operator=(const Turns&) = delete;

  // Draws a ticket and asks for a turn. This node must not have a ticket.
  void Ask();
  // Gives up this node's ticket, if it has one. `chosen` is the acknowledged version of a round that began during
  // `turn`.
  void Release(uint64_t turn = 0, Ballot chosen = {});
  void Receive(const std::string& from, const proto::CatalogTurn& message);
  // Repeats the ticket, replaces a coordinator that does not answer, and grants turns.
  void Advance();

  // Estimates how long the members take to save, from this node's disk and from late answers of coordinators. A member
  // answers nothing while it saves, so the waits for turns and rounds grow with this time.
  int64_t SaveMs() const;
  bool has_ticket() const { return ticket_ != 0; }
  // The turn that this node holds, or 0.
  uint64_t turn() const { return turn_; }
  // Returns, once, the acknowledged version of a round that began after Ask. It is empty if none is known.
  Ballot TakeChosen() { return std::exchange(chosen_, {}); }

 private:
  void ChooseCoordinator();
  void ChangeCoordinator();
  void RenewTicket();
  void OnAnswer(const std::string& from, const proto::CatalogTurn& answer);
  void Send(const std::string& to, const proto::CatalogTurn& turn);

  const Acceptor* const acceptor_;
  Peers* const peers_;
  Host* const host_;
  Random* const random_;
  TurnQueue queue_;
  std::map<std::string, int64_t> avoided_until_ms_;  // coordinators that have not answered

  std::string coordinator_;
  uint64_t ticket_ = 0, turn_ = 0;
  Ballot chosen_;
  int unanswered_ = 0;
  int64_t asked_ms_ = 0;
  int64_t slow_until_ms_ = 0;  // Members count as slow until then, because a coordinator has answered late.
};

}  // namespace skein::bus::catalog

#endif  // SKEIN_BUS_CATALOG_TURNS_H_
