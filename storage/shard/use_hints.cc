#include "storage/shard/use_hints.h"

#include <bit>
#include <cstring>
#include <utility>

#include "storage/base/types.h"

namespace skein::storage {
namespace {

struct HintHeader {
  uint32_t value_and_flags;
  uint16_t db, key_size;
};
static_assert(sizeof(HintHeader) == 8 && std::endian::native == std::endian::little);
constexpr uint32_t kHintCounts = 1u << 24, kHintReplaces = 1u << 25;

}  // namespace

bool ReadUseHint(std::string_view* bytes, UseHint* hint) {
  HintHeader header{};
  if (bytes->size() < sizeof header) return false;
  std::memcpy(&header, bytes->data(), sizeof header);
  *hint = {.db = header.db,
           .key = bytes->substr(sizeof header, header.key_size),
           .value = header.value_and_flags & kAccessMask,
           .counts = (header.value_and_flags & kHintCounts) != 0,
           .replaces = (header.value_and_flags & kHintReplaces) != 0};
  if (hint->key.size() != header.key_size || (hint->counts && hint->value > UINT8_MAX)) return false;
  bytes->remove_prefix(sizeof header + header.key_size);
  return true;
}

void UseHints::Add(const UseHint& hint) {
  if (!HasRoom(hint.replaces) || hint.key.size() > UINT16_MAX || hint.db > UINT16_MAX) return;
  if (batches_.empty() || batches_.back().size() >= kBatchBytes) batches_.emplace_back();
  const HintHeader header{hint.value | (hint.counts ? kHintCounts : 0) | (hint.replaces ? kHintReplaces : 0),
                          static_cast<uint16_t>(hint.db), static_cast<uint16_t>(hint.key.size())};
  batches_.back().append(reinterpret_cast<const char*>(&header), sizeof header).append(hint.key);
  bytes_ += sizeof header + hint.key.size();
  any_replaces_ |= hint.replaces;
}

void UseHints::Merge(UseHints* lane) {
  if (lane->bytes_ == 0) return;
  const bool replaces = lane->any_replaces_;
  for (std::string& batch : lane->Take()) {
    if (!HasRoom(replaces)) return;
    bytes_ += batch.size();
    const bool fits = !batches_.empty() && batches_.back().size() + batch.size() <= kBatchBytes;
    fits ? batches_.back().append(batch) : batches_.emplace_back(std::move(batch));
  }
}

std::vector<std::string> UseHints::Take() {
  bytes_ = 0;
  any_replaces_ = false;
  return std::exchange(batches_, {});
}

}  // namespace skein::storage
