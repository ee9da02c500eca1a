#include "bus/pubsub/backlog.h"

#include <algorithm>
#include <optional>

namespace skein::bus {

void Backlog::PushBack(Entry entry) {
  bytes_ += entry.parcel.memory();
  entries_.push_back(std::move(entry));
}

void Backlog::PushFront(Entry entry) {
  bytes_ += entry.parcel.memory();
  entries_.push_front(std::move(entry));
}

Backlog::Entry Backlog::PopFront() {
  Entry entry = std::move(entries_.front());
  entries_.pop_front();
  bytes_ -= entry.parcel.memory();
  return entry;
}

size_t Backlog::Trim(size_t limit, int64_t oldest_ms) {
  size_t messages = 0;
  while (!entries_.empty() && (bytes_ > limit || front().parcel.at_ms < oldest_ms)) {
    const Entry entry = PopFront();
    NoteLoss(entry);
    if (entry.parcel.kind == Parcel::Kind::kMessages) messages += entry.parcel.batch.count();
  }
  return messages;
}

void Backlog::NoteLoss(const Entry& entry) {
  lost_at_ms_ = std::max(lost_at_ms_, entry.parcel.at_ms);
  if (entry.parcel.kind == Parcel::Kind::kGainedSlots || entry.parcel.kind == Parcel::Kind::kLostShardChannels) {
    lost_shard_channels_ = true;
    return;
  }
  lost_all_ |= entry.parcel.kind == Parcel::Kind::kLostAll;
  std::optional<PublishedMessage> previous;
  std::string_view rest = entry.parcel.batch.bytes();
  while (!lost_all_ && !rest.empty()) {
    const PublishedMessage message = TakeMessage(&rest).value_or(PublishedMessage());
    if (message.sharded && !entry.same_shard) continue;
    if (previous.has_value() && previous->channel == message.channel && previous->sharded == message.sharded) continue;
    previous = message;
    std::string name;
    AppendMessageHead(message.sharded, message.channel.substr(0, kBatchBytes), 0, &name);
    const size_t size = name.size();
    if (lost_channels_.insert(std::move(name)).second) lost_bytes_ += size;
    lost_all_ = lost_bytes_ > kBatchBytes;
  }
  if (lost_all_) lost_channels_.clear();
}

void Backlog::ForgetBefore(int64_t ms) {
  while (has_loss() && lost_at_ms_ < ms) TakeLoss();
  while (!entries_.empty() && front().parcel.at_ms < ms) PopFront();
}

Parcel Backlog::TakeLoss() {
  if (std::exchange(lost_shard_channels_, false)) return {Parcel::Kind::kLostShardChannels, {}, lost_at_ms_};
  std::string names;
  for (const std::string& name : std::exchange(lost_channels_, {})) names += name;
  lost_bytes_ = 0;
  const Parcel::Kind kind = std::exchange(lost_all_, false) ? Parcel::Kind::kLostAll : Parcel::Kind::kLostChannels;
  return {kind, Batch::FromBytes(std::move(names)).value_or(Batch()), std::exchange(lost_at_ms_, 0)};
}

}  // namespace skein::bus
