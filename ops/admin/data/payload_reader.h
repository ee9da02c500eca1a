// Reads a DUMP payload without keeping it resident.
#ifndef SKEIN_OPS_ADMIN_DATA_PAYLOAD_READER_H_
#define SKEIN_OPS_ADMIN_DATA_PAYLOAD_READER_H_

#include <cstdint>
#include <string_view>

#include "ops/admin/base/spooled_bytes.h"
#include "storage/rdb/input.h"
#include "storage/rdb/reader.h"

namespace skein::admin {

// Whether a payload, which is longer than its footer, uses Valkey's numbers for types.
bool IsValkeyPayload(std::string_view payload);

class PayloadReader final : private storage::RdbInput {
 public:
  // `payload` is longer than its footer, whose checksum is not checked. `owner` outlives this object.
  PayloadReader(std::string_view payload, const SpooledBytes* owner);
  ~PayloadReader() override { owner_->Release(); }

  uint8_t type() const { return static_cast<uint8_t>(payload_[0]); }
  bool valkey() const { return IsValkeyPayload(payload_); }
  uint64_t module_id() const { return module_id_; }
  // Starts after the type and the module's ID.
  storage::RdbReader* reader() { return &reader_; }
  // What has been read after the type.
  std::string_view consumed() const { return {payload_.data() + 1, at_}; }

 private:
  bool Refill(uint64_t size) override;
  uint64_t beyond() const override;

  const std::string_view payload_;
  const SpooledBytes* const owner_;
  storage::RdbReader reader_;
  uint64_t module_id_ = 0;
};

}  // namespace skein::admin

#endif  // SKEIN_OPS_ADMIN_DATA_PAYLOAD_READER_H_
