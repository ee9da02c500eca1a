// Non-cryptographic random numbers, such as for choosing a key or a field.
#ifndef SKEIN_NODE_UTIL_RANDOM_H_
#define SKEIN_NODE_UTIL_RANDOM_H_

#include <cstdint>
#include <random>

namespace skein::node {

// Uniform in [0, limit); `limit` must not be 0. Each thread has its own generator.
inline uint64_t RandomBelow(uint64_t limit) {
  thread_local std::mt19937_64 random{std::random_device{}()};
  return std::uniform_int_distribution<uint64_t>(0, limit - 1)(random);
}

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_RANDOM_H_
