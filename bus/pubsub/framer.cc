#include "bus/pubsub/framer.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

std::string TakePart(std::string_view* from) {
  const std::string_view part = from->substr(0, kBatchBytes);
  from->remove_prefix(part.size());
  return std::string(part);
}

}  // namespace

Framer::Framer(Parcel parcel) : parcel_(std::move(parcel)), rest_(parcel_.batch.bytes()), done_(false) {}

Framer::Frame Framer::Next(int64_t now_ms) {
  const size_t before = bytes_left();
  MessagePtr message = NextPart(now_ms);
  const size_t after = bytes_left();
  if (after == 0) *this = Framer();
  return {std::move(message), before - after};
}

MessagePtr Framer::NextPart(int64_t now_ms) {
  const bool first = rest_.size() == parcel_.batch.bytes().size(), last = rest_.size() <= kBatchBytes;
  if (first && last && parcel_.kind == Parcel::Kind::kMessages && !parcel_.deferred) {
    rest_ = {};
    return parcel_.batch.frame();
  }
  auto frame = std::make_shared<proto::BusMessage>();
  proto::PublishBatch* const part = frame->mutable_publishbatch();
  if (first && !last) part->set_size(rest_.size());
  part->set_messages(TakePart(&rest_));
  const auto age_ms = static_cast<uint64_t>(std::max<int64_t>(0, now_ms - parcel_.at_ms));
  if (parcel_.deferred) part->set_age_ms(age_ms);
  if (parcel_.kind != Parcel::Kind::kMessages) {
    part->mutable_loss()->set_all(parcel_.kind == Parcel::Kind::kLostAll);
    part->mutable_loss()->set_shard_channels(parcel_.kind == Parcel::Kind::kLostShardChannels);
    part->mutable_loss()->set_slots(parcel_.kind == Parcel::Kind::kGainedSlots);
    part->mutable_loss()->set_age_ms(age_ms);
  }
  return frame;
}

}  // namespace skein::bus
