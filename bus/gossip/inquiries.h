// Status queries between members, for the console. Concurrent queries share one collection of this node's status, which
// is cached for half a second for the other members.
#ifndef SKEIN_BUS_GOSSIP_INQUIRIES_H_
#define SKEIN_BUS_GOSSIP_INQUIRIES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "bus/state/clock.h"
#include "bus/state/ids.h"
#include "bus/state/outbox.h"
#include "bus/state/table.h"
#include "proto/bus.pb.h"

namespace skein::bus {

class Inquiries {
 public:
  // The pointers must outlive this object.
  Inquiries(const NodeTable* table, Clock clock, Outbox* out) : table_(table), clock_(clock), out_(out) {}

  // InquireCommand, for any member including this node. The request gets one reply.
  void Ask(uint64_t request, const std::string& id, bool details);
  // The same for the engine itself. `done` is called once, possibly at once, with nullopt if there is no answer. It
  // must not call Ask.
  using Done = std::function<void(std::optional<std::string> status)>;
  void Ask(const NodeId& id, Done done);
  // Ignores answers that were not requested.
  void OnAnswer(const Node& from, const proto::InquiryAnswer& answer);

  // A member asks, and awaits the answer on the same link.
  void OnInquiry(LinkId link, const proto::Inquiry& inquiry);
  // Delivers the status that DescribeEffect has requested.
  void OnDescribed(const DescribedEvent& event);

  // Call on every tick. Fails the queries that have timed out.
  void Tend();

  size_t size() const { return asked_.size() + own_[0].waiting.size() + own_[1].waiting.size(); }

 private:
  struct Asked {
    uint64_t request;
    NodeId whom;
    int64_t until_ms;
    int64_t unix_ms;  // when it was asked
  };
  struct Inquirer {
    LinkId link;  // 0: this node's own console
    uint64_t number;
  };
  // This node's cached status, with or without details.
  struct Own {
    std::string account;
    int64_t good_until_ms = -1;
    int64_t gathering_until_ms = -1;  // -1: it is not being gathered
    std::vector<Inquirer> waiting;
  };

  void Answer(const Inquirer& inquirer, const std::string& account);
  void Describe(bool details, Inquirer inquirer);
  void Reply(uint64_t request, OperatorReply::Kind kind, std::string text);

  const NodeTable* table_;
  const Clock clock_;
  Outbox* out_;
  std::map<uint64_t, Asked> asked_;  // by number, which is also the order of their time limits
  uint64_t last_number_ = 0;
  std::map<uint64_t, Done> internal_;  // by request; these count down from the top, and an operator's count up
  uint64_t next_internal_ = UINT64_MAX;
  std::array<Own, 2> own_;  // [details]
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_GOSSIP_INQUIRIES_H_
