// Published messages in the form in which they travel. A batch is encoded once, and all its receivers share it.
#ifndef SKEIN_BUS_PUBSUB_BATCH_H_
#define SKEIN_BUS_PUBSUB_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "bus/api/topology.h"
#include "bus/link/message_kind.h"

namespace skein::bus {

// The size of a full batch, and of the parts of a longer one.
inline constexpr size_t kBatchBytes = 64u << 10;

struct PublishedMessage {
  bool sharded = false;  // SPUBLISH: only for the nodes of this node's shard
  std::string_view channel, text;
};

// Appends the encoding of a message, except for its text, to `out`.
void AppendMessageHead(bool sharded, std::string_view channel, size_t text_size, std::string* out);
// Takes the first message from `encoded`. Returns nothing if it is empty or malformed.
std::optional<PublishedMessage> TakeMessage(std::string_view* encoded);

// Immutable, and cheap to copy.
class Batch {
 public:
  Batch() = default;
  // Both return nothing if the messages are malformed. `frame` holds a proto::PublishBatch.
  static std::optional<Batch> FromFrame(MessagePtr frame);
  static std::optional<Batch> FromBytes(std::string encoded);

  const MessagePtr& frame() const { return frame_; }
  std::string_view bytes() const { return bytes_; }
  size_t count() const { return count_; }
  size_t sharded_count() const { return sharded_count_; }

  template <typename F>
  void ForEach(F&& fn) const {
    std::string_view rest = bytes_;
    while (const std::optional<PublishedMessage> message = TakeMessage(&rest)) fn(*message);
  }

 private:
  MessagePtr frame_;
  std::string_view bytes_;  // in frame_
  size_t count_ = 0, sharded_count_ = 0;
};

class BatchBuilder {
 public:
  bool empty() const { return bytes_.empty(); }
  // A message that does not fit should start the next batch, so that a long one is never copied to filter its batch.
  bool Fits(const PublishedMessage& message) const;
  void Add(const PublishedMessage& message);
  // Leaves the builder empty.
  Batch Finish();

 private:
  std::string bytes_;
};

// Encode and decode the batch of a kGainedSlots parcel. Decoding skips entries that are not valid ranges or do not
// start after the previous range.
Batch EncodeSlotRanges(std::span<const SlotRange> ranges, uint64_t epoch = 0);
std::vector<SlotRange> DecodeSlotRanges(const Batch& batch);
uint64_t DecodeGainEpoch(const Batch& batch);

// An element of the queues between the loops of two nodes.
struct Parcel {
  enum class Kind : uint8_t {
    kMessages,
    kLostChannels,       // messages were dropped, and `batch` names their channels
    kGainedSlots,        // the shard did not own the slots in `batch` until now
    kLostShardChannels,  // messages of any shard channel may have been dropped
    kLostAll,            // messages of any channel may have been dropped
  };
  Kind kind = Kind::kMessages;
  Batch batch = {};
  int64_t at_ms = 0;      // CLOCK_MONOTONIC; none of these messages was published later
  uint64_t number = 0;    // counts the batches of Exchange::Send; 0 for other parcels
  bool deferred = false;  // it has been in DeferredParcels, so its frame states its age

  size_t memory() const {
    constexpr size_t kOverhead = 192;
    return kOverhead + batch.bytes().size();
  }
};

}  // namespace skein::bus

#endif  // SKEIN_BUS_PUBSUB_BATCH_H_
