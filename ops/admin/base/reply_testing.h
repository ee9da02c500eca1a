#ifndef SKEIN_OPS_ADMIN_BASE_REPLY_TESTING_H_
#define SKEIN_OPS_ADMIN_BASE_REPLY_TESTING_H_

#include <algorithm>
#include <string>
#include <string_view>

#include "ops/admin/base/reply.h"

namespace skein::admin {

// Delivers `input`, which it does not own, in pieces of at most `piece` bytes.
class StringReplyReader : public ReplyReader {
 public:
  StringReplyReader(std::string_view input, size_t piece) : input_(input), piece_(piece) {}

 private:
  absl::StatusOr<size_t> Fill(char* to, size_t room) override {
    if (input_.empty()) return absl::UnavailableError("end of input");
    const size_t size = input_.copy(to, std::min(room, piece_));
    input_.remove_prefix(size);
    return size;
  }
  absl::Status Malformed(std::string_view why) override { return absl::InternalError(std::string(why)); }

  std::string_view input_;
  const size_t piece_;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_BASE_REPLY_TESTING_H_
