// Sizes layers by the error rate that they really have.
//
// The vendors' formula assumes independent hashes and an average number of set bits. But all of an item's bits follow
// from two hashes, and a small layer can be much fuller than average. Their files state each layer's size, so a layer
// can be larger than the formula says without any change to the hashing.
#ifndef SKEIN_STORAGE_MODULES_BLOOM_ERROR_RATE_H_
#define SKEIN_STORAGE_MODULES_BLOOM_ERROR_RATE_H_

#include "storage/modules/bloom/header.h"

namespace skein::storage {

// Whether the full layer stays within this rate, or within 1e-9 if that is higher.
bool MeetsErrorRate(const BloomLayer& layer, double rate);
// The layer with more bits, enough to meet the rate. Its exponent is 0.
BloomLayer EnlargedLayer(BloomLayer layer, double rate);

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_MODULES_BLOOM_ERROR_RATE_H_
