// Schedules the work that a loop's links and relays defer to the end of the batch or to a timer. Loop thread only.
#ifndef SKEIN_NODE_FORWARD_AGENDA_H_
#define SKEIN_NODE_FORWARD_AGENDA_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "node/net/connections.h"
#include "node/net/relay.h"
#include "node/pubsub/broker.h"
#include "node/runtime/timer.h"
#include "node/util/fifo.h"

namespace skein::node {

class Link;

// The base class of all relays.
class ScheduledRelay : public Relay {
 public:
  using Relay::Relay;
  // Never called during another session's command, except a long script. Calls may be spurious.
  virtual void Run() = 0;
};

class Agenda {
 public:
  Agenda(EventLoop* loop, Connections* connections, Broker* broker);

  void Schedule(const ClientSession& s) { due_.Push(s.st.id); }
  // Schedules the session after `ms` or at the next WakeSleepers, whichever is first. Replaces an earlier request.
  void Sleep(const ClientSession& s, int64_t ms);
  // A link has come up, or the topology has changed.
  void WakeSleepers();
  bool sleeps(const ClientSession& s) const { return sleepers_.contains(s.st.id); }
  // The link has frames to send.
  void Add(Link* link) { links_.push_back(link); }
  // Closes the channel when the messages that this node has published so far have been delivered.
  void AddMarker(Link* link, uint64_t channel) { markers_.push_back({broker_->Marker(), link, channel}); }
  size_t markers() const { return markers_.size(); }
  void Remove(Link* link);

  bool has_work() const { return !due_.empty() || !links_.empty() || marker_passed(); }
  // Runs the relays that are due, and then lets the links transmit.
  void Run();

 private:
  struct Marker {
    uint64_t number;
    Link* link;
    uint64_t channel;
  };

  bool marker_passed() const { return !markers_.empty() && markers_.front().number <= broker_->exchange().delivered(); }
  void OnTimer();

  EventLoop* const loop_;
  Connections* const connections_;
  Broker* const broker_;
  std::deque<Marker> markers_;
  Fifo<uint64_t> due_;
  std::map<uint64_t, int64_t> sleepers_;  // wake-up time by session ID
  std::vector<Link*> links_;
  Timer timer_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FORWARD_AGENDA_H_
