// What a stream remembers of idempotent producers (XADD IDMP): for each producer, its latest messages and the IDs of
// the entries that they became. A message is remembered whether or not its entry still exists, and its age is that of
// the ID.
//
// A copy takes constant time. Thread: one thread changes the object; a copy may be read and destroyed on any other.
#ifndef SKEIN_STORAGE_KEYSPACE_STREAM_PRODUCERS_H_
#define SKEIN_STORAGE_KEYSPACE_STREAM_PRODUCERS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "storage/base/types.h"
#include "storage/keyspace/consumer_group.h"
#include "storage/keyspace/stream_id.h"
#include "storage/keyspace/value_type.h"
#include "storage/values/shared_map.h"

namespace skein::storage {

// The defaults and ranges are those of Redis 8.8.
struct ProducerLimits {
  static constexpr uint64_t kMostSeconds = 86400, kMostMessages = 10000;
  bool valid() const { return seconds >= 1 && seconds <= kMostSeconds && messages >= 1 && messages <= kMostMessages; }
  bool operator==(const ProducerLimits&) const = default;

  uint64_t seconds = 100;   // for which a message is remembered
  uint64_t messages = 100;  // that are remembered for each producer
};

struct ProducerSettings {
  bool operator==(const ProducerSettings&) const = default;

  ProducerLimits limits;
  uint64_t added = 0;       // messages that were ever recorded
  uint64_t duplicates = 0;  // repeated messages that were recognized
};

// A producer's name, and the name that it gave a message. SharedName::Fits both.
struct ProducedMessage {
  std::string_view producer, name;
};

class Producer {
 public:
  explicit Producer(std::string_view name) : name_(name) {}

  std::string_view name() const { return name_.view(); }
  uint64_t size() const { return by_name_.size(); }
  // Bytes allocated outside this object.
  size_t bytes() const { return name_.bytes() + by_name_.bytes() + by_age_.bytes() + name_bytes_; }
  std::optional<StreamId> Find(std::string_view message) const;
  // Calls fn(name, id) for each message, oldest first.
  template <typename F>
  void ForEach(F&& fn) const {
    by_age_.ForEach([&fn](const ByAge& message) { fn(message.name, message.id); });
  }

  // Replaces a message of the same name.
  void Put(std::string_view message, StreamId id);
  // Requires at least one message.
  void ForgetOldest() { Forget(by_age_.front()); }

  // For SharedMap. The rank is the time of the oldest message.
  using Key = std::string_view;
  Key key() const { return name(); }
  int64_t rank() const { return oldest_; }
  bool DropSome(size_t* budget) { return by_age_.DropSome(budget) || by_name_.DropSome(budget); }
  bool Relocate(Relocator* relocator);

 private:
  struct ByName {
    using Key = std::string_view;
    Key key() const { return name.view(); }
    SharedName name;
    StreamId id;
  };
  struct ByAge {
    using Key = std::pair<StreamId, std::string_view>;
    Key key() const { return {id, name}; }
    StreamId id;
    std::string_view name;  // by_name_ keeps it alive
  };

  void Forget(ByAge message);
  void NoteOldest();

  SharedName name_;
  SharedMap<ByName> by_name_;
  SharedMap<ByAge> by_age_;
  size_t name_bytes_ = 0;  // of the messages
  UnixMillis oldest_ = 0;
};

class StreamProducers {
 public:
  const ProducerSettings& settings() const { return settings_; }
  // Each has at least one message.
  const SharedMap<Producer>& all() const { return producers_; }
  uint64_t messages() const { return messages_; }
  size_t bytes() const { return producers_.bytes() + producer_bytes_; }
  // Whether it holds only the defaults, which in an RDB file stand for a stream without this object.
  bool pristine() const { return settings_ == ProducerSettings() && messages_ == 0; }
  ValueDigest Digest(ValueDigest before) const;

  // The ID that a message got, unless it is unknown or has expired by `now`.
  std::optional<StreamId> Find(const ProducedMessage& message, UnixMillis now) const;
  // The last moment at which no message has expired; kNoExpiry if there is none.
  UnixMillis NextDue() const;

  // The limits are valid. They apply to later calls of Record.
  void set_settings(const ProducerSettings& settings) { settings_ = settings; }
  // Remembers and counts a message. The producer's oldest one is forgotten if it has too many.
  void Record(const ProducedMessage& message, StreamId id);
  // Forgets up to `most` messages that have expired by `now`, oldest first.
  void Expire(UnixMillis now, uint64_t most);
  bool DropSome(size_t* budget) { return producers_.DropSome(budget); }
  bool Relocate(Relocator* relocator) { return producers_.Relocate(relocator); }

 private:
  UnixMillis lifetime() const { return static_cast<UnixMillis>(settings_.limits.seconds) * 1000; }
  // The producer exists. It is deleted if `change` leaves it without messages.
  template <typename F>
  void Change(std::string_view name, F&& change);

  ProducerSettings settings_;
  SharedMap<Producer> producers_;
  uint64_t messages_ = 0;
  size_t producer_bytes_ = 0;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_STREAM_PRODUCERS_H_
