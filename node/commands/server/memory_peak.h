// The highest and the initial memory use of the process. Any thread.
//
// Reading the allocator's total is too slow for the command path. The allocator does keep each thread's high-water
// mark, so a loop that looks at its own once per tick also finds a peak that has come and gone since the last tick.
#ifndef SKEIN_NODE_COMMANDS_SERVER_MEMORY_PEAK_H_
#define SKEIN_NODE_COMMANDS_SERVER_MEMORY_PEAK_H_

#include <cstdint>

namespace skein::node {

// Each loop calls this at every tick, and before INFO reports the peak.
void TrackPeakMemory(int64_t now_mono_ms);
// Records that `used` bytes are in use, and returns the peak.
uint64_t PeakMemory(uint64_t used);

// Call before any data is loaded.
void NoteStartupMemory();
uint64_t StartupMemory();

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SERVER_MEMORY_PEAK_H_
