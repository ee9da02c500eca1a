// Everything that a primary can send: replies, the framing of the RDB file, and commands. How the bytes are split into
// reads must not change the result.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "node/from_redis/handshake.h"
#include "node/from_redis/stream_testing.h"

using namespace skein::node;  // NOLINT

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const size_t piece = size_t{data[0]} + 1;
  std::string_view in(reinterpret_cast<const char*>(data) + 1, size - 1);
  if (ReadUnits(in, piece) != ReadUnits(in, size)) std::abort();
  const auto line = TakePsyncLine(&in);
  if (!line.ok() || !line->has_value()) return 0;
  const std::string_view text = line->value_or("");
  ParsePsyncReply(text, {std::string(40, 'a'), 1}).status().IgnoreError();
  const auto transfer = RdbTransfer::Begin(text);
  if (transfer.has_value() && ReadTransfer(*transfer, in, piece) != ReadTransfer(*transfer, in, size)) std::abort();
  return 0;
}
