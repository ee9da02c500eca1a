// The standard output of skein-admin changes, and how much of it is safe from a crash of the consumer.
#ifndef SKEIN_OPS_ADMIN_CHANGES_LINE_OUTPUT_H_
#define SKEIN_OPS_ADMIN_CHANGES_LINE_OUTPUT_H_

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein::admin {

// Used by one thread. Cancelled means that the consumer has closed its end, or does not read after a signal.
class LineOutput {
 public:
  explicit LineOutput(int fd);

  // If the output is a file in which a killed run has left half a line, this ends that line.
  absl::Status EndTornLine();
  absl::Status Write(std::string_view bytes);
  uint64_t written() const { return written_; }

  // Returns the offset before which no line can be lost any more. If the output is a file, this syncs it. The consumer
  // of a pipe may still hold what it has read in a buffer, so a line counts only once the consumer has read again.
  absl::StatusOr<uint64_t> Delivered();
  // Whether the pipe was empty at the last call of Delivered. If so, the delivered offset cannot advance until more
  // output is written.
  bool drained() const { return read_ == written_; }
  absl::Status CheckOpen() const;

 private:
  const int fd_;
  bool is_pipe_ = false, is_file_ = false;
  uint64_t written_ = 0, read_ = 0, delivered_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_CHANGES_LINE_OUTPUT_H_
