// Extends the digest of a value by parts whose order matters.
#ifndef SKEIN_STORAGE_KEYSPACE_DIGEST_CHAIN_H_
#define SKEIN_STORAGE_KEYSPACE_DIGEST_CHAIN_H_

#include <xxhash.h>

#include <string_view>
#include <type_traits>

#include "storage/keyspace/value_type.h"

namespace skein::storage {

struct DigestChain {
  void AddText(std::string_view text) {
    const XXH128_hash_t hash = XXH3_128bits_withSeed(text.data(), text.size(), digest.low ^ digest.high);
    digest = {hash.low64, hash.high64};
  }
  template <typename T>
  void Add(const T& value) {
    static_assert(std::has_unique_object_representations_v<T>);
    AddText({reinterpret_cast<const char*>(&value), sizeof(value)});
  }

  ValueDigest digest;
};

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_KEYSPACE_DIGEST_CHAIN_H_
