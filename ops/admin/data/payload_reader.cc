#include "ops/admin/data/payload_reader.h"

#include <algorithm>
#include <cstring>

#include "storage/base/limits.h"
#include "storage/rdb/format.h"

namespace skein::admin {

bool IsValkeyPayload(std::string_view payload) {
  uint16_t version = 0;
  std::memcpy(&version, payload.data() + payload.size() - storage::rdb::kFooterSize, sizeof(version));
  return version >= storage::rdb::kValkeyVersion;
}

PayloadReader::PayloadReader(std::string_view payload, const SpooledBytes* owner)
    : RdbInput(payload.substr(1, 0)), payload_(payload), owner_(owner), reader_(this, storage::kMaxString) {
  if (type() == storage::rdb::kTypeModule && !reader_.Length(&module_id_)) module_id_ = 0;
}

bool PayloadReader::Refill(uint64_t size) {
  if (size > left()) return false;
  owner_->Release();
  end_ = at_ + std::clamp<uint64_t>(SpooledBytes::kPieceBytes, size, left());
  return true;
}

uint64_t PayloadReader::beyond() const {
  return payload_.size() - storage::rdb::kFooterSize - static_cast<uint64_t>(end_ - payload_.data());
}

}  // namespace skein::admin
