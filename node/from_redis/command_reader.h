// Splits a primary's replication stream into units, without I/O. A unit is one command, or everything from MULTI to
// EXEC. The replication offset advances by whole units, so a link that drops within one resumes at its start.
#ifndef SKEIN_NODE_FROM_REDIS_COMMAND_READER_H_
#define SKEIN_NODE_FROM_REDIS_COMMAND_READER_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/resp/resp.h"

namespace skein::node {

class CommandReader {
 public:
  using Argv = std::vector<std::string_view>;
  static constexpr uint64_t kMaxUnitBytes = uint64_t{16} << 30;

  explicit CommandReader(uint64_t max_unit_bytes = kMaxUnitBytes) : limits_{.max_bulk = max_unit_bytes} {}

  // Returns the size of the unit at the start of `in`, or 0 if it is incomplete. In that case the next call must pass
  // the same bytes and more, which may have moved. After an error the reader is unusable.
  absl::StatusOr<size_t> Next(std::string_view in);

  // These describe the last complete unit, while its bytes are unchanged.
  bool is_transaction() const { return transaction_; }
  // Calls `fn` with each command, except MULTI and EXEC, until it fails.
  absl::Status ForEach(absl::FunctionRef<absl::Status(const Argv&)> fn);

 private:
  // Parses one command into argv_, which is empty for a keepalive. Returns its size, or 0 if it is incomplete.
  absl::StatusOr<size_t> Parse(std::string_view in);

  RespLimits limits_;
  RequestParser parser_;
  PartialCommand partial_;
  bool resumes_ = false;  // partial_ describes the next command
  Argv argv_;
  bool transaction_ = false;
  size_t body_at_ = 0, scanned_ = 0;  // in an incomplete transaction: the end of MULTI, and of the last whole command
  std::string_view body_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_FROM_REDIS_COMMAND_READER_H_
