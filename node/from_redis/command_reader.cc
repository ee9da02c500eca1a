#include "node/from_redis/command_reader.h"

#include <string>
#include <utility>

#include "node/from_redis/handshake.h"
#include "node/resp/error_for_log.h"
#include "node/util/words.h"
#include "storage/base/user_data.h"

namespace skein::node {

absl::StatusOr<size_t> CommandReader::Parse(std::string_view in) {
  argv_.clear();
  if (in.empty()) return 0;
  if (in.front() == '\n') return 1;
  if (in.front() != '*') return absl::DataLossError("not a command: " + storage::QuoteUserData(in.substr(0, 32)));
  size_t size = 0;
  const ParseResult result = resumes_ ? parser_.Parse(in, limits_, &partial_, &argv_, &size)
                                      : parser_.ParseFresh(in, limits_, &partial_, &argv_, &size);
  if (result == ParseResult::kError) return absl::DataLossError(PrintableText(ProtocolErrorForLog(parser_.error())));
  resumes_ = result == ParseResult::kIncomplete;
  return resumes_ ? 0 : size;
}

absl::StatusOr<size_t> CommandReader::Next(std::string_view in) {
  while (true) {
    absl::StatusOr<size_t> size = Parse(in.substr(scanned_));
    if (!size.ok()) return size;
    if ((*size == 0 ? in.size() : scanned_ + *size) > limits_.max_bulk) {
      return absl::OutOfRangeError("a command or transaction exceeds " + std::to_string(limits_.max_bulk) + " bytes");
    }
    if (*size == 0) return 0;
    const std::string_view name = argv_.empty() ? std::string_view() : argv_.front();
    transaction_ = scanned_ != 0;
    if (IsWord(name, "multi")) {
      if (transaction_) return absl::DataLossError("MULTI inside a transaction");
      body_at_ = *size;
    } else if (IsWord(name, "exec")) {
      if (!transaction_) return absl::DataLossError("EXEC without MULTI");
      body_ = in.substr(body_at_, scanned_ - body_at_);
      return std::exchange(scanned_, 0) + *size;
    } else if (!transaction_) {
      return size;
    }
    scanned_ += *size;
  }
}

absl::Status CommandReader::ForEach(absl::FunctionRef<absl::Status(const Argv&)> fn) {
  if (!transaction_) return argv_.empty() ? absl::OkStatus() : fn(argv_);
  for (std::string_view rest = body_; !rest.empty();) {
    rest.remove_prefix(Parse(rest).value());  // Next has parsed it before
    if (argv_.empty()) continue;
    if (absl::Status status = fn(argv_); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace skein::node
