#include "storage/shard/digest.h"

#include <xxhash.h>

#include <limits>
#include <memory>

#include "absl/strings/str_cat.h"
#include "storage/base/slot.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/value_type.h"

namespace skein::storage {

namespace {

// The same as of all its bytes in one piece.
Digest DigestOfParts(const Entry& entry, uint64_t seed) {
  const std::unique_ptr<XXH3_state_t, XXH_errorcode (*)(XXH3_state_t*)> state(XXH3_createState(), XXH3_freeState);
  XXH3_128bits_reset_withSeed(state.get(), seed);
  entry.ForEachPart(0, entry.string_size(),
                    [&](std::string_view part) { XXH3_128bits_update(state.get(), part.data(), part.size()); });
  const XXH128_hash_t hash = XXH3_128bits_digest(state.get());
  return {hash.low64, hash.high64};
}

}  // namespace

std::string Digest::Hex() const {
  return absl::StrCat("00000000", absl::Hex(high, absl::kZeroPad16), absl::Hex(low, absl::kZeroPad16));
}

Digest DigestOf(uint32_t db, const Entry& entry) {
  struct {
    uint64_t key;
    int64_t expire_at;
    uint32_t db;
    uint32_t type;
  } const where = {XXH3_64bits(entry.key().data(), entry.key().size()), entry.expire_at(), DatabaseNumber(db),
                   static_cast<uint32_t>(entry.type())};
  const uint64_t seed = XXH3_64bits(&where, sizeof(where));
  if (entry.type() != ValueType::kString) {
    const ValueDigest digest = RowOf(entry.type()).digest(entry, seed);
    return {digest.low, digest.high};
  }
  if (entry.in_pieces()) return DigestOfParts(entry, seed);
  IntText scratch;
  const std::string_view value = entry.string(&scratch);
  const XXH128_hash_t hash = XXH3_128bits_withSeed(value.data(), value.size(), seed);
  return {hash.low64, hash.high64};
}

Digest DigestOfSlot(Shard& shard, uint32_t db, uint16_t slot) {
  Digest sum;
  if (shard.KeyCountInSlot(db, slot) == 0) return sum;
  shard.keyspace().db(db).ForEachInSlot(slot, std::numeric_limits<size_t>::max(),
                                        [&](const Entry& entry) { sum ^= DigestOf(db, entry); });
  return sum;
}

Digest DigestOfSlot(Shard& shard, uint16_t slot) {
  Digest sum;
  for (const uint32_t db : shard.database_ids()) sum ^= DigestOfSlot(shard, db, slot);
  return sum;
}

Digest DigestOf(Shard& shard) {
  Digest sum;
  const auto add = [&sum](std::string_view bytes) {
    const XXH128_hash_t hash = XXH3_128bits(bytes.data(), bytes.size());
    sum ^= Digest{hash.low64, hash.high64};
  };
  for (const auto& [name, source] : shard.libraries()) add(*source);
  for (const auto& [name, index] : shard.index_store().all()) add(EncodeIndexDefinition(*index));
  for (const uint32_t db : shard.database_ids()) {
    if (shard.KeyCount(db) == 0) continue;
    for (uint32_t slot = 0; slot < kSlots; ++slot) sum ^= DigestOfSlot(shard, db, static_cast<uint16_t>(slot));
  }
  return sum;
}

}  // namespace skein::storage
