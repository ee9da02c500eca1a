#include "storage/keyspace/stream_producers.h"

#include <algorithm>

#include "storage/keyspace/digest_chain.h"

namespace skein::storage {
namespace {

// Low enough that a lifetime can be added.
UnixMillis TimeOfMessage(StreamId id) { return static_cast<UnixMillis>(std::min<uint64_t>(id.ms, INT64_MAX / 2)); }

}  // namespace

// ---- One producer --------------------------------------------------------------------------------------------------

std::optional<StreamId> Producer::Find(std::string_view message) const {
  const ByName* const found = by_name_.Find(message);
  return found == nullptr ? std::nullopt : std::optional(found->id);
}

void Producer::Put(std::string_view message, StreamId id) {
  if (const std::optional<StreamId> earlier = Find(message)) Forget({*earlier, message});
  SharedName name(message);
  name_bytes_ += name.bytes();
  by_age_.Insert({id, name.view()});
  by_name_.Insert({std::move(name), id});
  NoteOldest();
}

void Producer::Forget(ByAge message) {
  name_bytes_ -= SharedBytes::Allocated(message.name.size());
  by_age_.Erase(message.key());
  by_name_.Erase(message.name);
  NoteOldest();
}

void Producer::NoteOldest() { oldest_ = by_age_.empty() ? 0 : TimeOfMessage(by_age_.front().id); }

bool Producer::Relocate(Relocator* relocator) {
  const auto relocate_name = [&](ByName& message) {
    by_age_.Update({message.id, message.name.view()}, [&](ByAge& same) {
      message.name.Relocate(relocator);
      same.name = message.name.view();
    });
    return true;
  };
  return (by_name_.relocating() || by_age_.Relocate(relocator)) && by_name_.Relocate(relocator, relocate_name) &&
         name_.Relocate(relocator);
}

// ---- All producers of a stream -------------------------------------------------------------------------------------

ValueDigest StreamProducers::Digest(ValueDigest before) const {
  if (pristine()) return before;
  DigestChain chain{before};
  chain.Add(settings_);
  producers_.ForEach([&chain](const Producer& producer) {
    chain.AddText(producer.name());
    chain.Add(producer.size());
    producer.ForEach([&chain](std::string_view name, StreamId id) {
      chain.AddText(name);
      chain.Add(id);
    });
  });
  return chain.digest;
}

std::optional<StreamId> StreamProducers::Find(const ProducedMessage& message, UnixMillis now) const {
  const Producer* const producer = producers_.Find(message.producer);
  const std::optional<StreamId> id = producer == nullptr ? std::nullopt : producer->Find(message.name);
  return id && TimeOfMessage(*id) + lifetime() >= now ? id : std::nullopt;
}

UnixMillis StreamProducers::NextDue() const {
  return producers_.empty() ? kNoExpiry : producers_.lowest_rank() + lifetime();
}

template <typename F>
void StreamProducers::Change(std::string_view name, F&& change) {
  bool emptied = false;
  producers_.Update(name, [&](Producer& producer) {
    producer_bytes_ -= producer.bytes();
    messages_ -= producer.size();
    change(producer);
    messages_ += producer.size();
    emptied = producer.size() == 0;
    if (!emptied) producer_bytes_ += producer.bytes();
  });
  if (emptied) producers_.Erase(name);
}

void StreamProducers::Record(const ProducedMessage& message, StreamId id) {
  if (producers_.Find(message.producer) == nullptr) {
    Producer fresh(message.producer);
    producer_bytes_ += fresh.bytes();
    producers_.Insert(std::move(fresh));
  }
  Change(message.producer, [&](Producer& producer) {
    // Before the new one is added, which need not have the highest ID.
    if (producer.size() >= settings_.limits.messages && !producer.Find(message.name)) producer.ForgetOldest();
    producer.Put(message.name, id);
  });
  ++settings_.added;
}

void StreamProducers::Expire(UnixMillis now, uint64_t most) {
  for (; most > 0 && !producers_.empty() && NextDue() < now; --most) {
    std::string_view oldest;
    producers_.ForEachFrom({}, producers_.lowest_rank(), [&oldest](const Producer& producer) {
      oldest = producer.name();
      return false;
    });
    Change(oldest, [](Producer& producer) { producer.ForgetOldest(); });
  }
}

}  // namespace skein::storage
