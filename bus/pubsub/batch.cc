#include "bus/pubsub/batch.h"

#include <memory>
#include <utility>

#include "proto/bus.pb.h"

namespace skein::bus {
namespace {

constexpr size_t kMaxHeadBytes = 20;  // two varints

void AppendVarint(uint64_t value, std::string* out) {
  for (; value >= 0x80; value >>= 7) out->push_back(static_cast<char>(value | 0x80));
  out->push_back(static_cast<char>(value));
}

bool TakeVarint(std::string_view* in, uint64_t* value) {
  *value = 0;
  for (int shift = 0; shift < 64 && !in->empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(in->front());
    in->remove_prefix(1);
    *value |= uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return true;
  }
  return false;
}

}  // namespace

void AppendMessageHead(bool sharded, std::string_view channel, size_t text_size, std::string* out) {
  AppendVarint(channel.size() << 1 | (sharded ? 1 : 0), out);
  AppendVarint(text_size, out);
  out->append(channel);
}

std::optional<PublishedMessage> TakeMessage(std::string_view* encoded) {
  std::string_view rest = *encoded;
  uint64_t first = 0, text_size = 0;
  if (!TakeVarint(&rest, &first) || !TakeVarint(&rest, &text_size)) return std::nullopt;
  const uint64_t channel_size = first >> 1;
  if (channel_size > rest.size() || text_size > rest.size() - channel_size) return std::nullopt;
  *encoded = rest.substr(channel_size + text_size);
  return PublishedMessage{(first & 1) != 0, rest.substr(0, channel_size), rest.substr(channel_size, text_size)};
}

std::optional<Batch> Batch::FromFrame(MessagePtr frame) {
  Batch batch;
  batch.bytes_ = frame->publishbatch().messages();
  batch.frame_ = std::move(frame);
  for (std::string_view rest = batch.bytes_; !rest.empty(); ++batch.count_) {
    const std::optional<PublishedMessage> message = TakeMessage(&rest);
    if (!message.has_value()) return std::nullopt;
    batch.sharded_count_ += message->sharded ? 1 : 0;
  }
  return batch;
}

std::optional<Batch> Batch::FromBytes(std::string encoded) {
  auto frame = std::make_shared<proto::BusMessage>();
  frame->mutable_publishbatch()->set_messages(std::move(encoded));
  return FromFrame(std::move(frame));
}

bool BatchBuilder::Fits(const PublishedMessage& message) const {
  return bytes_.size() + kMaxHeadBytes + message.channel.size() + message.text.size() <= kBatchBytes;
}

void BatchBuilder::Add(const PublishedMessage& message) {
  if (empty()) bytes_.reserve(kMaxHeadBytes + message.channel.size() + message.text.size());
  AppendMessageHead(message.sharded, message.channel, message.text.size(), &bytes_);
  bytes_.append(message.text);
}

Batch BatchBuilder::Finish() { return Batch::FromBytes(std::exchange(bytes_, {})).value_or(Batch()); }

Batch EncodeSlotRanges(std::span<const SlotRange> ranges, uint64_t epoch) {
  std::string bytes, text;
  AppendVarint(epoch, &text);
  for (const SlotRange& range : ranges) {
    const char name[] = {static_cast<char>(range.first >> 8), static_cast<char>(range.first),
                         static_cast<char>(range.last >> 8), static_cast<char>(range.last)};
    AppendMessageHead(/*sharded=*/true, {name, sizeof(name)}, text.size(), &bytes);
    bytes += std::exchange(text, {});
  }
  return Batch::FromBytes(std::move(bytes)).value_or(Batch());
}

std::vector<SlotRange> DecodeSlotRanges(const Batch& batch) {
  std::vector<SlotRange> ranges;
  batch.ForEach([&ranges](const PublishedMessage& message) {
    if (message.channel.size() != 4) return;
    const auto slot = [&message](size_t at) {
      return static_cast<uint16_t>(static_cast<uint8_t>(message.channel[at]) << 8 |
                                   static_cast<uint8_t>(message.channel[at + 1]));
    };
    if (!ranges.empty() && slot(0) <= ranges.back().last) return;
    if (slot(0) <= slot(2) && slot(2) < kSlots) ranges.push_back({slot(0), slot(2)});
  });
  return ranges;
}

uint64_t DecodeGainEpoch(const Batch& batch) {
  std::string_view bytes = batch.bytes();
  std::string_view text = TakeMessage(&bytes).value_or(PublishedMessage()).text;
  uint64_t epoch = 0;
  return TakeVarint(&text, &epoch) ? epoch : 0;
}

}  // namespace skein::bus
