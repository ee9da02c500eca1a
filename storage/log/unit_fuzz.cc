// The parts that a record names are valid for the data set, or the record is refused.
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/str_split.h"
#include "glog/logging.h"
#include "storage/log/unit.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace skein::storage;  // NOLINT(google-build-using-namespace)
  constexpr uint32_t kShards = 4;
  const std::string raw(reinterpret_cast<const char*>(data), size);
  // Also each line as the name of a part, after that of the record itself.
  std::string framed;
  AppendResp({std::string(kUnitEffect) + EncodeUnitPart({}), "0"}, &framed);
  for (const auto line : absl::StrSplit(raw, '\n'))
    AppendResp({std::string(kUnitEffect) + std::string(line), "0"}, &framed);
  for (const std::string& body : {raw, framed}) {
    const UnitParts parts = ReadUnitParts({}, body, 0, kShards).value_or(UnitParts());
    UnitParts sorted;
    for (const UnitPart& part : parts) {
      CHECK_LT(part.shard, kShards);
      CHECK(ParseUnitPart(EncodeUnitPart(part)) == part);
      SetDependency(part, &sorted);
    }
    CHECK(sorted == parts);
  }
  return 0;
}
