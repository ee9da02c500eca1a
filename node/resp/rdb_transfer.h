// Finds the end of the RDB file of a full synchronization, without I/O. The file follows either "$LENGTH", or, if the
// primary does not use its disk, "$EOF:MARK", and then ends with that mark.
#ifndef SKEIN_NODE_RESP_RDB_TRANSFER_H_
#define SKEIN_NODE_RESP_RDB_TRANSFER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::node {

class RdbTransfer {
 public:
  // Parses the line that precedes the file. Returns nullopt if it has neither form.
  static std::optional<RdbTransfer> Begin(std::string_view line);

  // Removes the next bytes of the file from `in` and returns them. What may be the start of the mark stays in `in`, as
  // does whatever follows the file.
  std::string_view Take(std::string_view* in);
  bool done() const { return done_; }
  // 0 if the file ends with a mark.
  uint64_t size() const { return size_; }

 private:
  std::string mark_;  // empty: the size is known
  uint64_t size_ = 0, taken_ = 0;
  bool done_ = false;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_RESP_RDB_TRANSFER_H_
