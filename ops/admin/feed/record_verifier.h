// Verifies the checksums of a log that arrives in arbitrary pieces, in constant memory.
#ifndef SKEIN_OPS_ADMIN_FEED_RECORD_VERIFIER_H_
#define SKEIN_OPS_ADMIN_FEED_RECORD_VERIFIER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::admin {

// Records that a node sends from memory have no checksums, and are accepted.
class RecordVerifier {
 public:
  // Returns false if a header or a record that ends in `bytes` is damaged. Do not call it again then.
  bool Add(std::string_view bytes);

 private:
  bool StartBody();

  std::string header_;
  uint64_t body_left_ = 0;
  std::optional<uint32_t> expected_;  // the body's checksum
  uint32_t checksum_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_FEED_RECORD_VERIFIER_H_
