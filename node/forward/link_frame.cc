#include "node/forward/link_frame.h"

#include <bit>
#include <cstring>

namespace skein::node {
namespace {

static_assert(std::endian::native == std::endian::little);

template <typename T>
void AppendNumber(T value, Buffer* out) {
  std::memcpy(out->Reserve(sizeof(value)), &value, sizeof(value));
  out->Advance(sizeof(value));
}

template <typename T>
bool TakeNumber(std::string_view* input, T* value) {
  if (input->size() < sizeof(T)) return false;
  std::memcpy(value, input->data(), sizeof(T));
  input->remove_prefix(sizeof(T));
  return true;
}

}  // namespace

void AppendLinkFrameHeader(LinkFrameType type, uint64_t channel, size_t size, Buffer* out) {
  out->Reserve(kLinkFrameHeader + size);
  AppendNumber(static_cast<uint32_t>(size << 8 | static_cast<uint8_t>(type)), out);
  AppendNumber(channel, out);
}

void ExtendLinkFrame(char* header, size_t bytes) {
  uint32_t head = 0;
  std::memcpy(&head, header, sizeof(head));
  head += static_cast<uint32_t>(bytes << 8);
  std::memcpy(header, &head, sizeof(head));
}

LinkParse TakeLinkFrame(std::string_view* input, size_t max_payload, LinkFrame* frame) {
  std::string_view rest = *input;
  uint32_t head = 0;
  if (!TakeNumber(&rest, &head) || !TakeNumber(&rest, &frame->channel)) return LinkParse::kIncomplete;
  const size_t size = head >> 8;
  if (size > max_payload) return LinkParse::kTooLarge;
  if (size > rest.size()) return LinkParse::kIncomplete;
  frame->type = static_cast<LinkFrameType>(head & 0xff);
  frame->payload = rest.substr(0, size);
  *input = rest.substr(size);
  return LinkParse::kFrame;
}

void AppendIdentity(const ChannelIdentity& identity, Buffer* out) {
  AppendNumber(identity.db, out);
  AppendNumber(identity.resp, out);
  AppendNumber(identity.flags, out);
  for (std::string_view text : {identity.user, identity.address, identity.name}) {
    text = text.substr(0, UINT16_MAX);
    AppendNumber(static_cast<uint16_t>(text.size()), out);
    out->Append(text);
  }
  if (identity.muted || identity.password_tag != 0) out->Append(identity.muted ? '\1' : '\0');
  if (identity.password_tag != 0) AppendNumber(identity.password_tag, out);
}

std::optional<ChannelIdentity> ParseIdentity(std::string_view payload) {
  ChannelIdentity identity;
  if (!TakeNumber(&payload, &identity.db) || !TakeNumber(&payload, &identity.resp) ||
      !TakeNumber(&payload, &identity.flags) || (identity.resp != 2 && identity.resp != 3)) {
    return std::nullopt;
  }
  for (std::string_view* text : {&identity.user, &identity.address, &identity.name}) {
    uint16_t size = 0;
    if (!TakeNumber(&payload, &size) || size > payload.size()) return std::nullopt;
    *text = payload.substr(0, size);
    payload.remove_prefix(size);
  }
  uint8_t muted = 0;
  if (TakeNumber(&payload, &muted) && muted <= 1) TakeNumber(&payload, &identity.password_tag);
  identity.muted = muted == 1;
  return identity;  // later releases may add fields
}

}  // namespace skein::node
