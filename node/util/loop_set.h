#ifndef SKEIN_NODE_UTIL_LOOP_SET_H_
#define SKEIN_NODE_UTIL_LOOP_SET_H_

#include <cstdint>

namespace skein::node {

// A set of loops in one word. Loops whose indexes differ by a multiple of 64 share a bit, so use it only where an extra
// member does no harm, as for waking.
using LoopSet = uint64_t;

constexpr LoopSet LoopBit(uint32_t loop) { return LoopSet{1} << (loop % 64); }

}  // namespace skein::node

#endif  // SKEIN_NODE_UTIL_LOOP_SET_H_
