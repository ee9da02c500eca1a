// The arguments of the commands that create a Bloom filter.
#ifndef SKEIN_NODE_COMMANDS_BLOOM_BLOOM_OPTIONS_H_
#define SKEIN_NODE_COMMANDS_BLOOM_BLOOM_OPTIONS_H_

#include <optional>
#include <string>

#include "node/api/call.h"
#include "storage/modules/bloom/header.h"

namespace skein::node {

class BloomRequest {
 public:
  // With the configured defaults.
  explicit BloomRequest(const Config& config);

  // Both return the error reply, or null.
  const char* ParseReserve(Args argv);
  const char* ParseInsert(const Call& call);

  // The header of the new filter. Nothing if it would exceed a limit.
  std::optional<std::string> NewHeader(const Call& call) const;
  bool may_create() const { return may_create_; }
  Args items() const { return items_; }

 private:
  const char* ParseInsertOption(std::string_view name, std::string_view value);
  bool ParseExpansion(std::string_view word);

  storage::BloomOptions options_;
  bool may_create_ = true;
  Args items_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_BLOOM_BLOOM_OPTIONS_H_
