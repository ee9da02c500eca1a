// libFuzzer target for the steps that a standby's link sends, and for the notes that record their positions.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "glog/logging.h"
#include "storage/rdb/lz4_block.h"
#include "storage/shard/standby_positions.h"
#include "storage/shard/standby_steps.h"

namespace skein::storage {

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (std::string expanded; ExpandLz4Block(bytes, &expanded)) CHECK(expanded.size() <= kMaxLz4BlockBytes);

  std::string encoded;
  for (std::string_view rest = bytes; const std::optional<StandbyStep> step = TakeStandbyStep(&rest);)
    AppendStandbyStep(*step, &encoded);
  CHECK(bytes.starts_with(encoded));

  // Each line is a note. Whatever table they produce must survive a base file.
  StandbyPositions positions(/*shard=*/1, /*shards=*/16), loaded = positions;
  for (size_t begin = 0, end = 0; (end = bytes.find('\n', begin)) != bytes.npos; begin = end + 1)
    positions.Apply(bytes.substr(begin, end - begin));
  loaded.Load(positions.Encode());
  CHECK(loaded.Describe() == positions.Describe());
  return 0;
}

}  // namespace skein::storage
