// Bitmaps and bit fields: commands that treat a string as an array of bits. Bit 0 is the most significant bit of the
// first byte. The rows are in bitmap.cc, and the vectorised loops in storage/algebra/bit_kernels.h.
#ifndef SKEIN_NODE_COMMANDS_BITMAP_BITMAP_H_
#define SKEIN_NODE_COMMANDS_BITMAP_BITMAP_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/api/call.h"
#include "storage/keyspace/entry.h"

namespace skein::node {

// bitmap_bits.cc
void RunSetbit(Call& call);
void RunGetbit(Call& call);
void RunBitcount(Call& call);
void RunBitpos(Call& call);
// bitmap_operation.cc
void RunBitop(Call& call);
// bitmap_fields.cc
void RunBitfield(Call& call);
void RunBitfieldRo(Call& call);

// Parses a bit offset within proto-max-bulk-len, or writes the error. If `field_width` is not 0, "#N" is the offset of
// the Nth field of that width.
std::optional<uint64_t> ParseBitOffset(Call& call, std::string_view word, unsigned field_width = 0);

// Whether there is memory to extend the string (null: a new one) to `size` bytes; if not, writes the error.
bool CheckBitmapGrowth(Call& call, const storage::Entry* entry, uint64_t size);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_BITMAP_BITMAP_H_
