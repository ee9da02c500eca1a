// Feeds the parsers with a primary's bytes in pieces of a given size.
#ifndef SKEIN_NODE_FROM_REDIS_STREAM_TESTING_H_
#define SKEIN_NODE_FROM_REDIS_STREAM_TESTING_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/from_redis/command_reader.h"
#include "node/resp/rdb_transfer.h"

namespace skein::node {

// The size and the commands of a unit: "27: SET k v;".
inline std::string UnitText(CommandReader& reader, size_t size) {
  std::string text = std::to_string(size) + ":";
  const absl::Status status = reader.ForEach([&text](const CommandReader::Argv& argv) {
    for (const std::string_view word : argv) text.append(" ").append(word);
    text += ";";
    return absl::OkStatus();
  });
  return status.ok() ? text : "error";
}

// The UnitText of each complete unit, and "error" last if there is one.
inline std::vector<std::string> ReadUnits(std::string_view bytes, size_t piece,
                                          uint64_t limit = CommandReader::kMaxUnitBytes) {
  CommandReader reader(limit);
  std::vector<std::string> units;
  std::string held;
  for (size_t at = 0; at < bytes.size(); at += piece) {
    held += bytes.substr(at, piece);
    held.shrink_to_fit();  // the bytes move
    absl::StatusOr<size_t> size = reader.Next(held);
    for (; size.ok() && *size != 0; size = reader.Next(held)) {
      units.push_back(UnitText(reader, *size));
      held.erase(0, *size);
    }
    if (size.ok()) continue;
    units.emplace_back("error");
    break;
  }
  return units;
}

// The file and, if it has ended, "|" and what follows it.
inline std::string ReadTransfer(RdbTransfer transfer, std::string_view bytes, size_t piece) {
  std::string file, held;
  for (size_t at = 0; at < bytes.size(); at += piece) {
    held += bytes.substr(at, piece);
    std::string_view rest = held;
    file += transfer.Take(&rest);
    held.erase(0, held.size() - rest.size());
  }
  return transfer.done() ? file + "|" + held : file;
}

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_STREAM_TESTING_H_
