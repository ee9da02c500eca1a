// Receives the messages of one peer, and tracks the leases under which that peer filters them. Used only on the bus
// thread.
#ifndef SKEIN_BUS_PUBSUB_INBOUND_STREAM_H_
#define SKEIN_BUS_PUBSUB_INBOUND_STREAM_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bus/pubsub/batch.h"
#include "bus/pubsub/relay_parts.h"

namespace skein::proto {
class PublishRequest;
}

namespace skein::bus {

// Joins the parts of a long batch.
class Assembly {
 public:
  // `parts` must outlive this.
  explicit Assembly(RelayParts* parts) : parts_(parts) {}
  Assembly(const Assembly&) = delete;
  ~Assembly() { Take(); }

  bool active() const { return missing_ != 0; }
  // Expects `missing` bytes. They are discarded if there is no room.
  void Begin(uint64_t missing);
  // Returns false if `part` has more bytes than are still missing.
  bool Add(std::string_view part);
  // Returns nothing if the bytes were discarded.
  std::optional<std::string> Take();

 private:
  RelayParts* const parts_;
  std::string bytes_;
  uint64_t missing_ = 0;
  size_t reserved_ = 0;  // this assembly's share of RelayParts::partial_bytes
};

class InboundStream {
 public:
  // `parts` must outlive this.
  explicit InboundStream(RelayParts* parts) : parts_(parts), assembly_(parts) {}

  // The newest link from the node; 0: none yet.
  LinkId link() const { return link_; }
  void SetLink(LinkId link);
  void OnLinkDown();
  // The node is no longer a member.
  void OnForgotten() { parts_->ended.Add(stream_, received_); }
  // Returns false if the frame is invalid.
  bool OnFrame(const MessagePtr& frame, int64_t now_ms);

  // Sends changes of this node's interest if the peer has a lease or a watch. Also sends any delayed acknowledgement.
  void Update(int64_t now_ms);
  // The newest version of the interest that the node is known to obey.
  uint64_t obeyed_version(int64_t now_ms) const;
  bool withholds() const { return owes_acknowledgement_; }
  bool watches() const { return watches_; }

 private:
  enum class Grant : uint8_t { kNothing, kPast, kLease };
  struct Lease {
    uint64_t version;
    int64_t until_ms;
  };

  bool OnRequest(const proto::PublishRequest& request, int64_t now_ms);
  bool OnBatch(const MessagePtr& frame, int64_t now_ms);
  bool Deliver(Parcel parcel, std::optional<Batch> batch);
  bool DeliverAssembled(int64_t now_ms);
  void Reply(Grant grant, int64_t now_ms);

  RelayParts* const parts_;
  LinkId link_ = 0;
  bool open_ = false;  // whether `link_` is open
  uint64_t stream_ = 0;
  uint64_t received_ = 0, acknowledged_ = 0;  // sequence numbers
  bool owes_acknowledgement_ = false;
  bool watches_ = false;
  Assembly assembly_;
  uint64_t sent_version_ = 0, confirmed_version_ = 0;  // of the interest
  std::vector<Lease> leases_;                          // oldest first
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_INBOUND_STREAM_H_
